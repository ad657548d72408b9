//! Sums up what became of the resources of an export, and which groups must record a failure.

use std::collections::BTreeMap;

use crate::group::{GroupingKey, Outcome, RemarkKind, shorten, without_other_job};
use crate::http::response::error::{ApiError, ApiResult};
use crate::http::state::LogPosition;
use crate::limits::{FAILURE_REASON_BYTES_MAX, REFUSAL_BYTES_LOGGED};
use crate::otlp::{Resource, reports_lost_total};
use crate::raft::Unavailable;
use crate::telemetry::client_log::Peer;
use crate::telemetry::client_log::warn_about_client;
use crate::telemetry::redact;
use crate::write::Applied;

/// Longer job names are truncated in a reason.
const JOB_BYTES_SHOWN: usize = 64;
/// An export may have thousands of groups, so its response has only this many warnings of each kind.
const WARNINGS_MAX: usize = 4;

/// The result of an export so far.
#[derive(Default)]
pub(super) struct Tally {
    /// The data points that this request stored.
    pub(super) stored: u64,
    /// Those that an earlier request with the same body had stored.
    pub(super) repeated: u64,
    pub(super) rejected: u64,
    /// The stored cumulative points that were below their baselines, and those that only set them.
    pub(super) late: u64,
    pub(super) uncounted: u64,
    /// Whether one total of the request has displaced another.
    pub(super) has_lost_total: bool,
    pub(super) warnings: Vec<(RemarkKind, String)>,
    /// The first rejection for a limit, or else the first rejection.
    pub(super) rejection: Option<Rejection>,
    /// That of the last change.
    pub(super) position: Option<LogPosition>,
    /// Whether a conflict must not name the other job.
    pub(super) hides_other_jobs: bool,
    /// The client, for the log.
    pub(super) peer: Option<Peer>,
    failures: BTreeMap<GroupingKey, Failure>,
}

/// Why data points were rejected.
pub(super) struct Rejection {
    /// Names the job, since a request may have several.
    pub(super) text: String,
    /// The response if no point at all was stored.
    pub(super) error: ApiError,
}

/// The first rejection in a group.
pub(super) struct Failure {
    /// The position of the resource.
    pub(super) position: usize,
    pub(super) reason: String,
    /// Whether the group shows a failure already, because the state rejected its last addition.
    is_recorded: bool,
}

impl Tally {
    /// Counts a resource, with the result of its addition if it had one. Fails if that is undecided.
    pub(super) fn count(
        &mut self,
        resource: &Resource,
        result: Option<Result<Applied, Unavailable>>,
    ) -> ApiResult<()> {
        if let Some(reason) = &resource.reason {
            self.reject(resource, resource.rejected, reason, ApiError::Rejected);
        }
        let applied = match result {
            None => return Ok(()),
            Some(Ok(applied)) => applied,
            // A client does not retry a 507, so this is final.
            Some(Err(full @ Unavailable::DiskFull { .. })) => {
                self.reject(resource, resource.accepted, &full.to_string(), |_| full.into());
                return Ok(());
            }
            Some(Err(unavailable)) => return Err(self.undecided(unavailable)),
        };
        self.position = Some(LogPosition::from_write(&applied));
        match &applied.outcome {
            Outcome::Applied => self.count_applied(resource, &applied),
            Outcome::Rejected(why) => {
                self.reject(resource, resource.accepted, why, ApiError::Rejected);
            }
            Outcome::OverLimit(why) => {
                self.reject(resource, resource.accepted, why, ApiError::OverLimit);
            }
        }
        if let Some(failure) = resource.key.as_ref().and_then(|key| self.failures.get_mut(key)) {
            failure.is_recorded = matches!(applied.outcome, Outcome::Rejected(_));
        }
        Ok(())
    }

    fn count_applied(&mut self, resource: &Resource, applied: &Applied) {
        let mut accepted = resource.accepted;
        for remark in &applied.remarks {
            match remark.kind() {
                RemarkKind::Rejected => {
                    accepted = accepted.saturating_sub(remark.count);
                    self.reject(resource, remark.count, &remark.text, ApiError::Rejected);
                    continue;
                }
                RemarkKind::Late if !applied.repeat => self.late += remark.count,
                RemarkKind::Uncounted if remark.count > 0 => {
                    self.uncounted += if applied.repeat { 0 } else { remark.count };
                    self.record_failure(resource, &remark.text);
                }
                _ => {}
            }
            self.warn(resource, remark.kind(), &remark.text);
        }
        for text in &resource.warnings {
            self.has_lost_total |= reports_lost_total(text);
            self.warn(resource, RemarkKind::Other, text);
        }
        *(if applied.repeat { &mut self.repeated } else { &mut self.stored }) += accepted;
    }

    fn warn(&mut self, resource: &Resource, kind: RemarkKind, text: &str) {
        let err = with_job(resource, text);
        if let Some(logged_source) = self.peer {
            // Each kind has a quota of its own, so that a frequent one hides no other.
            warn_about_client!(
                logged_source, kind.as_str_name(), once: err.as_str(),
                "OTLP export accepted with a warning", %logged_source, err
            );
        }
        if self.warnings.iter().filter(|(other, _)| *other == kind).count() < WARNINGS_MAX {
            self.warnings.push((kind, err));
        }
    }

    fn record_failure(&mut self, resource: &Resource, reason: &str) {
        if let Some(key) = &resource.key {
            self.failures.entry(key.clone()).or_insert_with(|| Failure {
                position: resource.position,
                reason: shorten(reason, FAILURE_REASON_BYTES_MAX).into_owned(),
                is_recorded: false,
            });
        }
    }

    fn reject(
        &mut self,
        resource: &Resource,
        points: u64,
        reason: &str,
        error: impl FnOnce(String) -> ApiError,
    ) {
        let reason =
            &*if self.hides_other_jobs { without_other_job(reason) } else { reason.into() };
        self.rejected += points;
        self.record_failure(resource, reason);
        let text = with_job(resource, reason);
        let error = error(text.clone());
        let is_limit = |error: &ApiError| !matches!(error, ApiError::Rejected(_));
        let unreported = if self
            .rejection
            .as_ref()
            .is_none_or(|first| is_limit(&error) && !is_limit(&first.error))
        {
            self.rejection.replace(Rejection { text, error }).map(|first| first.text)
        } else {
            Some(text)
        };
        // The response, and its line in the log, name only one job.
        if let Some((text, logged_source)) = unreported.zip(self.peer) {
            let text = redact::without_values(&text);
            let err = &*shorten(&text, REFUSAL_BYTES_LOGGED);
            warn_about_client!(logged_source, "", once: err, "OTLP points rejected", %logged_source, err);
        }
    }

    /// Removes and returns the failures that their groups do not show yet.
    pub(super) fn take_failures(&mut self) -> impl Iterator<Item = (GroupingKey, Failure)> + use<> {
        std::mem::take(&mut self.failures).into_iter().filter(|(_, failure)| !failure.is_recorded)
    }

    /// The error for a change without an outcome. It claims that nothing was applied only if that is so.
    pub(super) fn undecided(&self, unavailable: Unavailable) -> ApiError {
        if self.stored + self.repeated > 0 || matches!(unavailable, Unavailable::Timeout(_)) {
            ApiError::Undecided(unavailable.cause())
        } else {
            unavailable.into()
        }
    }
}

fn with_job(resource: &Resource, text: &str) -> String {
    match &resource.key {
        Some(key) => format!("job {:?}: {text}", shorten(key.job(), JOB_BYTES_SHOWN)),
        None => text.to_owned(),
    }
}

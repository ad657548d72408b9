//! Logs each health issue once it has persisted briefly, then once a minute, and when it is resolved.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use tokio::time::Instant;

use super::SILENCE_MAX;
use super::diagnosis::resolved::{is_resolved, reporters};
use super::diagnosis::{Finding, HealthInputs, diagnose};
use crate::telemetry::HealthIssue;

/// How long an issue must persist to be logged, so that an election or a join is not.
const LOG_DELAY: Duration = Duration::from_secs(2);
/// How often a persisting issue is logged again.
const REPEAT_INTERVAL: Duration = Duration::from_mins(1);

#[derive(Debug)]
struct TrackedIssue {
    /// When the issue was first diagnosed.
    since: Instant,
    /// When the issue was last logged; `None`: not yet.
    logged_at: Option<Instant>,
    /// The members that have reported it.
    reporters: BTreeSet<u64>,
}

/// Tracks the current health issues and when each was logged.
#[derive(Debug, Default)]
pub(crate) struct HealthLogger {
    issues: BTreeMap<HealthIssue, TrackedIssue>,
}

impl HealthLogger {
    /// Logs the issues that are due, and those that are resolved.
    pub(super) fn log(&mut self, inputs: &HealthInputs, now: Instant) {
        let (due, resolved) = self.update(inputs, now);
        for finding in due {
            let reason = finding.issue.name();
            let remedy = &finding.remedy;
            if finding.issue.is_critical() {
                tracing::error!(reason, detail = finding.text, remedy, "health issue detected");
            } else {
                tracing::warn!(reason, detail = finding.text, remedy, "health issue detected");
            }
        }
        for (issue, lasted) in resolved {
            let reason = issue.name();
            let seconds = lasted.as_secs();
            tracing::info!(reason, seconds, "health issue resolved");
        }
    }

    /// Returns the issues to log now, and the resolved ones with their durations.
    pub(super) fn update(
        &mut self,
        inputs: &HealthInputs,
        now: Instant,
    ) -> (Vec<Finding>, Vec<(HealthIssue, Duration)>) {
        let mut findings = diagnose(inputs, SILENCE_MAX);
        // The bootstrap code logs this one.
        findings.retain(|finding| finding.issue != HealthIssue::NoCluster);
        let mut resolved = Vec::new();
        self.issues.retain(|issue, tracked| {
            if findings.iter().any(|finding| finding.issue == *issue) {
                return true;
            }
            if tracked.logged_at.is_none() {
                return false;
            }
            let has_ended = is_resolved(*issue, &tracked.reporters, inputs);
            resolved.extend(has_ended.then(|| (*issue, now - tracked.since)));
            !has_ended
        });
        findings.retain(|finding| self.is_due(finding.issue, inputs, now));
        (findings, resolved)
    }

    /// Tracks a current issue, and returns whether to log it now. If so, it counts as logged.
    fn is_due(&mut self, issue: HealthIssue, inputs: &HealthInputs, now: Instant) -> bool {
        let new = || TrackedIssue { since: now, logged_at: None, reporters: BTreeSet::new() };
        let tracked = self.issues.entry(issue).or_insert_with(new);
        tracked.reporters.extend(reporters(issue, inputs));
        tracked.reporters.retain(|id| inputs.members.iter().any(|member| member.id == *id));
        let is_due = match tracked.logged_at {
            None => now - tracked.since >= LOG_DELAY,
            Some(logged_at) => now - logged_at >= REPEAT_INTERVAL,
        };
        if is_due {
            tracked.logged_at = Some(now);
        }
        is_due
    }
}

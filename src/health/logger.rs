//! Logs each health issue once it has persisted briefly, then once a minute, and when it is resolved.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::time::Instant;

use super::conditions::Conditions;
use super::finding::Finding;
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
}

/// Tracks the current health issues and when each was logged.
#[derive(Debug, Default)]
pub(crate) struct HealthLogger {
    issues: BTreeMap<HealthIssue, TrackedIssue>,
}

impl HealthLogger {
    /// Logs the issues that are due, and those that are resolved.
    pub(crate) fn log(&mut self, conditions: &Conditions, now: Instant) {
        let (due, resolved) = self.update(conditions, now);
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
        conditions: &Conditions,
        now: Instant,
    ) -> (Vec<Finding>, Vec<(HealthIssue, Duration)>) {
        let mut findings = conditions.raised.clone();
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
            let has_ended = conditions.clear.contains(issue);
            resolved.extend(has_ended.then(|| (*issue, now - tracked.since)));
            !has_ended
        });
        findings.retain(|finding| self.is_due(finding.issue, now));
        (findings, resolved)
    }

    /// Tracks a current issue, and returns whether to log it now. If so, it counts as logged.
    fn is_due(&mut self, issue: HealthIssue, now: Instant) -> bool {
        let new = || TrackedIssue { since: now, logged_at: None };
        let tracked = self.issues.entry(issue).or_insert_with(new);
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

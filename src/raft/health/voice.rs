//! Logs health conditions: when one has lasted a moment, once a minute after that, and when it has ended.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use tokio::time::Instant;

use crate::telemetry::Trouble;

use super::SILENCE_MAX;
use super::trouble::resolved::{is_resolved, reporters};
use super::trouble::{Facts, Finding, diagnose};

/// How long something must last to be said: an election, or a replica on its way in, is no trouble.
const PATIENCE: Duration = Duration::from_secs(2);
/// How often what lasts is said again.
const AGAIN_AFTER: Duration = Duration::from_mins(1);

#[derive(Debug)]
struct Seen {
    first: Instant,
    /// When it was said last, if it was.
    said: Option<Instant>,
    /// The members that have reported it.
    reporters: BTreeSet<u64>,
}

/// Knows what is wrong, and what of it has been said.
#[derive(Debug, Default)]
pub(in crate::raft) struct Voice {
    seen: BTreeMap<Trouble, Seen>,
}

impl Voice {
    /// Logs the conditions that are due, and those that have ended.
    pub(super) fn tell(&mut self, facts: &Facts, now: Instant) {
        let (due, resolved) = self.update(facts, now);
        for finding in due {
            let (reason, remedy) = (finding.trouble.name(), &finding.remedy);
            if finding.trouble.is_critical() {
                tracing::error!(reason, remedy, "{}", finding.text);
            } else {
                tracing::warn!(reason, remedy, "{}", finding.text);
            }
        }
        for (trouble, lasted) in resolved {
            let (reason, seconds) = (trouble.name(), lasted.as_secs());
            tracing::info!(reason, seconds, "health issue resolved");
        }
    }

    /// Returns the conditions to log now, and those that have ended with their durations.
    pub(super) fn update(
        &mut self,
        facts: &Facts,
        now: Instant,
    ) -> (Vec<Finding>, Vec<(Trouble, Duration)>) {
        let mut found = diagnose(facts, SILENCE_MAX);
        // The bootstrap code logs this one.
        found.retain(|finding| finding.trouble != Trouble::NoCluster);
        let mut resolved = Vec::new();
        self.seen.retain(|trouble, seen| {
            if found.iter().any(|finding| finding.trouble == *trouble) {
                return true;
            }
            if seen.said.is_none() {
                return false;
            }
            let has_ended = is_resolved(*trouble, &seen.reporters, facts);
            resolved.extend(has_ended.then(|| (*trouble, now - seen.first)));
            !has_ended
        });
        found.retain(|finding| self.is_due(finding.trouble, facts, now));
        (found, resolved)
    }

    fn is_due(&mut self, trouble: Trouble, facts: &Facts, now: Instant) -> bool {
        let new = || Seen { first: now, said: None, reporters: BTreeSet::new() };
        let seen = self.seen.entry(trouble).or_insert_with(new);
        seen.reporters.extend(reporters(trouble, facts));
        seen.reporters.retain(|id| facts.members.iter().any(|member| member.id == *id));
        let is_due = match seen.said {
            None => now - seen.first >= PATIENCE,
            Some(said) => now - said >= AGAIN_AFTER,
        };
        if is_due {
            seen.said = Some(now);
        }
        is_due
    }
}

//! How the members' health changes over time.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use super::model::Quorum;

/// A fault within this time after a recovery shows that a member's health alternates.
const RELAPSE_WITHIN: Duration = Duration::from_mins(1);
/// How long such a member must be up before it counts again.
pub(crate) const STEADY_AFTER: Duration = Duration::from_secs(10);

/// What one replica has observed of each member.
#[derive(Debug, Default)]
pub(crate) struct History(BTreeMap<u64, Record>);

#[derive(Debug, Default, Clone, Copy)]
struct Record {
    /// `None` until it is first up, because a start or a graceful restart is no fault.
    is_up: Option<bool>,
    recovered_at: Option<Instant>,
    is_unsteady: bool,
    silent_since: Option<Instant>,
}

impl History {
    /// Records a sample of replica `me`.
    pub(crate) fn observe(&mut self, quorum: &Quorum, me: u64, now: Instant) {
        self.0.retain(|id, _| quorum.member(*id).is_some());
        for member in &quorum.members {
            let record = self.0.entry(member.id).or_default();
            let is_silent = quorum.leader == Some(me) && !member.is_alive;
            let silent_since = is_silent.then(|| record.silent_since.unwrap_or(now));
            let before = if member.is_stopping { Record::default() } else { *record };
            *record = Record { silent_since, ..before };
            let recovered_within = |time| before.recovered_at.is_some_and(|at| now - at < time);
            let is_up = quorum.is_up(member) && !member.is_stopping;
            match (before.is_up, is_up) {
                (None, false) => continue,
                (Some(true), false) => record.is_unsteady = recovered_within(RELAPSE_WITHIN),
                (Some(false), true) => record.recovered_at = Some(now),
                (Some(true), true) => record.is_unsteady &= recovered_within(STEADY_AFTER),
                (None, true) | (Some(false), false) => {}
            }
            record.is_up = Some(is_up);
        }
    }

    pub(crate) fn is_unsteady(&self, id: u64) -> bool {
        self.0.get(&id).is_some_and(|record| record.is_unsteady)
    }

    /// Since when a member has not been alive under this replica's leadership.
    pub(crate) fn silent_since(&self, id: u64) -> Option<Instant> {
        self.0.get(&id)?.silent_since
    }
}

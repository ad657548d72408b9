//! Tracks contact with the leader, which bounds the staleness of the local state.

use std::collections::VecDeque;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use crate::raft::types::{LogId, Vote};

/// The number of contacts at which they are thinned out.
const CONTACTS_KEPT: usize = 256;

/// How often a leader records that a quorum has acknowledged it.
const LEADER_RECORD_INTERVAL: Duration = Duration::from_millis(100);

/// A time at which the leader was known to have a quorum.
#[derive(Debug, Clone, Copy)]
pub(crate) struct LeaderContact {
    pub(crate) at: Instant,
    /// The leader's commit index at that time; `None`: it did not know that yet.
    pub(crate) commit: Option<u64>,
}

/// The commit index, if the entry is of this leader's term. Until a leader has committed an entry of
/// its own, more may be committed than it knows.
pub(crate) fn commit_known_to(leader: &Vote, committed: Option<LogId>) -> Option<u64> {
    committed.filter(|id| id.leader_id == leader.leader_id).map(|id| id.index)
}

/// The latest contacts with the leader, oldest first.
#[derive(Debug, Default)]
pub(crate) struct ContactHistory {
    contacts: Mutex<VecDeque<LeaderContact>>,
}

impl ContactHistory {
    pub(crate) fn record(&self, contact: LeaderContact) {
        let mut contacts = self.contacts.lock();
        if contacts.len() >= CONTACTS_KEPT {
            // Gaps grow with age, so that a replica that lags for hours still knows roughly how far.
            let mut kept: Option<Instant> = None;
            contacts.retain(|LeaderContact { at, .. }| {
                let keep = kept.is_none_or(|kept| *at - kept > (contact.at - *at) / 4);
                kept = if keep { Some(*at) } else { kept };
                keep
            });
        }
        contacts.push_back(contact);
    }

    /// Records a contact while this replica is the leader, at most once per [`LEADER_RECORD_INTERVAL`].
    pub(crate) fn record_as_leader(&self, contact: LeaderContact) {
        if self.newest().is_none_or(|newest| newest.at + LEADER_RECORD_INTERVAL <= contact.at) {
            self.record(contact);
        }
    }

    /// The latest contact.
    pub(crate) fn newest(&self) -> Option<LeaderContact> {
        self.contacts.lock().back().copied()
    }

    /// The last time at which a state applied up to `applied` was up to date; `None`: not since the start.
    pub(crate) fn fresh_at(&self, applied: Option<u64>) -> Option<Instant> {
        let contacts = self.contacts.lock();
        let is_applied =
            |contact: &&LeaderContact| contact.commit.is_some() && contact.commit <= applied;
        contacts.iter().rev().find(is_applied).map(|contact| contact.at)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn freshness_follows_the_newest_applied_commit() {
        let contact = ContactHistory::default();
        assert!(contact.newest().is_none() && contact.fresh_at(Some(9)).is_none());
        let start = Instant::now();
        let second = |n| start + Duration::from_secs(n);
        for (at, commit) in [(0, Some(3)), (1, Some(5)), (2, Some(5)), (3, Some(8)), (4, None)] {
            contact.record(LeaderContact { at: second(at), commit });
        }
        assert_eq!(contact.fresh_at(None), None);
        assert_eq!(contact.fresh_at(Some(4)), Some(second(0)));
        assert_eq!(contact.fresh_at(Some(7)), Some(second(2)));
        assert_eq!(contact.fresh_at(Some(8)), Some(second(3)));
        assert_eq!(contact.newest().unwrap().at, second(4));
        for at in 5..100_000 {
            contact.record(LeaderContact { at: second(at), commit: Some(at + 4) });
        }
        assert!(contact.contacts.lock().len() <= CONTACTS_KEPT);
        for age in [10, 1000, 50_000] {
            let bound = second(100_000) - contact.fresh_at(Some(100_004 - age)).unwrap();
            assert!((age..2 * age).contains(&bound.as_secs()), "{bound:?} for {age} s");
        }
    }
}

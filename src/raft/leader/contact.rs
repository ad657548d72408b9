//! When this replica heard from the leader, and how old its own state can be at most.

use std::collections::VecDeque;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use crate::raft::types::{LogId, Vote};

/// Signs of life that are remembered: of a few seconds.
const REMEMBERED: usize = 64;

/// How often a leader notes that it was followed.
const LED_INTERVAL: Duration = Duration::from_millis(100);

/// A sign of life of the leader, which this replica has followed.
#[derive(Debug, Clone, Copy)]
pub(in crate::raft) struct Heard {
    pub(in crate::raft) at: Instant,
    /// What was committed when it sent it; `None`: it did not know yet.
    pub(in crate::raft) commit: Option<u64>,
}

/// Up to where the log is committed, as a leader sees it: there may be more until something of its own
/// is.
pub(in crate::raft) fn commit_known_to(leader: &Vote, committed: Option<LogId>) -> Option<u64> {
    committed.filter(|id| id.leader_id == leader.leader_id).map(|id| id.index)
}

/// The leader's latest signs of life, oldest first.
#[derive(Debug, Default)]
pub(in crate::raft) struct Contact {
    heard: Mutex<VecDeque<Heard>>,
}

impl Contact {
    pub(in crate::raft) fn heard(&self, sign: Heard) {
        let mut heard = self.heard.lock();
        if heard.len() == REMEMBERED {
            heard.pop_front();
        }
        heard.push_back(sign);
    }

    /// The same of this replica, while it leads itself; what comes soon after another is left out.
    pub(in crate::raft) fn led(&self, sign: Heard) {
        if self.newest().is_none_or(|newest| newest.at + LED_INTERVAL <= sign.at) {
            self.heard(sign);
        }
    }

    /// The newest sign of life.
    pub(in crate::raft) fn newest(&self) -> Option<Heard> {
        self.heard.lock().back().copied()
    }

    /// When a state that has applied everything up to `applied` was the newest there is. `None`: too
    /// long ago to tell.
    pub(in crate::raft) fn fresh_at(&self, applied: Option<u64>) -> Option<Instant> {
        let heard = self.heard.lock();
        let holds = |sign: &&Heard| sign.commit.is_some() && sign.commit <= applied;
        heard.iter().rev().find(holds).map(|sign| sign.at)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_age_of_a_state_is_that_of_the_newest_commit_it_holds() {
        let contact = Contact::default();
        assert!(contact.newest().is_none() && contact.fresh_at(Some(9)).is_none());
        let begin = Instant::now();
        let second = |n| begin + Duration::from_secs(n);
        for (at, commit) in [(0, Some(3)), (1, Some(5)), (2, Some(5)), (3, Some(8)), (4, None)] {
            contact.heard(Heard { at: second(at), commit });
        }
        assert_eq!(contact.fresh_at(None), None);
        assert_eq!(contact.fresh_at(Some(4)), Some(second(0)));
        assert_eq!(contact.fresh_at(Some(7)), Some(second(2)));
        assert_eq!(contact.fresh_at(Some(8)), Some(second(3)));
        assert_eq!(contact.newest().unwrap().at, second(4));
        for _ in 0..REMEMBERED {
            contact.heard(Heard { at: second(4), commit: Some(9) });
        }
        assert_eq!(contact.fresh_at(Some(8)), None, "older signs are forgotten");
    }
}

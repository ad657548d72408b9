//! The time that a quorum of clocks agrees on.
//!
//! Pushes are dated by it, and ages and deadlines are judged by it, so that one clock that jumps, the
//! leader's included, removes no group early.

use std::sync::Arc;

use openraft::async_runtime::WatchReceiver;

use super::health::{CLOSE, distance};
use super::table::PeerTable;
use crate::raft::state::store::Raft;
use crate::time::clock::{Clock, UnixNanos};

/// Cheap to clone.
#[derive(Clone)]
pub(in crate::raft) struct AgreedTime {
    pub(in crate::raft) raft: Raft,
    pub(in crate::raft) me: u64,
    pub(in crate::raft) peer_table: Arc<PeerTable>,
    pub(in crate::raft) clock: Clock,
}

impl AgreedTime {
    /// What a quorum of clocks has surely passed; `None`: too few were heard.
    pub(in crate::raft) fn passed(&self) -> Option<UnixNanos> {
        let mut clocks = self.clocks(self.clock.now(), |(earliest, _)| earliest);
        // Those that are unknown come first, as the least.
        clocks.sort_unstable();
        *clocks.get(clocks.len().checked_sub(1)? / 2)?
    }

    /// The earliest and the latest time that can be the agreed one; `None`: too few were heard. They differ
    /// only where an even number of clocks is split. A time close to this replica's counts as that.
    pub(in crate::raft) fn medians(&self) -> Option<(UnixNanos, UnixNanos)> {
        let own = self.clock.now();
        let clocks = self.clocks(own, |(_, latest)| latest);
        let mut known: Vec<_> = clocks.iter().flatten().copied().collect();
        if known.len() <= clocks.len() / 2 {
            return None;
        }
        known.sort_unstable();
        let median = |at: usize| {
            known.get(at).map(|time| if distance(*time, own) > CLOSE { *time } else { own })
        };
        median((known.len() - 1) / 2).zip(median(known.len() / 2))
    }

    /// One for each voter.
    fn clocks(
        &self,
        own: UnixNanos,
        bound: fn((UnixNanos, UnixNanos)) -> UnixNanos,
    ) -> Vec<Option<UnixNanos>> {
        let members = Arc::clone(&self.raft.server_metrics().borrow_watched().membership_config);
        let clock =
            |id| if id == self.me { Some(own) } else { self.peer_table.clock(id, own).map(bound) };
        members.membership().voter_ids().map(clock).collect()
    }
}

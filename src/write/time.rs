//! The time that a quorum of clocks agrees on.
//!
//! It is used for push timestamps, ages and expiry, so that a jump of one clock, even the leader's,
//! does not expire a group early.

use std::sync::Arc;

use crate::peers::{CLOCK_TOLERANCE, PeerTable, distance};
use crate::quorum::majority;
use crate::raft::Raft;
use crate::time::clock::{Clock, UnixNanos};

#[derive(Clone)]
pub(crate) struct AgreedTime {
    pub(crate) raft: Arc<Raft>,
    pub(crate) table: Arc<PeerTable>,
    pub(crate) clock: Clock,
}

impl AgreedTime {
    /// A time that a quorum of clocks has certainly passed; `None` if too few clocks are known.
    pub(crate) fn lower_bound(&self) -> Option<UnixNanos> {
        let mut clocks = self.clocks(self.clock.now(), |(earliest, _)| earliest);
        // Unknown clocks (`None`) sort first, as the earliest.
        clocks.sort_unstable();
        *clocks.get(clocks.len().checked_sub(1)? / 2)?
    }

    /// The lower and upper median of the clocks, which differ only for an even count; `None` if too
    /// few are known. A median within `CLOCK_TOLERANCE` of the local time is replaced by that time.
    pub(crate) fn medians(&self) -> Option<(UnixNanos, UnixNanos)> {
        let now = self.clock.now();
        let clocks = self.clocks(now, |(_, latest)| latest);
        let mut known: Vec<_> = clocks.iter().flatten().copied().collect();
        if known.len() < majority(clocks.len()) {
            return None;
        }
        known.sort_unstable();
        let prefer_local = |time| if distance(time, now) > CLOCK_TOLERANCE { time } else { now };
        let median = |at: usize| known.get(at).copied().map(prefer_local);
        median((known.len() - 1) / 2).zip(median(known.len() / 2))
    }

    /// Each voter's clock, if known. `bound` picks the lower or upper estimate.
    fn clocks(
        &self,
        now: UnixNanos,
        bound: fn((UnixNanos, UnixNanos)) -> UnixNanos,
    ) -> Vec<Option<UnixNanos>> {
        let members = self.raft.membership();
        let clock = |id| {
            if id == self.raft.me { Some(now) } else { self.table.clock_bounds(id, now).map(bound) }
        };
        members.membership().voter_ids().map(clock).collect()
    }
}

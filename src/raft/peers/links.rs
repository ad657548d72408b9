//! Which pairs of members cannot exchange log entries, according to either of the two.

use std::collections::BTreeMap;

use parking_lot::Mutex;
use tokio::time::Instant;

use crate::raft::fault::Fault;
use crate::raft::timings::LINK_CHECK_INTERVAL;

/// What one member reports with its link checks.
#[derive(Clone, PartialEq, Eq)]
pub(in crate::raft) struct View {
    /// The members to which it cannot send log entries, by node id.
    pub(in crate::raft) faults: BTreeMap<u64, Fault>,
    pub(in crate::raft) slow_disk: bool,
}

/// The latest view of each member, including this replica.
#[derive(Default)]
pub(in crate::raft) struct Links(Mutex<BTreeMap<u64, (Instant, View)>>);

impl Links {
    /// Replaces a member's view, and drops the views that were not renewed.
    pub(in crate::raft) fn record(&self, from: u64, view: View) {
        let mut views = self.0.lock();
        views.retain(|_, (at, _)| at.elapsed() < 3 * LINK_CHECK_INTERVAL);
        views.insert(from, (Instant::now(), view));
    }

    pub(in crate::raft) fn has_slow_disk(&self, member: u64) -> bool {
        self.0.lock().get(&member).is_some_and(|(_, view)| view.slow_disk)
    }

    /// Why two members cannot exchange log entries. Lag is only a symptom, so other faults come first.
    pub(in crate::raft) fn between(&self, a: u64, b: u64) -> Option<Fault> {
        let views = self.0.lock();
        let fault = |(from, to)| views.get(&from)?.1.faults.get(&to).copied();
        [(a, b), (b, a)].into_iter().filter_map(fault).min_by_key(|fault| *fault == Fault::Lag)
    }

    /// With how many of `voters`, including itself, a member can exchange log entries.
    pub(in crate::raft) fn reach(&self, member: u64, voters: &[u64]) -> usize {
        voters.iter().filter(|voter| self.between(member, **voter).is_none()).count()
    }

    /// How many of the voters that are `up` may fail, so that one of the rest still reaches a quorum.
    /// Assumes that those with the most links fail.
    pub(in crate::raft) fn failure_tolerance(&self, up: &[u64], quorum: usize) -> usize {
        let mut reach: Vec<usize> = up.iter().map(|voter| self.reach(*voter, up)).collect();
        reach.sort_unstable_by(|a, b| b.cmp(a));
        let after_failures = reach.into_iter().enumerate().skip(1);
        after_failures.take_while(|(failed, reach)| *reach >= quorum + failed).count()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_broken_link_between_followers_costs_tolerance_only_if_a_quorum_needs_it() {
        let links = Links::default();
        let tolerance = |up: &[u64], quorum| links.failure_tolerance(up, quorum);
        assert_eq!(
            [tolerance(&[1], 1), tolerance(&[1, 2], 2), tolerance(&[1, 2, 3], 2)],
            [0, 0, 1]
        );
        let view = View { faults: [(3, Fault::Link)].into(), slow_disk: false };
        links.record(2, view.clone());
        assert_eq!([tolerance(&[1, 2, 3], 2), tolerance(&[1, 2, 3, 4, 5], 3)], [0, 2]);
        links.record(4, view);
        assert_eq!(tolerance(&[1, 2, 3, 4, 5], 3), 1);
    }
}

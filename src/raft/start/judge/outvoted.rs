//! Whether a replica has made another state of the log than a quorum has.
//!
//! Raft does not notice an entry that an old copy of a leader's disk has written under the id of another
//! one, nor memory that has failed. Where no quorum agrees nobody gives up a disk, or all of them might.

use std::collections::BTreeSet;

use crate::raft::peers::discovery::{Round, Seen};
use crate::raft::types::Membership;

/// Why this replica must not go on: most voters differ from it, and agree with each other.
pub(super) fn outvoted(me: &Seen, membership: &Membership, round: &Round) -> Option<String> {
    // The entry that it lacks may be the one that says where a member is, so that only that one compares.
    let says_so =
        |node: &u64| round.seen.get(node).is_some_and(|s| s.differs_from.contains(&me.node));
    let differs = |node: &u64| me.differs_from.contains(node) || says_so(node);
    let has_quorum = |other: &&Seen| {
        // An old copy of a disk may take itself for all of the cluster.
        let voters: BTreeSet<u64> =
            membership.voter_ids().chain(other.membership.voter_ids()).collect();
        let is_with_it = |node: &u64| *node == other.node || other.agrees_with.contains(node);
        // Who lags behind the place where two have parted agrees with both.
        voters.iter().filter(|node| is_with_it(node) && differs(node)).count() * 2 > voters.len()
    };
    let others = round.seen.values().filter(|seen| seen.cluster == me.cluster);
    let other = others.filter(|seen| me.differs_from.contains(&seen.node)).find(has_quorum)?;
    Some(format!(
        "{} and a quorum with it have another state than this replica at the same log index",
        other.member.name
    ))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use crate::raft::types::Member;

    /// The state of a replica that lags so far that it agrees with everybody.
    const LAGS: u64 = 0;

    /// Which of the voters with these states give way.
    fn giving_way(states: &BTreeMap<u64, u64>) -> Vec<u64> {
        let all: BTreeMap<_, _> = states.keys().map(|id| (*id, Member::default())).collect();
        let membership = Membership::new(vec![states.keys().copied().collect()], all).unwrap();
        let others = |me: u64| states.keys().copied().filter(move |node| *node != me);
        let seen = |me: u64| {
            let is_like =
                |node: &u64| states[&me] == LAGS || [states[&me], LAGS].contains(&states[node]);
            let (agrees_with, differs_from) = others(me).partition(is_like);
            let membership = membership.clone();
            Seen { membership, agrees_with, differs_from, ..Seen::blank(me, Member::default(), 0) }
        };
        let gives_way = |me: &u64| {
            let all = others(*me).map(|node| (node, seen(node))).collect();
            let (mut me, round) = (seen(*me), Round { seen: all, ..Round::default() });
            let gives_way = outvoted(&me, &membership, &round).is_some();
            me.differs_from.pop_first();
            assert_eq!(outvoted(&me, &membership, &round).is_some(), gives_way, "by hearsay");
            gives_way
        };
        states.keys().copied().filter(gives_way).collect()
    }

    #[test]
    fn in_every_combination_only_those_give_way_who_differ_from_a_quorum() {
        for voters in 1..=5 {
            for number in 0..1_u64 << (2 * voters) {
                let states: BTreeMap<u64, u64> =
                    (0..voters).map(|node| (node, (number >> (2 * node)) & 3)).collect();
                let count = |state: u64| states.values().filter(|s| **s == state).count();
                let most = (1..4).find(|state| count(*state) * 2 > states.len());
                let is_odd = |node: &u64| most.is_some_and(|m| ![m, LAGS].contains(&states[node]));
                let odd: Vec<u64> = (0..voters).filter(is_odd).collect();
                assert_eq!(giving_way(&states), odd, "{states:?}");
            }
        }
    }
}

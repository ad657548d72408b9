//! Whether a replica has made another state of the log than a quorum has.
//!
//! Raft does not notice an entry that an old copy of a leader's disk has written under the id of another
//! one, nor memory that has failed. Where no quorum agrees nobody gives up a disk, or all of them might.

use std::collections::BTreeSet;

use crate::raft::peers::info::PeerInfo;
use crate::raft::peers::round::Round;

/// A peer that differs from this replica, if most voters do and agree with that peer.
pub(super) fn outvoted(round: &Round) -> Option<&PeerInfo> {
    let me = &round.me;
    // The entry that it lacks may be the one that says where a member is, so that only that one compares.
    let says_so =
        |node: &u64| round.peers.get(node).is_some_and(|it| it.differs_from.contains(&me.node));
    let differs = |node: &u64| me.differs_from.contains(node) || says_so(node);
    let has_quorum = |other: &&PeerInfo| {
        // An old copy of a disk may take itself for all of the cluster.
        let voters: BTreeSet<u64> =
            me.membership.voter_ids().chain(other.membership.voter_ids()).collect();
        let is_with_it = |node: &u64| *node == other.node || other.agrees_with.contains(node);
        // A replica that lags behind the index where two have diverged agrees with both.
        voters.iter().filter(|node| is_with_it(node) && differs(node)).count() * 2 > voters.len()
    };
    round.witnesses().filter(|peer| me.differs_from.contains(&peer.node)).find(has_quorum)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use crate::raft::peers::info::Contact;
    use crate::raft::types::{Member, Membership};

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
            let (node, contact) = (me, Contact::Listed);
            PeerInfo { contact, node, membership, agrees_with, differs_from, ..PeerInfo::default() }
        };
        let gives_way = |me: &u64| {
            let mut round = Round::new(seen(*me), tokio::time::Instant::now());
            round.peers = others(*me).map(|node| (node, seen(node))).collect();
            let gives_way = outvoted(&round).is_some();
            round.me.differs_from.pop_first();
            assert_eq!(outvoted(&round).is_some(), gives_way, "by hearsay");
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

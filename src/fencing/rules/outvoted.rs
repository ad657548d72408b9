//! Detects a replica whose state differs from a quorum's at the same log index.
//!
//! Raft notices neither faulty memory nor an entry id that an old copy of a leader's disk has reused.
//! If no quorum agrees, no replica gives up its disk, because otherwise all of them might.

use crate::fencing::info::PeerInfo;
use crate::fencing::round::ProbeRound;
use crate::quorum::majority;

/// A peer whose state differs from this replica's, if most voters also differ and agree with it.
pub(super) fn outvoted(round: &ProbeRound) -> Option<&PeerInfo> {
    let me = &round.me;
    // This replica may lack the entry with a member's address. Then only that member can compare.
    let reports_difference =
        |node: &u64| round.peers.get(node).is_some_and(|it| it.differs_from.contains(&me.node));
    let differs = |node: &u64| me.differs_from.contains(node) || reports_difference(node);
    let has_quorum = |other: &&PeerInfo| {
        let voters = me.deciding_voters(other);
        let agrees = |node: &u64| *node == other.node || other.agrees_with.contains(node);
        // A replica that lags behind the point of divergence agrees with both sides.
        voters.iter().filter(|node| agrees(node) && differs(node)).count() >= majority(voters.len())
    };
    round.responding_members().filter(|peer| differs(&peer.node)).find(has_quorum)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use crate::fencing::info::Contact;
    use crate::raft::types::{Member, Membership};

    /// The state of a replica that lags so far that it agrees with all others.
    const LAGS: u64 = 0;

    /// The voters that are outvoted, given the state of each.
    fn outvoted_voters(states: &BTreeMap<u64, u64>) -> Vec<u64> {
        let all: BTreeMap<_, _> = states.keys().map(|id| (*id, Member::default())).collect();
        let membership = Membership::new(vec![states.keys().copied().collect()], all).unwrap();
        let others = |me: u64| states.keys().copied().filter(move |node| *node != me);
        let info = |me: u64| {
            let is_like =
                |node: &u64| states[&me] == LAGS || [states[&me], LAGS].contains(&states[node]);
            let (agrees_with, differs_from) = others(me).partition(is_like);
            let membership = membership.clone();
            let (node, contact) = (me, Contact::Listed);
            PeerInfo { contact, node, membership, agrees_with, differs_from, ..PeerInfo::default() }
        };
        let is_outvoted = |me: &u64| {
            let mut round = ProbeRound::new(info(*me), tokio::time::Instant::now());
            round.peers = others(*me).map(|node| (node, info(node))).collect();
            let is_outvoted = outvoted(&round).is_some();
            round.me.differs_from.clear();
            assert_eq!(
                outvoted(&round).is_some(),
                is_outvoted,
                "a difference that only the peer reports"
            );
            is_outvoted
        };
        states.keys().copied().filter(is_outvoted).collect()
    }

    #[test]
    fn only_replicas_that_differ_from_a_quorum_are_outvoted() {
        for voters in 1..=5 {
            for number in 0..1_u64 << (2 * voters) {
                let states: BTreeMap<u64, u64> =
                    (0..voters).map(|node| (node, (number >> (2 * node)) & 3)).collect();
                let count = |state: u64| states.values().filter(|s| **s == state).count();
                let most = (1..4).find(|state| count(*state) * 2 > states.len());
                let is_odd = |node: &u64| most.is_some_and(|m| ![m, LAGS].contains(&states[node]));
                let odd: Vec<u64> = (0..voters).filter(is_odd).collect();
                assert_eq!(outvoted_voters(&states), odd, "{states:?}");
            }
        }
    }
}

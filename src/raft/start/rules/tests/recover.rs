//! When `ctl recover` may create a new cluster.

use super::super::check_recovery;
use super::*;

const FIVE: &[u64] = &[1, 2, 3, 4, 5];

/// The reason for rejecting the recovery; empty if it is allowed.
fn rejection(state: &NodeState, peers: &[PeerInfo], absent: &[u64]) -> String {
    let mut round = ProbeRound::new(info(state), state.since + LATE);
    for peer in peers {
        round.add(peer.clone());
    }
    round.silent = absent.iter().copied().map(silent).collect();
    let allowed = check_recovery(state, &round, &action(state, peers, absent, LATE));
    allowed.map_or_else(|err| err.to_string(), |()| String::new())
}

#[test]
fn a_recovery_needs_proof_that_the_quorum_is_lost() {
    let [two, three] = [12, 13].map(|node| info(&empty(node)));
    let caller = PeerInfo { contact: Contact::Called, ..three.clone() };
    let intact = stopped(3, OLD, THREE);
    for me in [stopped(1, OLD, THREE), running(stopped(1, OLD, THREE))] {
        assert_eq!(rejection(&me, &[two.clone(), three.clone()], &[]), "");
        for (third, absent, expected) in [
            (None, &[3][..], "gate-3 is not up"),
            (None, &[], "gate-3 is not up"),
            (Some(caller.clone()), &[], "gate-3 is not up"),
            (Some(three.clone()), &[4], "gate-4:1 is not up"),
            (Some(led(intact.clone())), &[], "has a leader"),
            (Some(info(&stopped(13, [7; 16], &[13, 14]))), &[], "another cluster's log"),
        ] {
            let peers: Vec<_> = third.into_iter().chain([two.clone()]).collect();
            let why = rejection(&me, &peers, absent);
            assert!(why.contains(expected), "{expected}: {why}");
        }
    }
    let why = rejection(&running(stopped(1, OLD, THREE)), &[two, info(&intact)], &[]);
    assert!(why.contains("enough disks"), "{why}");
    let why = rejection(&empty(12), &[info(&stopped(1, OLD, THREE)), three], &[]);
    assert!(why.contains("no usable log"), "{why}");
}

#[test]
fn only_one_of_two_survivors_may_recover() {
    let beside = |me: &NodeState, other: &NodeState| {
        let mut peers = [13, 14, 15].map(|node| info(&empty(node))).to_vec();
        peers.push(info(other));
        rejection(me, &peers, &[])
    };
    let (mut one, mut two) = (stopped(1, OLD, FIVE), stopped(2, OLD, FIVE));
    assert_eq!(beside(&one, &two), "");
    assert!(beside(&two, &one).starts_with("gate-1 has the newest log"));
    change_log(&mut two, |log| log.last_index += 1);
    assert_eq!(beside(&two, &one), "");
    assert!(beside(&one, &two).starts_with("gate-2 has the newest log"));
    // The longer log ends with entries of a deposed leader.
    change_log(&mut one, |log| log.last_term = Some(3));
    assert_eq!(beside(&one, &two), "");
    assert!(beside(&two, &one).starts_with("gate-1 has the newest log"));
    change_log(&mut one, |log| log.last_term = None);
    assert!(beside(&two, &one).starts_with("gate-1 runs an older version"));
}

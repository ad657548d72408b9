//! When `ctl recover` may create a new cluster.

use super::*;
use crate::fencing::reason::{Distrust, Reset};
use crate::fencing::rules::check_recovery;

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
    for (term, node_id) in [(3, 1), (2, 2)] {
        change_log(&mut one, |log| log.last_leader = Some(LeaderId { term, node_id }));
        assert_eq!(beside(&one, &two), "");
        assert!(beside(&two, &one).starts_with("gate-1 has the newest log"));
    }
}

fn old_copy(node: u64) -> NodeState {
    let mut state = stopped(node, OLD, THREE);
    Distrust::Superseded("gate-3".to_owned()).store(&mut state.metadata);
    state
}

#[test]
fn an_old_copy_is_recovered_only_if_no_newer_disk_is_left() {
    let (me, other) = (old_copy(1), info(&old_copy(2)));
    waits(&me, action(&me, std::slice::from_ref(&other), &[3], LATE), "gate-3 is unknown");
    assert_eq!(rejection(&me, &[other.clone(), info(&empty(13))], &[]), "");
    let corrupt =
        NodeState { disk: Disk::Corrupt("cut".into(), [(1, 60)].into()), ..stopped(3, OLD, THREE) };
    assert_eq!(corrupt.known_index(1), 60);
    assert!(
        rejection(&me, &[other.clone(), info(&corrupt)], &[]).starts_with("gate-3 cannot read")
    );
    let newer = PeerInfo { last_index: 51, ..info(&stopped(3, OLD, THREE)) };
    assert!(rejection(&me, &[other, newer], &[]).starts_with("gate-3 has the newest log"));
}

#[test]
fn a_disk_joins_a_recovered_cluster_only_if_the_recovery_is_final() {
    let mut diverged = stopped(1, OLD, THREE);
    Distrust::Outvoted("gate-3".to_owned()).store(&mut diverged.metadata);
    for (me, index, is_compared, is_covered) in [
        (old_copy(1), 50, false, Some(true)),
        (old_copy(1), 49, true, Some(false)),
        (old_copy(1), 49, false, None),
        (stopped(1, OLD, THREE), 50, true, Some(true)),
        (stopped(1, OLD, THREE), 49, true, None),
        (stopped(1, OLD, THREE), 50, false, None),
        (diverged, 50, true, None),
    ] {
        let mut successor = restored(13, true);
        successor.metadata.lineage.recovered_at = vec![[2, 1, index]];
        successor.metadata.lineage.is_compared = is_compared;
        let action = action(&me, &[led(successor), info(&old_copy(2))], &[], LATE);
        match action {
            Action::Reset(Reset::Recovered { ref covered_by, .. }) => {
                assert_eq!(Some(covered_by.is_some()), is_covered);
            }
            _ => assert_eq!(None, is_covered, "{action:?}"),
        }
        assert!(!format!("{action:?}").contains("RecoveryCandidate"), "{action:?}");
    }
}

#[test]
fn no_disk_is_redundant_beside_a_recovery_if_either_log_may_have_forked() {
    for (mine, theirs, is_covered) in [
        (vec![], vec![], true),
        (vec![(49, 3)], vec![], false),
        (vec![], vec![(49, 1)], false),
        // This log ends where the other one restarted, or both come from the same restart.
        (vec![], vec![(50, 1)], true),
        (vec![(20, 2)], vec![(20, 2)], true),
    ] {
        let (mut me, mut successor) = (old_copy(1), restored(13, true));
        successor.metadata.lineage.recovered_at = vec![[2, 1, 50]];
        (me.metadata.cold_starts, successor.metadata.cold_starts) =
            [mine, theirs].map(|it| [it, vec![(0, 0)]].concat()).into();
        let action = action(&me, &[led(successor)], &[], LATE);
        let Action::Reset(Reset::Recovered { covered_by, .. }) = action else {
            panic!("{action:?}")
        };
        assert_eq!(covered_by.is_some(), is_covered);
    }
}

/// Node 12 has replaced node 2, whose disk is then restored.
#[test]
fn a_disk_from_before_a_replacement_neither_prevents_a_recovery_nor_stays_out() {
    let (mut newest, mut replaced) = (stopped(1, OLD, &[1, 12, 3]), stopped(2, OLD, THREE));
    change_log(&mut newest, |log| log.last_index = 60);
    assert_eq!(rejection(&newest, &[info(&replaced), info(&old_copy(3))], &[]), "");
    replaced.options.rejoin = false;
    let action = action(&replaced, &[led(newest)], &[], LATE);
    assert_eq!(action, Action::Reset(Reset::Removed("gate-1".into())));
}

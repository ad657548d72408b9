//! A clone of all disks, without a label, that has started while its source was unreachable.

use super::*;
use crate::raft::log::sample::Sample;
use crate::raft::node::reason::Reason;
use crate::raft::types::convert;

/// A member of the source. Its last change is entry 40.
fn source(node: u64) -> NodeState {
    let mut state = stopped(node, OLD, THREE);
    change_log(&mut state, |log| {
        log.history.add(0, 50, &membership(THREE));
        log.committed = Some(change_at(40));
    });
    state
}

/// A copy of that disk, whose cluster has moved these nodes by entry 52.
fn clone(node: u64, moved: &[u64], last_change: u64) -> NodeState {
    let at = |node: u64| match member(node) {
        it if moved.contains(&node) => Member { address: format!("clone-{node}:1"), ..it },
        it => it,
    };
    let members: BTreeMap<u64, Member> = THREE.iter().map(|node| (*node, at(*node))).collect();
    let membership = Membership::new(vec![members.keys().copied().collect()], members).unwrap();
    let mut state = source(node);
    (state.process, state.options.address) = (node, at(node).address);
    change_log(&mut state, |log| {
        log.history.add(52, 60, &membership);
        (log.membership, log.last_index) = (membership, 60);
        log.committed = Some(change_at(last_change));
    });
    state
}

fn change_at(index: u64) -> Sample {
    let id = convert::log_id_from_pb(&crate::pb::v1::LogId { index, ..Default::default() });
    Sample { id, crc: 0 }
}

#[test]
fn a_clone_has_moved_most_voters_and_a_replica_that_is_still_in_its_place() {
    let mut moved_itself = source(1);
    moved_itself.options.address = "elsewhere:1".to_owned();
    for (me, moved, contradicts, is_clone) in [
        (source(1), THREE, false, true),
        (source(1), &[1, 2], false, true),
        // A copy of one disk, and a member that was down while the others moved.
        (source(1), &[1], false, false),
        (source(1), &[2, 3], false, false),
        (moved_itself.clone(), THREE, false, false),
        (moved_itself, THREE, true, true),
    ] {
        let (me, peer) = (info(&me), PeerInfo { contradicts, ..info(&clone(3, moved, 40)) });
        assert_eq!(peer.mismatch(&me), is_clone.then_some(Mismatch::Cloned), "{moved:?}");
        assert!(contradicts || me.mismatch(&peer) == peer.mismatch(&me), "{moved:?}");
    }
}

#[test]
fn a_running_source_continues_whatever_its_clone_knows() {
    for last_change in [40, 55] {
        let knowing = |node| PeerInfo {
            incarnation_met: u64::MAX,
            known_index: 60,
            ..led(running(clone(node, THREE, last_change)))
        };
        let next = action(&running(source(1)), &[1, 2, 3].map(knowing), &[], LATE);
        assert!(matches!(&next, Action::Continue(it) if !it.is_suspect), "{next:?}");
    }
}

#[test]
fn a_clone_yields_to_a_live_source_only_if_it_holds_no_change_of_its_own() {
    let (live, unserved) = ([led(source(2))], clone(1, THREE, 40));
    says(&unserved, action(&running(unserved.clone()), &live, &[], LATE), "takes precedence");
    says(&unserved, action(&unserved, &live, &[], Duration::ZERO), "takes precedence");
    says(&unserved, action(&unserved, &live, &[], LATE), "fenced: a copy of this disk is in use");
    for (last_change, peer) in [
        (40, info(&source(2))),
        (40, PeerInfo { contradicts: true, ..led(source(2)) }),
        (51, led(source(2))),
        (55, PeerInfo { last_index: 90, ..led(source(2)) }),
    ] {
        let next = action(&running(clone(1, THREE, last_change)), &[peer], &[], LATE);
        assert!(matches!(next, Action::Continue(_)), "{last_change}: {next:?}");
    }
}

#[test]
fn a_source_waits_only_for_a_served_clone_that_lists_it() {
    let (me, peer) = (source(1), info(&source(2)));
    let beside = |last_change, lists_me, elapsed| {
        let clone = PeerInfo { lists_me, ..led(clone(3, THREE, last_change)) };
        action(&me, &[peer.clone(), clone], &[], elapsed)
    };
    says(&me, beside(55, true, LATE), "runs a copy of this cluster");
    assert!(matches!(beside(55, false, Duration::ZERO), Action::Wait(Reason::Undecided(_))));
    assert_eq!(beside(55, false, LATE), Action::Resume);
    assert_eq!(beside(40, true, LATE), Action::Resume);
}

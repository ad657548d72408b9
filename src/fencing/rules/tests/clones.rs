//! A clone of all disks, without a label, that has started while its source was unreachable.

use super::*;
use crate::fencing::reason::Reason;
use crate::pb::v1;
use crate::raft::convert;
use crate::raft::log::sample::Sample;

/// Values of `unserved_since`: the clone has not, or has, served since it was copied.
const UNSERVED: Option<u64> = Some(50);
const SERVED: Option<u64> = None;

fn source(node: u64) -> NodeState {
    let mut state = stopped(node, OLD, THREE);
    let id = convert::log_id_from_pb(&v1::LogId { index: 40, ..Default::default() });
    change_log(&mut state, |log| {
        log.history.add(0, 50, &membership(THREE));
        log.committed = Some(Sample { id, crc: 0 });
    });
    state
}

/// A copy of a `source` disk, whose cluster changed the addresses of `moved` in entry 52.
fn clone(node: u64, moved: &[u64], unserved_since: Option<u64>) -> NodeState {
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
    });
    state.metadata.unserved_since = unserved_since;
    state
}

#[test]
fn a_clone_has_new_addresses_for_most_voters_and_for_an_unmoved_replica() {
    let mut moved_itself = source(1);
    moved_itself.options.address = "elsewhere:1".to_owned();
    // This replica announced a new address, and moved back before it received that entry.
    let mut returned = source(1);
    returned.options.address = "clone-1:1".to_owned();
    (returned.metadata.moves, returned.options.address) = (returned.moves(), member(1).address);
    for (me, moved, contradicts, is_clone) in [
        (source(1), THREE, false, true),
        (source(1), &[1, 2], false, true),
        // A copy of one disk, and a member that was down while the others moved.
        (source(1), &[1], false, false),
        (source(1), &[2, 3], false, false),
        (returned, THREE, false, false),
        (moved_itself.clone(), THREE, false, false),
        (moved_itself, THREE, true, true),
    ] {
        let (me, peer) = (info(&me), PeerInfo { contradicts, ..info(&clone(3, moved, UNSERVED)) });
        assert_eq!(peer.mismatch(&me), is_clone.then_some(Mismatch::Cloned), "{moved:?}");
        assert!(contradicts || me.mismatch(&peer) == peer.mismatch(&me), "{moved:?}");
    }
}

#[test]
fn a_clone_that_moves_during_a_probe_does_not_take_its_source_for_a_duplicate() {
    let mut before = source(1);
    (before.process, before.options.address) = (1, "clone-1:1".to_owned());
    let mut round = ProbeRound::new(info(&before), Instant::now());
    round.add(info(&source(1)));
    round.add(info(&source(2)));
    assert_eq!((round.duplicates.len(), round.peers.len(), round.clones.len()), (1, 1, 0));
    round.set_me(info(&clone(1, THREE, SERVED)));
    assert_eq!((round.duplicates.len(), round.peers.len(), round.clones.len()), (0, 0, 2));
}

#[test]
fn a_running_source_continues_whatever_its_clone_knows() {
    for since in [UNSERVED, SERVED] {
        let knowing = |node| PeerInfo {
            known_incarnation: u64::MAX,
            known_index: 60,
            ..led(running(clone(node, THREE, since)))
        };
        let next = action(&running(source(1)), &[1, 2, 3].map(knowing), &[], LATE);
        assert!(matches!(&next, Action::Continue(it) if !it.is_suspect), "{next:?}");
    }
}

#[test]
fn a_clone_yields_to_a_live_source_and_stays_fenced_until_the_labels_differ() {
    let mut me = clone(1, THREE, UNSERVED);
    me.options.label = "preview".to_owned();
    let peers = [led(source(2)), info(&clone(3, THREE, UNSERVED))];
    waits(&me, action(&running(me.clone()), &peers, &[], LATE), "takes precedence");
    waits(&me, action(&me, &peers, &[], Duration::ZERO), "takes precedence");
    let Action::Fence(Reason::Stored(fence)) = action(&me, &peers, &[], LATE) else { panic!() };
    me.metadata.fence = Some(fence);
    waits(&me, action(&me, &peers[1..], &[], LATE), "fenced: a copy of this disk is in use");

    let mut round = ProbeRound::new(info(&me), me.since + LATE);
    round.add(peers[1].clone());
    let relabelled = PeerInfo { label: "production".to_owned(), ..peers[0].clone() };
    round.silent = vec![SilentAddress {
        cause: Cause::Foreign(relabelled.to_ref(), Mismatch::Label),
        ..silent(2)
    }];
    assert_eq!(decide(&me, &round), Action::Resume);
}

#[test]
fn a_clone_continues_unless_a_quorum_holds_no_change_of_its_own() {
    let member = |since| vec![info(&clone(3, THREE, since))];
    for (case, (since, members, source)) in [
        (UNSERVED, member(UNSERVED), info(&source(2))),
        (UNSERVED, member(UNSERVED), PeerInfo { contradicts: true, ..led(source(2)) }),
        (SERVED, member(UNSERVED), led(source(2))),
        // This replica may have missed the first push.
        (UNSERVED, member(SERVED), led(source(2))),
        (UNSERVED, vec![], led(source(2))),
        // The cluster served before it moved, or between two moves.
        (Some(51), member(Some(51)), led(source(2))),
        (Some(55), member(Some(55)), PeerInfo { last_index: 90, ..led(source(2)) }),
    ]
    .into_iter()
    .enumerate()
    {
        let peers = [members, vec![source]].concat();
        let next = action(&running(clone(1, THREE, since)), &peers, &[], LATE);
        assert!(matches!(next, Action::Continue(_)), "{case}: {next:?}");
    }
}

#[test]
fn a_source_waits_only_for_a_served_clone_that_lists_it() {
    let (me, peer) = (source(1), info(&source(2)));
    let beside = |since, lists_me, elapsed| {
        let clone = PeerInfo { lists_me, ..led(clone(3, THREE, since)) };
        action(&me, &[peer.clone(), clone], &[], elapsed)
    };
    waits(&me, beside(SERVED, true, LATE), "has moved there, or was cloned");
    assert!(matches!(beside(SERVED, false, Duration::ZERO), Action::Wait(Reason::Undecided(_))));
    assert_eq!(beside(SERVED, false, LATE), Action::Resume);
    assert_eq!(beside(UNSERVED, true, LATE), Action::Resume);
}

#[test]
fn an_operator_lifts_only_the_fence_of_one_clone() {
    let (mut me, peer) = (source(1), info(&source(2)));
    let beside = |me: &NodeState, moved| {
        action(me, &[peer.clone(), led(clone(2, moved, SERVED))], &[], LATE)
    };
    let Action::Fence(reason) = beside(&me, THREE) else { panic!() };
    me.phase = Phase::Fenced { reason, confirmed: me.since + LATE };
    // 0.5.0 stored the cluster's own id.
    me.metadata.lineage.overridden = vec![me.fenced_by().unwrap(), OLD];
    assert_eq!(beside(&me, THREE), Action::Resume);
    waits(&me, beside(&me, &[1, 2]), "has moved there, or was cloned");
}

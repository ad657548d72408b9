//! Replicas that meet another cluster.

use std::time::Duration;

use super::*;
use crate::fencing::reason::{Reason, Reset};
use crate::storage::{Fence, FenceKind};

const OTHER: [u8; 16] = [8; 16];

fn served(mut state: NodeState) -> NodeState {
    state.metadata.lineage.unserved = false;
    state
}

fn old(node: u64) -> PeerInfo {
    led(stopped(node, OLD, THREE))
}

fn stored(action: Action) -> Option<Fence> {
    match action {
        Action::Fence(Reason::Stored(fence)) => Some(fence),
        _ => None,
    }
}

#[test]
fn only_a_served_successor_that_lists_it_stops_a_running_member() {
    let me = running(stopped(1, OLD, THREE));
    for flags in 0..8 {
        let [replaces, has_served, lists_me] = [1, 2, 4].map(|bit| flags & bit != 0);
        let other = restored(13, replaces);
        let other = PeerInfo { lists_me, ..led(if has_served { served(other) } else { other }) };
        match action(&me, &[old(2), other], &[], LATE) {
            Action::Continue(_) => assert_ne!(flags, 7),
            stop => assert_eq!((flags, stored(stop).unwrap().kind), (7, FenceKind::Replaced)),
        }
    }
    let unrelated = led(standalone(13, 1_000_000));
    assert!(matches!(action(&me, &[old(2), unrelated], &[], LATE), Action::Continue(_)));
}

#[test]
fn a_fence_by_a_successor_holds_until_an_operator_lifts_it() {
    let (mut me, successor) = (stopped(1, OLD, THREE), led(served(restored(13, true))));
    let peers = [info(&stopped(2, OLD, THREE)), successor.clone()];
    me.metadata.fence = stored(action(&me, &peers, &[], LATE));
    waits(&me, action(&me, &peers[..1], &[3], LATE), "ctl group import /data");
    me.metadata.lineage.overridden.push(successor.cluster);
    assert_eq!(action(&me, &peers, &[], LATE), Action::Resume);
}

#[test]
fn old_members_wait_for_a_served_copy_only_if_it_lists_them_and_their_cluster_is_down() {
    let (me, copy) = (stopped(1, OLD, THREE), led(served(restored(13, false))));
    let down = info(&stopped(2, OLD, THREE));
    waits(&me, action(&me, &[down.clone(), copy.clone()], &[], LATE), "runs a restored copy");
    assert_eq!(action(&me, &[old(2), copy.clone()], &[], LATE), Action::Resume);
    let peers = [down, PeerInfo { lists_me: false, ..copy }];
    waits(&me, action(&me, &peers, &[], Duration::ZERO), "lists this replica");
    assert_eq!(action(&me, &peers, &[], LATE), Action::Resume);
}

#[test]
fn a_restore_that_has_not_served_yields_to_its_live_source_and_remembers_that() {
    for replaces in [false, true] {
        let mut me = restored(13, replaces);
        waits(&me, action(&me, &[], &[1, 2], Duration::from_secs(9)), "no response from gate-1:1");
        assert_eq!(action(&me, &[], &[1, 2], LATE), Action::Resume);
        let starting = [1, 2].map(|node| info(&stopped(node, OLD, THREE)));
        waits(&me, action(&me, &starting, &[], LATE), "if it elects a leader");
        assert_eq!(action(&me, &starting[..1], &[2], LATE), Action::Resume);
        let loading = PeerInfo { is_loading: true, initialized: false, ..starting[0].clone() };
        waits(&me, action(&me, &[loading], &[2], LATE), "to read its data directory");
        waits(&me, action(&running(me.clone()), &[old(1)], &[2], LATE), "takes precedence");
        let continues = action(&running(served(me.clone())), &[old(1)], &[2], LATE);
        assert!(matches!(continues, Action::Continue(_)));

        me.metadata.fence = stored(action(&me, &[old(1)], &[2], LATE));
        let emptied = [info(&empty(11)), info(&empty(12))];
        for (peers, absent) in [(&[][..], &[1, 2][..]), (&[], &[]), (&emptied[..1], &[])] {
            waits(&me, action(&me, peers, absent, LATE), "fenced");
        }
        assert_eq!(action(&me, &emptied, &[], LATE), Action::Resume);
    }
}

#[test]
fn a_copy_ignores_a_source_that_only_has_a_stale_address_for_it() {
    let caller = [PeerInfo { contact: Contact::Called, ..old(1) }];
    assert_eq!(action(&restored(17, false), &caller, &[], LATE), Action::Resume);
    // A restore with a member's name was meant to replace that member.
    assert!(stored(action(&restored(13, false), &caller, &[], LATE)).is_some());
}

#[test]
fn of_two_recovered_disks_the_longer_log_continues() {
    let (short, mut long) = (restored(11, true), restored(12, true));
    change_log(&mut long, |log| log.last_index += 1);
    let third = info(&empty(13));
    waits(&short, action(&short, &[info(&long), third.clone()], &[], LATE), "takes precedence");
    assert_eq!(action(&long, &[info(&short), third], &[], LATE), Action::Resume);
}

#[test]
fn gateways_with_peer_ports_are_ranked_only_when_their_lists_have_changed() {
    let gateway = |node: u64, groups, join_hash| {
        let mut state = stopped(node, [u8::try_from(node).unwrap(); 16], &[node]);
        change_log(&mut state, |log| log.groups = groups);
        state.metadata.join_hash = join_hash;
        state
    };
    let (small, large) = (gateway(1, 1, 77), gateway(2, 5, 77));
    waits(&small, action(&small, &[info(&large)], &[], LATE), "takes precedence");
    assert_eq!(action(&large, &[info(&small)], &[], LATE), Action::Resume);
    assert_eq!(action(&small, &[old(2)], &[], LATE), Action::Resume);
    let unchanged = gateway(1, 1, small.options.join_hash());
    assert_eq!(action(&unchanged, &[led(large)], &[], LATE), Action::Resume);
}

#[test]
fn an_empty_replica_joins_only_the_cluster_it_was_configured_for() {
    let cluster = |node| PeerInfo { lists_me: false, ..led(stopped(node, OTHER, THREE)) };
    let labelled = |peer| PeerInfo { label: "production".to_owned(), ..peer };
    let mut kept = cluster(1);
    let member = Member { kept_names: vec!["gate-7".to_owned()], ..member(1) };
    kept.membership = Membership::new(vec![[1].into()], BTreeMap::from([(1, member)])).unwrap();
    let caller = |peer| PeerInfo { contact: Contact::Called, lists_me: true, ..peer };
    // The node, its label, the peers, the silent addresses, and whether it joins.
    let table = [
        (7, "", vec![cluster(1)], &[8][..], false),
        (7, "", vec![cluster(1), info(&empty(8))], &[], false),
        (7, "", vec![cluster(1), cluster(2), info(&empty(8))], &[], true),
        (7, "", vec![cluster(1)], &[2, 3], true),
        (7, "production", vec![cluster(1)], &[2, 3], true),
        (7, "", vec![labelled(cluster(1))], &[2, 3], false),
        (7, "production", vec![labelled(cluster(1))], &[8], true),
        (7, "", vec![PeerInfo { lists_me: true, ..cluster(1) }], &[8], true),
        (7, "", vec![kept], &[8], true),
        (7, "", vec![caller(cluster(1))], &[8], false),
        (13, "", vec![caller(cluster(1))], &[8], true),
        (13, "production", vec![cluster(1)], &[8], true),
    ];
    for (row, (node, label, peers, absent, joins)) in table.into_iter().enumerate() {
        let mut me = empty(node);
        label.clone_into(&mut me.options.label);
        assert_eq!(action(&me, &peers, absent, LATE) == Action::Join(OTHER), joins, "row {row}");
    }
    waits(&empty(13), action(&empty(13), &[old(1), cluster(2)], &[], LATE), "different clusters");
}

#[test]
fn a_replica_that_would_form_a_cluster_alone_waits_for_calls() {
    let mut me = empty(11);
    me.options.expect = 1;
    waits(&me, action(&me, &[], &[], Duration::from_secs(2)), "for calls");
    assert!(matches!(action(&me, &[], &[], LATE), Action::Form(members) if members.len() == 1));
    let caller = |peer| [PeerInfo { contact: Contact::Called, ..peer }];
    assert_eq!(action(&me, &caller(old(2)), &[], LATE), Action::Join(OLD));
    me.metadata.fence = stored(action(&me, &caller(info(&stopped(2, OLD, THREE))), &[], LATE));
    waits(&me, action(&me, &[], &[], LATE), "counts this replica as a member");

    // The existing cluster called too late, but no client has used the new one.
    let mut formed = stopped(11, OTHER, &[11]);
    formed.metadata.lineage.unserved = true;
    assert_eq!(action(&formed, &caller(old(2)), &[], LATE), Action::Reset(Reset::Unused));
}

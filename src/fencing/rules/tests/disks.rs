//! Empty disks, old disks and copies of disks within one cluster.

use std::time::Duration;

use super::*;
use crate::fencing::reason::{Distrust, Problem, Reason, Reset};
use crate::fencing::{cold_start_index, hidden_fork};
use crate::storage::LIST_MAX;

fn seeing(node: u64, sees: &[u64]) -> PeerInfo {
    PeerInfo { sees: sees.iter().copied().collect(), ..info(&empty(node)) }
}

#[test]
fn the_lowest_name_forms_a_cluster_of_all_that_see_each_other() {
    let [a, b, c] = [21, 12, 3].map(|node| seeing(node, &[21, 12, 3]));
    let Action::Form(members) = action(&empty(21), &[b, c.clone()], &[], LATE) else { panic!() };
    assert_eq!(members.keys().copied().collect::<Vec<_>>(), [3, 12, 21]);
    assert_eq!(members[&12].name, "gate-2");
    waits(&empty(12), action(&empty(12), &[a, c], &[], LATE), "waiting for gate-1");
}

#[test]
fn empty_replicas_that_cannot_form_a_cluster_report_why() {
    let (me, b, c) = (empty(1), seeing(2, THREE), seeing(3, THREE));
    for (peers, absent, text) in [
        (
            vec![b.clone()],
            &[3][..],
            "2 of 3 replicas are here: gate-1, gate-2; no response from gate-3:1",
        ),
        (vec![b.clone(), c.clone()], &[4], "no response from gate-4:1"),
        (vec![b.clone(), seeing(3, &[1, 3])], &[], "gate-3 does not see all"),
        (vec![b.clone(), c.clone(), seeing(4, THREE)], &[], "4 replicas are here, not 3"),
        (vec![b.clone(), PeerInfo { expect: 5, ..c.clone() }], &[], "gate-3 expects 5"),
        (vec![seeing(11, THREE), c.clone()], &[], "the same name"),
        (
            vec![PeerInfo { has_cluster_id: true, ..b.clone() }, c.clone()],
            &[],
            "or to take a new node id",
        ),
        (vec![info(&stopped(2, OLD, &[11, 2, 3])), c.clone()], &[], "that has no leader"),
    ] {
        waits(&me, action(&me, &peers, absent, LATE), text);
    }
    let mut never = empty(1);
    never.options.expect = 0;
    waits(&never, action(&never, &[b, c], &[], LATE), "--cluster.bootstrap-expect");
}

/// Power was lost while the first cluster formed, and only the cluster id was stored.
#[test]
fn a_replica_that_had_found_a_cluster_takes_a_new_node_id_before_it_forms_one() {
    let mut me = empty(2);
    me.identity.cluster = OLD;
    let others = [seeing(1, THREE), seeing(3, THREE)];
    assert_eq!(action(&me, &others, &[], LATE), Action::Reset(Reset::KnownNodeId));
    // The missing replica may hold part of that cluster's log.
    waits(&me, action(&me, &others[..1], &[], LATE), "2 of 3 replicas");
}

fn peer_at(node: u64, last_index: u64, voters: &[u64]) -> PeerInfo {
    PeerInfo { known_index: 50, last_index, ..info(&stopped(node, OLD, voters)) }
}

fn action_of_node_4(voters: &[u64], peers: &[PeerInfo]) -> Action {
    action(&stopped(4, OLD, voters), peers, &[], LATE)
}

#[test]
fn a_majority_has_to_confirm_a_disk() {
    let all = &[1, 2, 3, 4, 5];
    let (me, one) = (stopped(4, OLD, all), peer_at(1, 50, all));
    assert_eq!(action_of_node_4(all, &[one.clone(), peer_at(2, 60, all)]), Action::Resume);
    let foreign = PeerInfo { cluster: [8; 16], ..peer_at(2, 50, all) };
    waits(
        &me,
        action_of_node_4(all, &[one.clone(), foreign]),
        "1 of 2 other voters have confirmed this disk (gate-2:",
    );
    // An incoming probe carries no information about this disk.
    let caller = PeerInfo { contact: Contact::Called, ..peer_at(2, 50, all) };
    waits(&me, action_of_node_4(all, &[one, caller]), "1 of 2 other voters");
}

/// For example, a copy from when the replica was the only voter.
#[test]
fn an_old_copy_is_noticed_by_any_peer() {
    assert_eq!(action_of_node_4(&[4], &[]), Action::Resume);
    let later = PeerInfo { known_index: 51, ..peer_at(1, 80, &[1, 2, 4]) };
    waits(&empty(4), action_of_node_4(&[4], &[later]), "gate-1 knows that entry 51");
    // An only voter may have acknowledged pushes since.
    let led = [PeerInfo { leader: SOME_LEADER, known_index: 51, ..peer_at(1, 80, &[1, 2, 4]) }];
    for (voters, redundant) in [(&[4][..], false), (&[1, 2, 4], true)] {
        let Action::Reset(Reset::Untrusted { is_redundant, .. }) = action_of_node_4(voters, &led)
        else {
            panic!("{voters:?}")
        };
        assert_eq!(is_redundant, redundant, "{voters:?}");
    }
}

/// While node 4 was down, 6 replaced 3, and then 1 and 2 failed.
#[test]
fn the_newest_membership_counts() {
    let (then, now) = (&[1, 2, 3, 4, 5], &[1, 2, 6, 4, 5]);
    assert_eq!(action_of_node_4(then, &[peer_at(5, 90, now), peer_at(6, 90, now)]), Action::Resume);
    waits(&empty(4), action_of_node_4(&[1, 2, 4], &[peer_at(1, 90, now)]), "1 of 2 other voters");
}

#[test]
fn only_a_peer_with_as_long_a_log_knows_of_a_removal() {
    let removed = |last_index| [PeerInfo { leader: SOME_LEADER, ..peer_at(1, last_index, THREE) }];
    assert_eq!(
        action_of_node_4(&[1, 2, 4], &removed(50)),
        Action::Reset(Reset::Removed("gate-1".into()))
    );
    assert_eq!(action_of_node_4(&[1, 2, 4], &removed(49)), Action::Resume);
    let others = [1, 2, 3].map(|node| peer_at(node, 50, THREE));
    assert_eq!(action_of_node_4(&[4], &others), Action::Wait(Reason::MembersChanged));
}

#[test]
fn a_peer_with_a_different_state_is_no_evidence_of_a_removal() {
    let me = running(stopped(4, OLD, &[1, 2, 4]));
    let is_removed = |differs_from: &[u64]| {
        let mut round = ProbeRound::new(info(&me), me.since + LATE);
        round.me.differs_from.extend(differs_from);
        round.add(PeerInfo { leader: SOME_LEADER, ..peer_at(1, 50, &[1]) });
        let action = decide(&NodeState { disk: Disk::InUse, ..me.clone() }, &round);
        let Action::Continue(watchdog) = action else { panic!("{action:?}") };
        matches!(watchdog.problem, Some((Problem::Removed(_), _)))
    };
    assert!(is_removed(&[2]));
    assert!(!is_removed(&[1]));
}

#[test]
fn a_response_from_before_a_join_is_no_evidence_of_a_removal() {
    let mut me = running(stopped(4, OLD, &[1, 2, 4]));
    let mut round = ProbeRound::new(info(&me), me.since + LATE);
    round.add(PeerInfo { leader: Some(1), ..peer_at(1, 49, &[1, 2]) });
    let mut watchdog = Watchdog { was_member: false, ..me.watchdog().unwrap().clone() };
    me.disk = Disk::InUse;
    for is_removed in [false, true] {
        me.phase = Phase::Running(watchdog);
        let Action::Continue(next) = decide(&me, &round) else { panic!("Raft stops") };
        assert_eq!(matches!(next.problem, Some((Problem::Removed(_), _))), is_removed);
        watchdog = next;
    }
}

/// A disk that was copied while it was the only voter elects itself leader.
#[test]
fn most_members_decide_which_entries_stay() {
    let all = &[1, 2, 4];
    let other = |node, voters| PeerInfo {
        leader: SOME_LEADER,
        contradicts: true,
        ..peer_at(node, 60, voters)
    };
    assert_eq!(action_of_node_4(all, &[other(1, &[1]), peer_at(2, 50, all)]), Action::Resume);
    let (mut me, most) = (stopped(4, OLD, all), [other(1, all), other(2, all)]);
    waits(&me, action(&me, &most, &[], Duration::ZERO), "leader with a conflicting log");
    let why = Distrust::Contradicted("gate-1".into());
    assert_eq!(
        action_of_node_4(all, &most),
        Action::Reset(Reset::Untrusted { why, is_redundant: false })
    );
    me.irreplaceable = 3;
    waits(&me, action(&me, &most, &[], LATE), "fewer than 3 set-aside directories");
}

/// The others were restored from copies that lack elections, so their new term is not above this log's.
#[test]
fn a_disk_that_is_ahead_of_the_leader_is_set_aside() {
    let all = &[1, 2, 4];
    let beside = |term, index, known_incarnation| {
        let last_entry = Some([term, 1, index]);
        let peer = |node| PeerInfo {
            leader: Some(1),
            last_entry,
            known_incarnation,
            ..peer_at(node, index, all)
        };
        action_of_node_4(all, &[1, 2].map(peer))
    };
    let why = Distrust::Contradicted("gate-1".into());
    let reset = Action::Reset(Reset::Untrusted { why, is_redundant: false });
    assert_eq!(beside(2, 60, 0), Action::Resume);
    assert_eq!(beside(1, 60, 1), reset);
    assert_eq!(beside(2, 49, 0), reset, "it leads the same term again");
    assert_eq!(beside(2, 49, 1), Action::Resume, "it is still writing what it has sent");
}

#[test]
fn a_follower_is_on_the_side_of_its_leader() {
    let all = &[1, 2, 4];
    let with_leader = |leader| {
        let peer = |node| PeerInfo { leader: Some(leader), ..peer_at(node, 60, all) };
        action_of_node_4(all, &[PeerInfo { contradicts: true, ..peer(1) }, peer(2)])
    };
    assert_eq!(with_leader(2), Action::Resume);
    assert_eq!(with_leader(4), Action::Resume);
    let why = Distrust::Contradicted("gate-1".into());
    assert_eq!(with_leader(1), Action::Reset(Reset::Untrusted { why, is_redundant: false }));
}

/// Node 1 leads alone on an old copy of its disk, and was also the last leader of all three.
#[test]
fn a_leader_from_before_the_cluster_grew_does_not_displace_intact_disks() {
    let all = &[1, 2, 4];
    let leader = |voters| PeerInfo { leader: Some(1), contradicts: true, ..peer_at(1, 60, voters) };
    let restarted = PeerInfo { leader: Some(1), quorum_age: LATE, ..peer_at(2, 50, all) };
    assert_eq!(action_of_node_4(all, &[leader(&[1]), restarted]), Action::Resume);

    let me = running(stopped(4, OLD, all));
    let is_suspect = |voters| {
        let action = action(&me, &[leader(voters)], &[2], LATE);
        let Action::Continue(watchdog) = action else { panic!("{action:?}") };
        watchdog.is_suspect
    };
    assert!(!is_suspect(&[1]));
    assert!(is_suspect(all));
}

/// Nodes 5 and 6 were down when they were removed, and form a quorum with an old copy of node 1.
#[test]
fn a_replaced_membership_does_not_displace_intact_disks() {
    let (old, new) = (&[1, 2, 4, 5, 6], &[1, 2, 4]);
    let mut me = stopped(4, OLD, new);
    change_log(&mut me, |log| {
        log.history.add(0, 19, &membership(old));
        log.history.add(20, 50, &membership(new));
    });
    let fork = [1, 5, 6].map(|node| {
        let mut peer = PeerInfo { leader: Some(1), contradicts: true, ..peer_at(node, 60, old) };
        peer.history.add(0, 60, &membership(old));
        peer
    });
    let starting = action(&me, &fork, &[2], LATE);
    assert!(matches!(starting, Action::Wait(Reason::Unconfirmed(_))), "{starting:?}");

    let mut round = ProbeRound::new(info(&me), me.since + LATE);
    for peer in fork {
        let (agrees_with, differs_from) = ([1, 5, 6].into(), [4].into());
        round.add(PeerInfo { agrees_with, differs_from, ..peer });
    }
    round.is_full = true;
    let action = decide(&NodeState { disk: Disk::InUse, ..running(me) }, &round);
    assert!(matches!(action, Action::Continue(Watchdog { is_suspect: false, .. })), "{action:?}");
}

/// Node 1 led alone on an old copy of its disk, so it has the longest log.
#[test]
fn the_membership_of_a_fenced_peer_does_not_count() {
    let all = &[1, 2, 4];
    let peers = [PeerInfo { is_fenced: true, ..peer_at(1, 90, &[1]) }, peer_at(2, 50, all)];
    assert_eq!(action_of_node_4(all, &peers), Action::Resume);
}

#[test]
fn of_two_copies_of_a_disk_exactly_one_continues() {
    let one = stopped(4, OLD, &[4]);
    let other = NodeState { process: one.process + 1, ..one.clone() };
    waits(&one, action(&one, &[info(&other)], &[], LATE), "a copy of this disk is in use");
    assert_eq!(action(&other, &[info(&one)], &[], LATE), Action::Resume);
    // The running copy wins. If both run, the higher incarnation wins.
    let (one, later) = (running(one), running(running(other.clone())));
    waits(&other, action(&other, &[info(&one)], &[], LATE), "a copy of this disk is in use");
    assert!(matches!(action(&one, &[info(&other)], &[], LATE), Action::Continue(_)));
    waits(&one, action(&one, &[info(&later)], &[], LATE), "a copy of this disk is in use");
    assert!(matches!(action(&later, &[info(&one)], &[], LATE), Action::Continue(_)));
}

#[test]
fn a_source_outlasts_the_silence_of_its_copy_and_a_clone_stays_fenced() {
    let (mut source, mut clone) = (stopped(4, OLD, &[4]), stopped(4, OLD, &[4]));
    (clone.process, clone.options.address) = (7, "elsewhere:1".to_owned());
    let Action::Fence(reason) = action(&source, &[led(clone.clone())], &[], LATE) else { panic!() };
    source.phase = Phase::Fenced { reason, confirmed: source.since + LATE };
    assert_eq!(action(&source, &[], &[], LATE + Duration::from_secs(9)), Action::Hold);
    assert_eq!(action(&source, &[], &[], LATE * 2), Action::Resume);

    let fenced = action(&clone, &[led(source)], &[], LATE);
    let Action::Fence(Reason::Stored(fence)) = fenced else { panic!("{fenced:?}") };
    clone.metadata.fence = Some(fence);
    waits(&clone, action(&clone, &[], &[], LATE * 100), "ctl unfence");
    clone.options.label = "preview".to_owned();
    assert_eq!(action(&clone, &[], &[], LATE), Action::Resume);
}

#[test]
fn old_data_is_not_migrated_while_a_peer_runs_an_older_version() {
    let mut state = stopped(1, OLD, THREE);
    let decide_beside_older = |state: &NodeState| {
        let mut round = ProbeRound::new(info(state), state.since + LATE);
        round.add(info(&stopped(2, OLD, THREE)));
        round.silent =
            vec![SilentAddress { cause: Cause::Call(CallError::OlderVersion), ..silent(3) }];
        decide(state, &round)
    };
    waits(&state, decide_beside_older(&state), "gate-3:1 runs an older version");
    assert_eq!(action(&state, &[info(&stopped(2, OLD, THREE))], &[3], LATE), Action::Resume);
    change_log(&mut state, |log| log.is_migrated = true);
    assert_eq!(decide_beside_older(&state), Action::Resume);
}

#[test]
fn the_last_entries_stay_unconfirmed_until_they_are_applied() {
    let mut me = stopped(1, OLD, THREE);
    let round = |me: &NodeState, peer| ProbeRound {
        peers: [(2, peer)].into(),
        ..ProbeRound::new(info(me), me.since)
    };
    let restarted = || led(stopped(2, OLD, THREE));
    let witness = || PeerInfo { known_incarnation: 1, ..restarted() };
    assert_eq!(unconfirmed_index(&me, &round(&me, restarted())), Some(50));
    assert_eq!(unconfirmed_index(&me, &round(&me, witness())), None);
    me.metadata.unconfirmed = Some(49);
    assert_eq!(unconfirmed_index(&me, &round(&me, witness())), Some(49), "after another crash");

    assert!(newest_member(&round(&me, restarted())).is_some());
    // An old copy from when it was the only voter.
    assert!(
        newest_member(&round(&me, PeerInfo { membership: membership(&[2]), ..restarted() }))
            .is_none()
    );
}

/// A running member whose log ends at `last_index`, under node 1 as the leader of term 2.
fn following(node: u64, last_index: u64) -> PeerInfo {
    let mut state = stopped(node, OLD, THREE);
    change_log(&mut state, |log| log.last_index = last_index);
    PeerInfo { leader: Some(1), term: 2, ..led(state) }
}

fn round_of(me: PeerInfo, peers: &[PeerInfo]) -> ProbeRound {
    let mut round = ProbeRound::new(me, Instant::now());
    peers.iter().cloned().for_each(|peer| round.add(peer));
    round
}

#[test]
fn a_cold_start_has_the_last_index_of_the_shortest_log_that_could_win_the_election() {
    let starting = |node, last_index| PeerInfo { last_index, ..info(&stopped(node, OLD, THREE)) };
    let index = |peers: &[PeerInfo]| cold_start_index(&round_of(starting(2, 50), peers));
    assert_eq!(index(&[starting(1, 40)]), Some(50));
    assert_eq!(index(&[starting(1, 60), starting(3, 70)]), Some(60));
    // A follower may lag.
    assert_eq!(index(&[following(3, 60)]), Some(60));
    assert_eq!(index(&[following(1, 60)]), None);
    let leaderless = |node| PeerInfo { leader: None, ..following(node, 50) };
    assert_eq!(index(&[leaderless(1), leaderless(3)]), None, "they know an old copy");
}

#[test]
fn a_cold_start_is_adopted_unless_compaction_may_hide_a_fork_at_it() {
    let adopts = |mine: Vec<(u64, u64)>, start, purged_index| {
        let kept = mine.iter().rev().take(LIST_MAX - 1).copied();
        let cold_starts = kept.chain([start]).collect();
        let peer = PeerInfo { cold_starts, purged_index, leader: None, ..following(1, 90) };
        let me = PeerInfo { cold_starts: mine.into_iter().collect(), ..following(2, 50) };
        let round = round_of(me, &[peer]);
        let is_adopted = crate::fencing::cold_starts(&round, OLD).contains(&start);
        assert_eq!(hidden_fork(&round, 50).is_none(), is_adopted);
        is_adopted
    };
    assert!(!adopts(vec![(0, 0)], (49, 7), 50));
    assert!(adopts(vec![(0, 0)], (49, 7), 49), "the entries can still be compared");
    assert!(adopts(vec![(0, 0)], (50, 7), 80), "this log ends at the start");
    assert!(adopts(vec![], (49, 7), 50), "0.5.0 has recorded nothing");
    let full = (0..).take(LIST_MAX).map(|id| (10, id)).collect();
    assert!(adopts(full, (50, 7), 80), "the peer has only dropped the oldest start");
}

#[test]
fn a_leader_that_lacks_its_own_entry_from_before_this_start_contradicts_the_log() {
    let conflicts = |unconfirmed, leader: PeerInfo| {
        leader.conflicts_with(&PeerInfo { unconfirmed, ..following(2, 50) })
    };
    assert!(conflicts(Some(50), following(1, 49)));
    assert!(!conflicts(Some(50), following(1, 50)));
    assert!(!conflicts(None, following(1, 49)), "the leader may still be writing it");
    let next_term = PeerInfo { term: 3, ..following(1, 49) };
    assert!(!conflicts(Some(50), next_term), "Raft truncates the log, and the guard keeps a copy");
}

#[test]
fn a_member_confirms_a_disk_only_once_it_has_read_its_own() {
    let (me, read) = (stopped(1, OLD, THREE), info(&stopped(2, OLD, THREE)));
    let loading = PeerInfo { is_loading: true, initialized: false, ..read.clone() };
    waits(&me, action(&me, &[loading], &[3], LATE), "0 of 1 other voters");
    assert!(matches!(action(&me, &[read], &[3], LATE), Action::Resume));
}

/// Between idle replicas, the age of the last heartbeat reaches one election timeout.
#[test]
fn a_leader_stays_live_between_slow_heartbeats() {
    let follower = |timeout| PeerInfo {
        leader: Some(1),
        quorum_age: Duration::from_secs(8),
        election_timeout: Duration::from_millis(timeout),
        ..peer_at(2, 50, &[1, 2, 3])
    };
    let state = |it: PeerInfo| (it.has_live_leader(), it.has_current_leader());
    assert_eq!(
        [250, 2500, 10_000].map(follower).map(state),
        [(false, false), (true, false), (true, true)]
    );
}

#[test]
fn a_replica_keeps_a_copy_before_it_runs_beside_a_hidden_fork() {
    let starts = vec![(0, 0), (49, 7)];
    let cold_starts = starts.iter().copied().collect();
    let leader = PeerInfo { cold_starts, purged_index: 50, ..following(1, 90) };
    let mut me = stopped(2, OLD, THREE);
    me.metadata.cold_starts = vec![(0, 0)];
    for mut me in [me.clone(), running(me)] {
        let peers = [leader.clone(), following(3, 90)];
        assert_eq!(action(&me, &peers, &[], LATE), Action::KeepCopy(starts.clone()));
        me.metadata.cold_starts.clone_from(&starts);
        assert!(matches!(action(&me, &peers, &[], LATE), Action::Resume | Action::Continue(_)));
    }
}

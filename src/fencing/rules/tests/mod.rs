//! Tests of the rules with real states and descriptions, but without disks, Raft or a network.

mod clones;
mod combinations;
mod disks;
mod other_clusters;
mod recover;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use super::{Action, decide, newest_member, unconfirmed_index};
use crate::fencing::info::{Contact, Mismatch, PeerInfo};
use crate::fencing::processes::ProcessTable;
use crate::fencing::round::{Cause, ProbeRound, SilentAddress};
use crate::fencing::state::{ClusterOptions, Disk, NodeState, Phase, Watchdog};
use crate::peers::CallError;
use crate::raft::{LeaderId, Member, Membership};
use crate::recovery::PersistedMemberState;
use crate::storage::{Identity, Lineage, NO_CLUSTER, NodeMetadata};

/// The cluster id of nodes 1, 2 and 3.
const OLD: [u8; 16] = [9; 16];
const THREE: &[u64] = &[1, 2, 3];
/// A leader that is none of the peers in a test.
const SOME_LEADER: Option<u64> = Some(u64::MAX);
/// Longer than every wait.
const LATE: Duration = Duration::from_mins(1);

/// Node `n` and the nodes `n + 10`, `n + 20`... have the same name and address.
fn member(node: u64) -> Member {
    let name = format!("gate-{}", node % 10);
    Member { address: format!("{name}:1"), name, ..Member::default() }
}

fn membership(nodes: &[u64]) -> Membership {
    let members: BTreeMap<u64, Member> = nodes.iter().map(|node| (*node, member(*node))).collect();
    Membership::new(vec![members.keys().copied().collect()], members).unwrap()
}

/// A replica with an empty disk and `--cluster.bootstrap-expect=3`.
fn empty(node: u64) -> NodeState {
    let Member { name, address, .. } = member(node);
    let join = vec!["gate:1".to_owned()];
    NodeState {
        options: ClusterOptions { address, join, expect: 3, rejoin: true, ..Default::default() },
        path: "/data".into(),
        process: 1000 - node,
        identity: Identity { cluster: NO_CLUSTER, node, name },
        metadata: NodeMetadata::default(),
        disk: Disk::Empty,
        irreplaceable: 0,
        phase: Phase::Discovering(crate::fencing::reason::Reason::AwaitingCalls),
        since: Instant::now(),
    }
}

/// A stopped member whose log ends at entry 50.
fn stopped(node: u64, cluster: [u8; 16], voters: &[u64]) -> NodeState {
    let mut state = empty(node);
    state.identity.cluster = cluster;
    state.metadata.incarnation = 1;
    state.metadata.lineage.settled = true;
    let membership = membership(voters);
    let persisted = PersistedMemberState {
        last_index: 50,
        last_leader: Some(LeaderId { term: 2, node_id: 1 }),
        membership,
        was_member: true,
        ..PersistedMemberState::default()
    };
    state.disk = Disk::Intact(Arc::new(persisted));
    state
}

/// A standalone gateway that starts with a peer port for the first time.
fn standalone(node: u64, groups: u64) -> NodeState {
    let mut state = stopped(node, [u8::try_from(node).unwrap(); 16], &[node]);
    state.metadata = NodeMetadata::default();
    let me = Member { address: String::new(), ..member(node) };
    let membership = Membership::new(vec![[node].into()], BTreeMap::from([(node, me)])).unwrap();
    change_log(&mut state, |log| (log.groups, log.membership) = (groups, membership));
    state
}

/// A disk that was restored from [`OLD`], and has not been started.
fn restored(node: u64, replaces_sources: bool) -> NodeState {
    let mut state = standalone(node, 3);
    let (sources, name) = (vec![OLD], state.identity.name.clone());
    state.metadata.lineage = Lineage {
        sources,
        replaces_sources,
        unserved: true,
        settled: true,
        name,
        ..Lineage::default()
    };
    state
}

fn change_log(state: &mut NodeState, change: impl FnOnce(&mut PersistedMemberState)) {
    let Disk::Intact(persisted) = &mut state.disk else { panic!("{state:?}") };
    change(Arc::make_mut(persisted));
}

/// The description that a replica reports. A modelled running replica keeps `Disk::Intact`.
fn info(state: &NodeState) -> PeerInfo {
    let pb = state.describe(&ProcessTable::default());
    let info = PeerInfo::from_pb(&pb, &PeerInfo::default()).unwrap();
    PeerInfo { contact: Contact::Listed, lists_me: true, ..info }
}

fn running(mut state: NodeState) -> NodeState {
    state.metadata.lineage = Lineage { settled: true, ..state.lineage() };
    state.metadata.incarnation += 1;
    state.metadata.join_hash = state.options.join_hash();
    let last_contact = state.since;
    state.phase = Phase::Running(Watchdog {
        is_uncompared: false,
        is_suspect: false,
        was_member: true,
        last_contact,
        problem: None,
    });
    state
}

/// The description of this replica when it runs and has a leader.
fn led(state: NodeState) -> PeerInfo {
    PeerInfo { leader: SOME_LEADER, ..info(&running(state)) }
}

fn silent(node: u64) -> SilentAddress {
    let (name, address) = (member(node).address, member(node).address);
    SilentAddress { name, address, is_listed: true, cause: Cause::Call(CallError::Timeout) }
}

/// The action after `elapsed`, when `peers` respond and the nodes in `absent` do not.
fn action(state: &NodeState, peers: &[PeerInfo], absent: &[u64], elapsed: Duration) -> Action {
    let mut round = ProbeRound::new(info(state), state.since + elapsed);
    for peer in peers.iter().cloned() {
        match peer.mismatch(&round.me) {
            Some(Mismatch::Cloned) => round.clones.push(peer),
            _ => round.add(peer),
        }
    }
    round.silent = absent.iter().copied().map(silent).collect();
    if state.watchdog().is_some() {
        return decide(&NodeState { disk: Disk::InUse, ..state.clone() }, &round);
    }
    decide(state, &round)
}

/// Asserts that the action waits or fences, with a message that contains `text`.
#[track_caller]
fn waits(state: &NodeState, action: Action, text: &str) {
    let (Action::Wait(reason) | Action::Fence(reason)) = action else { panic!("{action:?}") };
    let message = NodeState { phase: Phase::Discovering(reason), ..state.clone() }.wait_reason();
    assert!(message.contains(text), "{message}");
}

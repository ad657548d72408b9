//! How an empty replica gets a cluster.
//!
//! It joins the cluster that it was configured for. A cluster is formed only when exactly the expected
//! number of replicas answer, all of them empty and all seeing each other; the one with the lowest name
//! forms it, and the others find that it names them.

use std::collections::BTreeSet;

use crate::instrument::fault_injection::{self, Bug};
use crate::raft::node::reason::{Bootstrap, Reason, Reset};
use crate::raft::peers::info::PeerInfo;
use crate::raft::timings::CALL_WAIT;
use crate::storage::{FenceKind, NO_CLUSTER};

use super::clusters::{store_fence, yielded};
use super::identity::is_configured_for;
use super::{Action, Input, Rule};

const RULES: [Rule; 5] = [known_node_id, join, yielded, other_cluster, calls];

pub(super) fn decide(input: &Input<'_>) -> Action {
    RULES.iter().find_map(|rule| rule(input)).unwrap_or_else(|| form(input))
}

/// An empty disk may be a copy from before the first entry, whose node id has voted since; or it was
/// joining a cluster that has been replaced.
fn known_node_id(input: &Input<'_>) -> Option<Action> {
    let has_voted = input.round.peers.values().any(|peer| peer.known_index > 0)
        && !fault_injection::bug(Bug::WipedNodeVotes);
    let fence = input.state.notes.fence.as_ref();
    let is_replaced = fence.is_some_and(|fence| fence.kind == FenceKind::Replaced);
    (has_voted || is_replaced || !input.round.duplicates.is_empty())
        .then_some(Action::Reset(Reset::KnownNodeId))
}

/// It joins the cluster that has its node id, or the only configured one that has a leader.
fn join(input: &Input<'_>) -> Option<Action> {
    // A cluster that is being formed has no leader before its voters have joined.
    let counting = members(input).find(|peer| peer.membership.get_node(&input.me.node).is_some());
    let certain = counting.map(|peer| peer.cluster).or(input.round.invited_to);
    let led = configured(input).filter(|peer| peer.is_led()).map(|peer| peer.cluster);
    let led: BTreeSet<[u8; 16]> = led.collect();
    if certain.is_none() && led.len() > 1 {
        return Some(Action::Wait(Reason::SeveralClusters));
    }
    let cluster = certain.or_else(|| led.first().copied())?;
    // It may have voted in the cluster that it found before.
    let may_join = [NO_CLUSTER, cluster].contains(&input.state.identity.cluster);
    Some(if may_join { Action::Join(cluster) } else { Action::Reset(Reset::KnownNodeId) })
}

/// It forms no cluster beside one that it cannot join yet.
fn other_cluster(input: &Input<'_>) -> Option<Action> {
    if let Some(peer) = configured(input).find(|peer| !input.is_overridden(peer.cluster)) {
        // Only a replica that forms a cluster alone could do so once these peers are silent.
        return Some(if input.me.expect == 1 {
            store_fence(FenceKind::Yielded, peer)
        } else {
            Action::Wait(Reason::Leaderless(peer.member.name.clone()))
        });
    }
    let peer = input.round.listed().find(|peer| peer.initialized || peer.is_loading)?;
    Some(Action::Wait(if peer.is_loading {
        Reason::PeerLoading(peer.member.name.clone())
    } else {
        Reason::NotNamed(peer.party())
    }))
}

/// Before it forms a cluster alone, it gives an existing one the time to call.
fn calls(input: &Input<'_>) -> Option<Action> {
    if input.me.expect != 1 {
        return None;
    }
    if input.round.has_anonymous_caller {
        return Some(Action::Wait(Reason::AnonymousCaller));
    }
    (input.elapsed() < CALL_WAIT).then_some(Action::Wait(Reason::AwaitingCalls))
}

fn members<'a>(input: &'a Input<'_>) -> impl Iterator<Item = &'a PeerInfo> {
    input.round.peers.values().filter(|peer| peer.initialized)
}

fn configured<'a>(input: &'a Input<'_>) -> impl Iterator<Item = &'a PeerInfo> {
    members(input).filter(|peer| is_configured_for(input, peer.cluster))
}

fn form(input: &Input<'_>) -> Action {
    let me = input.me;
    let wait = |why| Action::Wait(Reason::Bootstrap(why));
    let mut all: Vec<&PeerInfo> = input.round.listed().chain([me]).collect();
    all.sort_by_key(|peer| &peer.member.name);
    if let Some(why) = obstacle(input, &all) {
        return wait(why);
    }
    // No peer has anything of the cluster that it had begun to join.
    if me.adopted {
        return Action::Reset(Reset::KnownNodeId);
    }
    // That peer's node id will change, and a cluster with the old one would lack a voter.
    if let Some(peer) = all.iter().find(|peer| peer.adopted) {
        return wait(Bootstrap::Adopted(peer.member.name.clone()));
    }
    match all.first().filter(|first| first.node != me.node) {
        Some(first) => wait(Bootstrap::Founder(first.member.name.clone())),
        None => Action::Form(all.iter().map(|peer| (peer.node, peer.member.clone())).collect()),
    }
}

/// Why these replicas, sorted by name, cannot form a cluster.
fn obstacle(input: &Input<'_>, all: &[&PeerInfo]) -> Option<Bootstrap> {
    let (me, silent) = (input.me, input.round.listed_silent());
    let here: Vec<String> = all.iter().map(|peer| peer.member.name.clone()).collect();
    if me.expect == 0 {
        return Some(Bootstrap::NotExpected { here, silent });
    }
    let is_repeated = |name: &String| here.iter().filter(|other| *other == name).count() > 1;
    if here.iter().any(is_repeated) {
        let alike = all.iter().filter(|peer| is_repeated(&peer.member.name));
        return Some(Bootstrap::SameName(alike.map(|peer| peer.member.clone()).collect()));
    }
    let other_expect = all.iter().find(|peer| peer.expect != me.expect);
    if let Some(peer) = other_expect.filter(|_| all.len() >= me.expect) {
        return Some(Bootstrap::OtherExpect(peer.member.name.clone(), peer.expect));
    }
    if all.len() != me.expect {
        return Some(Bootstrap::Count { here, silent });
    }
    if !silent.is_empty() {
        return Some(Bootstrap::Silent(silent));
    }
    let nodes: BTreeSet<u64> = all.iter().map(|peer| peer.node).collect();
    let blind = all.iter().find(|peer| peer.node != me.node && peer.sees != nodes)?;
    Some(Bootstrap::Blind(blind.member.name.clone()))
}

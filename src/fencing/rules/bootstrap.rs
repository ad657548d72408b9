//! Rules for an empty replica: join a cluster, or form one.
//!
//! The replica joins the cluster that it is configured for. A new cluster forms only when exactly the
//! expected number of replicas respond, all are empty, and all see each other. The replica with the
//! lowest name forms it; the others then find themselves in its membership.

use std::collections::BTreeSet;

use super::clusters::{store_fence, yielded};
use super::identity::is_configured_for;
use super::{Action, Input, Rule};
use crate::fencing::info::PeerInfo;
use crate::fencing::messages::{self, no_reply};
use crate::fencing::reason::{Reason, Reset};
use crate::instrument::fault_injection::{self, Bug};
use crate::peers::CALL_WAIT;
use crate::storage::{FenceKind, NO_CLUSTER};

const RULES: [Rule; 5] = [known_node_id, join, yielded, other_cluster, wait_for_calls];

pub(super) fn decide(input: &Input<'_>) -> Action {
    RULES.iter().find_map(|rule| rule(input)).unwrap_or_else(|| form(input))
}

/// Takes a new node id if the current one is in use. The empty disk may be a copy from before the
/// first entry, whose node has voted since, or may have been joining a replaced cluster.
fn known_node_id(input: &Input<'_>) -> Option<Action> {
    let has_voted = input.round.peers.values().any(|peer| peer.known_index > 0)
        && !fault_injection::bug(Bug::WipedNodeVotes);
    let fence = input.state.metadata.fence.as_ref();
    let is_replaced = fence.is_some_and(|fence| fence.kind == FenceKind::Replaced);
    (has_voted || is_replaced || !input.round.duplicates.is_empty())
        .then_some(Action::Reset(Reset::KnownNodeId))
}

/// Joins the cluster that has this node id, or else the only configured one with a leader.
fn join(input: &Input<'_>) -> Option<Action> {
    // A new cluster has no leader until its voters have joined.
    let has_me = |peer: &&PeerInfo| peer.membership.get_node(&input.me.node).is_some();
    let member_of = initialized_peers(input).find(has_me).map(|peer| peer.cluster);
    let certain = member_of.or(input.round.invited_to);
    let live = configured_peers(input).filter(|peer| peer.has_live_leader());
    let live: BTreeSet<[u8; 16]> = live.map(|peer| peer.cluster).collect();
    if certain.is_none() && live.len() > 1 {
        return Some(Action::Wait(Reason::SeveralClusters));
    }
    let cluster = certain.or_else(|| live.first().copied())?;
    // The node may have voted in a cluster that it found earlier.
    let may_join = [NO_CLUSTER, cluster].contains(&input.state.identity.cluster);
    Some(if may_join { Action::Join(cluster) } else { Action::Reset(Reset::KnownNodeId) })
}

/// Prevents forming a new cluster next to an existing one that cannot be joined yet.
fn other_cluster(input: &Input<'_>) -> Option<Action> {
    if let Some(peer) = configured_peers(input).find(|peer| !input.is_overridden(peer.cluster)) {
        // Store a fence if this replica could form a cluster alone once these peers go down.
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
        Reason::NotNamed(peer.to_ref())
    }))
}

/// Before forming a one-member cluster, waits in case an existing cluster probes this replica.
fn wait_for_calls(input: &Input<'_>) -> Option<Action> {
    if input.me.expect != 1 {
        return None;
    }
    if input.round.has_older_caller {
        return Some(Action::Wait(Reason::OlderPeer(
            "a cluster that calls this address".to_owned(),
        )));
    }
    (input.elapsed() < CALL_WAIT).then_some(Action::Wait(Reason::AwaitingCalls))
}

/// The peers whose disk holds part of a cluster's log.
fn initialized_peers<'a>(input: &'a Input<'_>) -> impl Iterator<Item = &'a PeerInfo> {
    input.round.peers.values().filter(|peer| peer.initialized)
}

/// The initialized peers whose cluster this replica belongs in, according to its flags.
fn configured_peers<'a>(input: &'a Input<'_>) -> impl Iterator<Item = &'a PeerInfo> {
    initialized_peers(input).filter(|peer| is_configured_for(input, peer.cluster))
}

/// Forms a new cluster if all conditions hold and this replica has the lowest name.
fn form(input: &Input<'_>) -> Action {
    let me = input.me;
    let wait = |why| Action::Wait(Reason::Bootstrap(why));
    let mut all: Vec<&PeerInfo> = input.round.listed().chain([me]).collect();
    all.sort_by_key(|peer| &peer.member.name);
    if let Some(why) = blocker(input, &all) {
        return Action::Wait(why);
    }
    // The replica had begun to join a cluster, but no peer has any of that cluster's log.
    if me.has_cluster_id {
        return Action::Reset(Reset::KnownNodeId);
    }
    // That peer's node id will change, so a cluster formed with the old id would lack a voter.
    if let Some(peer) = all.iter().find(|peer| peer.has_cluster_id) {
        return wait(format!(
            "waiting for {} to form the cluster or to take a new node id; if this persists, move its \
             data directory away",
            peer.member.name
        ));
    }
    match all.first().filter(|first| first.node != me.node) {
        Some(first) => wait(format!("waiting for {} to form the cluster", first.member.name)),
        None => Action::Form(all.iter().map(|peer| (peer.node, peer.member.clone())).collect()),
    }
}

/// Why these replicas, sorted by name, cannot form a cluster.
fn blocker(input: &Input<'_>, all: &[&PeerInfo]) -> Option<Reason> {
    let (expect, found, silent) = (input.me.expect, all.len(), input.round.listed_silent());
    let here: Vec<&str> = all.iter().map(|peer| peer.member.name.as_str()).collect();
    let rest = match (silent.is_empty(), found) {
        (false, _) => no_reply(&silent),
        (true, 1) => "--cluster.join resolves to this replica only".to_owned(),
        (true, _) => "--cluster.join resolves to no other replicas".to_owned(),
    };
    let is_repeated = |name: &str| here.iter().filter(|other| **other == name).count() > 1;
    let alike: Vec<_> = all.iter().filter(|peer| is_repeated(&peer.member.name)).collect();
    let names = here.join(", ");
    Some(Reason::Bootstrap(if expect == 0 {
        format!(
            "no peer belongs to a cluster to join, and without --cluster.bootstrap-expect none is \
             formed; {rest}"
        )
    } else if !alike.is_empty() {
        format!(
            "several replicas have the same name (--cluster.name): {}; a data directory keeps its first \
             name, so give each duplicate a new name and a new directory",
            messages::join(&alike, |it| format!("{} at {}", it.member.name, it.member.address))
        )
    } else if found < expect {
        let why = format!("{found} of {expect} replicas are here: {names}; {rest}");
        return Some(Reason::ReplicaCount(found, why));
    } else if let Some(peer) = all.iter().find(|peer| peer.expect != expect) {
        let (name, theirs) = (&peer.member.name, peer.expect);
        format!("{name} expects {theirs} replicas (--cluster.bootstrap-expect), not {expect}")
    } else if found > expect {
        let remedy = "Stop those that do not belong, or correct --cluster.bootstrap-expect";
        let why = format!("{found} replicas are here, not {expect}: {names}. {remedy}");
        return Some(Reason::ReplicaCount(found, why));
    } else if !silent.is_empty() {
        rest
    } else {
        let nodes: BTreeSet<u64> = all.iter().map(|peer| peer.node).collect();
        let partial = all.iter().find(|peer| peer.node != input.me.node && peer.sees != nodes)?;
        format!("{} does not see all of --cluster.join yet", partial.member.name)
    }))
}

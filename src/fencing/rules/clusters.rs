//! Split-brain rules: when a replica stops or waits because of another cluster.
//!
//! A cluster "has served" once it has accepted a client's change. Only a successor that an operator
//! created stops such a cluster. Otherwise the provisional side yields (`NodeState::is_provisional`).
//! A fenced replica does not run Raft. A peer "lists" a replica that its `--cluster.join` leads to.

use std::cmp::Reverse;

use super::disk::is_redundant;
use super::identity::{has_member_named, is_configured_for, is_linked_to};
use super::{Action, Input};
use crate::fencing::info::{Contact, Mismatch, PeerInfo, labels_differ};
use crate::fencing::logs::may_have_forked;
use crate::fencing::reason::{Reason, Reset};
use crate::fencing::round::Cause;
use crate::instrument::fault_injection::{self, Bug};
use crate::peers::{CALL_WAIT, SILENCE_WAIT};
use crate::raft::is_majority;
use crate::storage::{Fence, FenceKind, NO_CLUSTER};

/// Fences an old member, across restarts, if a successor cluster has served and lists it.
pub(super) fn replaced(input: &Input<'_>) -> Option<Action> {
    join_successor(input).or_else(|| stored_fence(input, FenceKind::Replaced)).or_else(|| {
        let mut successors = descendants(input).filter(|peer| peer.lineage.replaces_sources);
        let successor = successors.find(|peer| !peer.lineage.unserved && peer.lists_me)?;
        Some(store_fence(FenceKind::Replaced, successor))
    })
}

/// Needs no operator if the disk cannot be needed to undo the recovery. Any two of these show that: the
/// recovered log is as new, this disk is an old copy, and the recovery has compared all disks.
fn join_successor(input: &Input<'_>) -> Option<Action> {
    let me = input.me;
    let covers = |peer: &PeerInfo| peer.lineage.covers(me.cluster, me.last_entry);
    let may_join = |peer: &&PeerInfo| {
        let signs = [covers(peer), input.state.metadata.is_old_copy, peer.lineage.is_compared];
        signs.into_iter().filter(|it| *it).count() >= 2
            && !peer.is_fenced
            && is_linked_to(input, peer.cluster)
    };
    let successor = descendants(input).filter(may_join).max_by_key(|peer| input.is_live(peer))?;
    let has_leader = input.round.in_cluster(me.cluster).chain([me]).any(PeerInfo::has_live_leader);
    (!has_leader && is_redundant(input) && !input.state.options.join.is_empty()).then(|| {
        let name = successor.member.name.clone();
        if input.is_live(successor) && !input.is_running() {
            // Only the replica that was recovered knows which leaders wrote the old log.
            let origin = descendants(input).find(|it| it.member.name == it.lineage.name);
            let origin = origin.filter(|it| {
                it.contact > Contact::Called
                    && covers(it)
                    && !may_have_forked(it, me, me.last_index)
            });
            let covered_by = origin.map(|it| it.reached_at.clone());
            Action::Reset(Reset::Recovered { by: name, covered_by })
        } else {
            Action::Fence(Reason::Recovered(name))
        }
    })
}

/// Fences an old member while its cluster is down and a restored copy has served and lists it.
pub(super) fn served_copy(input: &Input<'_>) -> Option<Action> {
    if !input.starts_without_leader() {
        return None;
    }
    let mut copies = descendants(input).filter(|peer| !peer.lineage.unserved && !peer.is_fenced);
    let copy = copies.find(|peer| peer.lists_me)?;
    Some(Action::Fence(Reason::ServedCopy(copy.to_ref())))
}

/// Keeps a replica that yielded to a live cluster fenced until nothing is left of that cluster.
pub(super) fn yielded(input: &Input<'_>) -> Option<Action> {
    let fence = input.state.metadata.fence.as_ref()?;
    let still_yields = input.me.is_provisional || !input.me.initialized;
    stored_fence(input, FenceKind::Yielded)
        .filter(|_| still_yields && !is_dissolved(input, fence.by.cluster))
}

/// Makes a provisional cluster yield to a live one with precedence, or wait for its election.
pub(super) fn contender(input: &Input<'_>) -> Option<Action> {
    if !input.me.is_provisional {
        return None;
    }
    let contenders =
        || foreign_peers(input).filter(|peer| !peer.is_fenced && has_precedence(input, peer));
    if let Some(live) = contenders().find(|peer| input.is_live(peer)) {
        let is_unused = input.me.lineage.unserved
            && input.me.lineage.sources.is_empty()
            && input.state.persisted().is_some_and(|persisted| persisted.groups == 0);
        return Some(match (input.is_running(), is_unused) {
            // A push may still arrive, so stop Raft first and then decide again.
            (true, _) => Action::Wait(Reason::Contender(live.to_ref())),
            (false, true) => Action::Reset(Reset::Unused),
            (false, false) => store_fence(FenceKind::Yielded, live),
        });
    }
    let electable = contenders().find(|peer| has_quorum_present(input, peer))?;
    Some(Action::Wait(Reason::Contender(electable.to_ref())))
}

/// Before Raft starts, waits a limited time for silent peers that could still fence this replica.
pub(super) fn silent_peers(input: &Input<'_>) -> Option<Action> {
    let Input { me, round, .. } = *input;
    if input.is_running() {
        return None;
    }
    let is_early = input.elapsed() < CALL_WAIT;
    let may_be_clone = me.is_only_voter() && input.state.has_moved();
    if me.is_provisional || may_be_clone {
        if let Some(peer) = round.listed().find(|peer| peer.is_loading) {
            return Some(Action::Wait(Reason::PeerLoading(peer.member.name.clone())));
        }
        let silent = round.listed_silent();
        let responding = round.listed().count();
        // A headless Service has no address for a pod that is not up.
        let lacks_peers = me.is_provisional && responding + 1 < me.expect;
        if (!silent.is_empty() || lacks_peers) && input.elapsed() < SILENCE_WAIT {
            return Some(Action::Wait(Reason::SilentPeers(silent)));
        }
        if me.lineage.unserved && responding == 0 && is_early {
            return Some(Action::Wait(Reason::AwaitingCalls));
        }
    }
    // Give a cluster restored from this one time to see this replica, and to fence it or stop.
    let is_undecided = |peer: &&PeerInfo| {
        let is_descendant = peer.lineage.sources.contains(&me.cluster);
        let may_stop = is_descendant && peer.lineage.unserved && peer.is_running();
        let may_list_me = (is_descendant || me.is_provisional) && !peer.lists_me;
        !peer.is_fenced && (may_stop || may_list_me)
    };
    let undecided = foreign_peers(input).find(is_undecided).filter(|_| is_early)?;
    Some(Action::Wait(Reason::Undecided(undecided.to_ref())))
}

/// The stored fence, if it is of this kind and still applies.
pub(super) fn stored_fence(input: &Input<'_>, kind: FenceKind) -> Option<Action> {
    let fence = input.state.metadata.fence.as_ref().filter(|fence| fence.kind == kind)?;
    // The operator turns a clone into a separate cluster by giving it a label.
    let label = &input.me.label;
    let before = &fence.by.label;
    let is_relabelled = kind == FenceKind::Duplicate && !label.is_empty() && label != before;
    let has_other_label = input.round.silent.iter().any(|silent| {
        matches!(&silent.cause, Cause::Foreign(it, Mismatch::Label)
            if (it.cluster, &it.address) == (fence.by.cluster, &fence.by.address))
    });
    let labels_differ = labels_differ(before, label) || is_relabelled || has_other_label;
    let is_void = input.is_overridden(fence.by.cluster) || labels_differ;
    (!is_void).then(|| Action::Fence(Reason::Stored(fence.clone())))
}

/// The action that stores a fence because of the peer `by`.
pub(super) fn store_fence(kind: FenceKind, by: &PeerInfo) -> Action {
    Action::Fence(Reason::Stored(Fence { kind, by: by.to_ref() }))
}

/// The peers in other clusters, except clusters whose fence was lifted with `ctl unfence`.
fn foreign_peers<'a>(input: &'a Input<'_>) -> impl Iterator<Item = &'a PeerInfo> {
    input.round.peers.values().filter(|peer| {
        ![NO_CLUSTER, input.me.cluster].contains(&peer.cluster)
            && !input.is_overridden(peer.cluster)
            && !fault_injection::bug(Bug::RivalsIgnored)
    })
}

/// The peers whose cluster was recovered or restored from this replica's cluster.
fn descendants<'a>(input: &'a Input<'_>) -> impl Iterator<Item = &'a PeerInfo> {
    foreign_peers(input).filter(|peer| peer.lineage.sources.contains(&input.me.cluster))
}

/// Whether the peer's cluster wins over this replica's provisional one.
fn has_precedence(input: &Input<'_>, peer: &PeerInfo) -> bool {
    let me = input.me;
    let is_listed = peer.contact == Contact::Listed;
    let is_source = me.lineage.sources.contains(&peer.cluster);
    // Provisional clusters that list each other compare only their ranks. Any exception could form a circle.
    let is_ranked = peer.is_provisional && is_listed && peer.lists_me;
    if !peer.initialized || !is_ranked && peer.lineage.sources.contains(&me.cluster) {
        return false;
    }
    if has_served(me) {
        // Only `--cluster.join` has changed: yield to another single voter, never to a larger cluster.
        let is_replaced = is_source && me.lineage.replaces_sources;
        let is_mutual = is_listed && peer.lists_me && peer.is_only_voter();
        return is_mutual
            && !is_replaced
            && !peer.lineage.sources.contains(&me.cluster)
            && rank(peer) > rank(me);
    }
    if !is_ranked && is_source && (is_listed || has_member_named(peer, me)) {
        return true;
    }
    // A peer that does not list this replica will keep running regardless.
    let outranks =
        if is_listed { !peer.lists_me || rank(peer) > rank(me) } else { !peer.is_provisional };
    outranks && is_configured_for(input, peer.cluster)
}

/// Whether the peer has accepted pushes as a cluster with a peer port.
fn has_served(peer: &PeerInfo) -> bool {
    peer.lineage.settled && !peer.lineage.unserved
}

/// The higher rank wins a conflict. Both sides compute the same ranks, and starting only raises one.
fn rank(peer: &PeerInfo) -> impl Ord {
    let lineage = &peer.lineage;
    let is_restored = !lineage.sources.is_empty();
    let holds_data = is_restored || lineage.groups > 0;
    let status = (!peer.is_provisional, has_served(peer), holds_data, peer.is_running());
    // A restored cluster can be restored again, but a standalone gateway's pushes may exist nowhere else.
    let data = (!lineage.unserved, is_restored.then_some(peer.last_index), lineage.groups);
    (status, data, Reverse((&lineage.name, peer.cluster)))
}

/// Whether enough voters of the peer's cluster are present, with usable disks, to elect a leader.
fn has_quorum_present(input: &Input<'_>, peer: &PeerInfo) -> bool {
    let usable = input.round.in_cluster(peer.cluster).filter(|it| !it.is_fenced);
    is_majority(&peer.membership, |id| usable.clone().any(|it| it.node == id))
}

/// Whether all expected peers respond, and none has a usable disk of `cluster` or a third cluster.
fn is_dissolved(input: &Input<'_>, cluster: [u8; 16]) -> bool {
    let round = input.round;
    let is_cleared = |peer: &PeerInfo| {
        [NO_CLUSTER, input.me.cluster].contains(&peer.cluster)
            || peer.cluster == cluster && peer.is_fenced
    };
    round.listed_silent().is_empty()
        && round.listed().count() + 1 >= input.me.expect
        && !round.peers.is_empty()
        && round.peers.values().all(is_cleared)
}

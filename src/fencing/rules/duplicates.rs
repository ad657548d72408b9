//! Rules for copied disks and cloned clusters. Two copies of a disk would give one voter two votes.
//!
//! A cluster "moves" when its members commit new addresses, as those of a clone do. It "has served"
//! once it has accepted a client's change.

use super::clusters::{store_fence, stored_fence};
use super::{Action, Input};
use crate::fencing::info::PeerInfo;
use crate::fencing::reason::Reason;
use crate::peers::CALL_WAIT;
use crate::raft::is_majority;
use crate::storage::FenceKind;

/// Fences this replica while another process on a copy of its disk takes precedence. A copy that
/// starts at an address other than the one in its log stays fenced across restarts.
pub(super) fn duplicate(input: &Input<'_>) -> Option<Action> {
    stored_fence(input, FenceKind::Duplicate).or_else(|| {
        let members = input.round.responding_members();
        let known = members.map(|peer| peer.known_index).max().unwrap_or(0);
        // A copy that lacks entries, or is fenced itself, will not start.
        let can_run =
            |other: &PeerInfo| other.is_running() || other.last_index >= known && !other.is_fenced;
        let mut others = input.round.duplicates.iter();
        let other = others.find(|other| can_run(other) && has_precedence(other, input.me))?;
        Some(if other.is_running() && input.state.has_moved() {
            fence_as_clone(input, other)
        } else {
            Action::Fence(Reason::Duplicate(other.to_ref()))
        })
    })
}

/// Handles a clone that started while its source cluster was unreachable. The clone yields until it
/// has served. After that, the source's members that it lists do not start next to it.
pub(super) fn cloned_cluster(input: &Input<'_>) -> Option<Action> {
    let me = input.me;
    let counts =
        |peer: &&PeerInfo| !peer.is_fenced && !input.is_overridden(peer.to_clone_ref().cluster);
    let others = || input.round.clones.iter().filter(counts);
    if let Some(source) =
        others().find(|peer| peer.has_live_leader() && is_unserved_clone(input, peer))
    {
        // A push may still arrive, so stop Raft first and then decide again.
        let is_sure = !input.is_running() && input.is_live(source);
        let wait = Action::Wait(Reason::Contender(source.to_clone_ref()));
        return Some(if is_sure { fence_as_clone(input, source) } else { wait });
    }
    if !input.starts_without_leader() {
        return None;
    }
    let has_served =
        |peer: &&PeerInfo| peer.moved_from(me).is_some_and(|moved| !is_unserved(peer, moved));
    if let Some(clone) = others().filter(has_served).find(|clone| clone.lists_me) {
        return Some(Action::Fence(Reason::ServedClone(clone.to_clone_ref())));
    }
    let undecided = others().find(has_served).filter(|_| input.elapsed() < CALL_WAIT)?;
    Some(Action::Wait(Reason::Undecided(undecided.to_ref())))
}

/// Whether this replica's cluster has moved away from `source` and has not served since. A quorum
/// must confirm this, because every acknowledged push is on a quorum of disks.
fn is_unserved_clone(input: &Input<'_>, source: &PeerInfo) -> bool {
    let me = input.me;
    let Some(moved) = me.moved_from(source) else { return false };
    let members = input.round.in_cluster(me.cluster).filter(|peer| peer.initialized).chain([me]);
    // The cluster may have served before it moved, and `source` may be an old copy.
    let is_shared = |index: u64| {
        let is_sample_older = me.committed.is_some_and(|sample| sample.id.index <= index);
        index <= source.last_index && !(source.contradicts && is_sample_older)
    };
    me.unserved_since.is_some_and(is_shared)
        && members.clone().all(|member| is_unserved(member, moved))
        && is_majority(&me.membership, |id| members.clone().any(|member| member.node == id))
}

/// Whether the peer knows of no client change since before the move at log index `moved`.
fn is_unserved(peer: &PeerInfo, moved: u64) -> bool {
    peer.unserved_since.is_some_and(|index| index < moved)
}

/// Stores a fence with the `--cluster.label` that both sides share, so that another label lifts it.
fn fence_as_clone(input: &Input<'_>, source: &PeerInfo) -> Action {
    let label = source.label.clone().max(input.me.label.clone());
    store_fence(FenceKind::Duplicate, &PeerInfo { label, ..source.clone() })
}

/// Of two processes with one node id, a running one beats a starting one. Otherwise the higher
/// incarnation wins, then the longer log.
fn has_precedence(other: &PeerInfo, me: &PeerInfo) -> bool {
    match (other.is_running(), me.is_running()) {
        (true, true) => other.incarnation > me.incarnation,
        (false, false) => {
            let rank = |peer: &PeerInfo| (peer.last_incarnation, peer.last_index, peer.process);
            rank(other) > rank(me)
        }
        (other_runs, _) => other_runs,
    }
}

//! Rules for whether a member may start on its disk, given what other members know about it.
//!
//! An old copy of a disk rolls back a voter's votes and log. Peers know what was durable on it, so
//! the member waits for confirmation from enough peers to form a quorum with it.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use super::identity::is_linked_to;
use super::{Action, Input};
use crate::fencing::info::{Contact, PeerInfo};
use crate::fencing::logs::{self, PeerLog};
use crate::fencing::reason::{
    Distrust, Reason, RecoveryCandidate, RejoinBlocker, Reset, Unconfirmed,
};
use crate::fencing::round::ProbeRound;
use crate::fencing::state::NodeState;
use crate::limits::SET_ASIDE_KEPT_MAX;
use crate::peers::{CALL_WAIT, SILENCE_WAIT};
use crate::quorum::majority;
use crate::raft::{Membership, is_majority};
use crate::recovery::PersistedMemberState;

/// Decides for a readable disk: resume, wait for confirmation, or stop trusting it.
pub(super) fn intact(input: &Input<'_>, persisted: &PersistedMemberState) -> Action {
    let me = input.me;
    let stored = &input.state.metadata.distrust_reason;
    if !stored.is_empty() {
        return untrusted(input, Distrust::Stored(stored.clone()));
    }
    if let Some(peer) = contradicting_majority(input) {
        let name = peer.member.name.clone();
        if !peer.has_leader_within(input.elapsed()) {
            return Action::Wait(Reason::Contradicted(name));
        }
        return untrusted(input, Distrust::Contradicted(name));
    }
    if let Some(why) = outdated(input) {
        return untrusted(input, why);
    }
    if let Some(peer) = excluding_me(input).next().filter(|_| persisted.was_member) {
        // A stale leader may just not know this replica yet.
        let is_sure = excluding_me(input).any(|peer| peer.quorum_age < input.elapsed());
        let name = peer.member.name.clone();
        // The disk predates a replacement, and the cluster expects a member here.
        let is_expected = !input.state.options.join.is_empty()
            && peer.membership.nodes().any(|(_, it)| me.member.has_same_name_and_address(it));
        return if is_sure && (is_expected || input.state.options.rejoins()) {
            Action::Reset(Reset::Removed(name))
        } else {
            Action::Wait(Reason::Removed(name))
        };
    }
    // The membership may have changed while this replica was down.
    let newest = up_to_date(input).max_by_key(|peer| peer.last_index);
    let membership = newest.map_or(&me.membership, |peer| &peer.membership);
    if persisted.was_member && membership.get_node(&me.node).is_none() {
        return Action::Wait(Reason::MembersChanged);
    }
    if let Some(unconfirmed) = unconfirmed(input, membership) {
        return Action::Wait(Reason::Unconfirmed(unconfirmed));
    }
    Action::Resume
}

/// Decides for an untrusted disk: rejoin empty once the cluster has a leader, or else stay fenced.
pub(super) fn untrusted(input: &Input<'_>, why: Distrust) -> Action {
    let me = input.me;
    if input.state.options.join.is_empty() && me.membership.voter_ids().all(|id| id == me.node) {
        return Action::Exit(why);
    }
    let is_redundant = is_redundant(input);
    let mut cluster = input.round.in_cluster(me.cluster);
    let blocker = if input.state.options.join.is_empty() {
        RejoinBlocker::NoPeers
    } else if !cluster.any(|peer| peer.has_leader_within(input.elapsed())) {
        RejoinBlocker::NoLeader(recovery_candidate(input))
    } else if !is_linked_to(input, me.cluster) {
        RejoinBlocker::NotLinked
    } else if !is_redundant && input.state.irreplaceable >= SET_ASIDE_KEPT_MAX {
        RejoinBlocker::SetAsideLimit
    } else {
        return Action::Reset(Reset::Untrusted { why, is_redundant });
    };
    Action::Fence(Reason::Untrusted(why, blocker))
}

/// Whether there is no sign that this disk holds acknowledged pushes that the cluster lacks.
pub(super) fn is_redundant(input: &Input<'_>) -> bool {
    let me = input.me;
    let metadata = &input.state.metadata;
    (metadata.distrust_reason.is_empty() || metadata.is_old_copy)
        && !me.is_only_voter()
        && !input.round.responding_members().any(|peer| peer.conflicts_with(me))
}

/// Detects an old copy of a disk: a peer knows of later entries or a later start (incarnation).
fn outdated(input: &Input<'_>) -> Option<Distrust> {
    let me = input.me;
    let mut members = input.round.responding_members();
    let knows_most = members.clone().max_by_key(|peer| peer.known_index);
    if let Some(peer) = knows_most.filter(|peer| peer.known_index > me.last_index) {
        return Some(missing_entries(me, peer));
    }
    // This disk lacks the votes and acknowledgements of the later incarnation.
    let has_seen_later =
        |peer: &&PeerInfo| me.last_incarnation > 0 && peer.known_incarnation > me.last_incarnation;
    members.find(has_seen_later).map(|peer| Distrust::Superseded(peer.member.name.clone()))
}

/// The finding that this log ends before an entry that `peer` knows to have been durable here.
pub(super) fn missing_entries(me: &PeerInfo, peer: &PeerInfo) -> Distrust {
    let last_index = me.last_index;
    let known_index = peer.known_index;
    Distrust::Outdated { last_index, known_index, peer: peer.member.name.clone() }
}

/// A peer with a leader whose committed entries conflict with this log, if most voters conflict too or
/// follow a leader that does. A single old copy of a disk may lead by itself, or follow the right leader.
pub(super) fn contradicting_majority<'a>(input: &'a Input<'_>) -> Option<&'a PeerInfo> {
    let with_leader = input.round.responding_members().filter(|peer| peer.leader.is_some());
    let conflicting = with_leader.clone().filter(|peer| peer.conflicts_with(input.me));
    let other = conflicting.clone().next()?;
    let voters = input.me.deciding_voters(other);
    let is_opposed = |peer: &&PeerInfo| {
        // A peer that has just started names the leader from before its restart.
        let follows = |it: &PeerInfo| peer.leader == Some(it.node) && peer.has_live_leader();
        peer.conflicts_with(input.me) || conflicting.clone().any(follows)
    };
    let opposed = with_leader.filter(is_opposed).filter(|peer| voters.contains(&peer.node));
    (opposed.count() >= majority(voters.len())).then_some(other)
}

/// The members whose membership is at least as new as this replica's.
fn up_to_date<'a>(input: &'a Input<'_>) -> impl Iterator<Item = &'a PeerInfo> {
    input.round.responding_members().filter(|peer| {
        // A peer that is fenced or has a conflicting log may itself be the outdated one.
        !peer.is_fenced && logs::compare(peer, input.me) == PeerLog::Ahead
    })
}

/// The up-to-date peers that have a leader, and whose membership lacks this replica.
pub(super) fn excluding_me<'a>(input: &'a Input<'_>) -> impl Iterator<Item = &'a PeerInfo> {
    up_to_date(input)
        .filter(|peer| peer.leader.is_some() && peer.membership.get_node(&input.me.node).is_none())
}

/// Returns the details if too few voters responded to form a majority with this replica.
fn unconfirmed(input: &Input<'_>, membership: &Membership) -> Option<Unconfirmed> {
    let Input { me, round, .. } = *input;
    let trusted = round.responding_members().filter(|peer| peer.is_compatible_with(me));
    let present: BTreeSet<u64> = trusted.map(|peer| peer.node).collect();
    // If no member runs Raft, all disks may be restored copies, and the last to respond the newest.
    let has_read = |id| {
        round.responding_members().any(|it| it.node == id && (it.initialized || !it.is_loading))
    };
    let patience = |id| if round.peers.contains_key(&id) { SILENCE_WAIT } else { CALL_WAIT };
    let is_awaited = |id| id != me.node && !has_read(id) && input.elapsed() < patience(id);
    let needs_all = !round.responding_members().any(PeerInfo::is_running)
        && membership.voter_ids().any(is_awaited);
    let count = |voters: &BTreeSet<u64>| {
        let needed = if needs_all { voters.len() } else { majority(voters.len()) };
        // Only a log that has been read can be compared with this one.
        let confirmed = voters.intersection(&present).filter(|id| has_read(**id));
        (confirmed.count(), needed - usize::from(voters.contains(&me.node)))
    };
    let mut configs = membership.get_joint_config().iter().map(count);
    let (confirmed, needed) = configs.find(|(confirmed, needed)| confirmed < needed)?;
    let responded = round.peers.values().filter(|peer| peer.contact > Contact::Called);
    let foreign =
        responded.filter(|peer| peer.cluster != me.cluster).map(PeerInfo::to_ref).collect();
    let silent = round.silent.clone();
    let recovery = recovery_candidate(input);
    Some(Unconfirmed { confirmed, needed, silent, foreign, recovery })
}

/// Whether the cluster has no leader, and another voter has a newer log. If the disks are copies from
/// different times, an older one could win the election and discard acknowledged pushes.
pub(crate) fn has_newer_candidate(round: &ProbeRound) -> bool {
    let is_voter = |peer: &&PeerInfo| peer.membership.voter_ids().any(|id| id == peer.node);
    let mut voters = round.responding_members().filter(is_voter);
    !voters.clone().any(PeerInfo::has_live_leader)
        && voters.any(|peer| !peer.is_fenced && peer.last_entry > round.me.last_entry)
}

/// Up to which index this log may have acknowledged entries that the others lack: if all members have
/// restarted since they last met this replica, their disks may be older copies.
pub(crate) fn unconfirmed_index(state: &NodeState, round: &ProbeRound) -> Option<u64> {
    let have_restarted = round.responding_members().all(|peer| peer.known_incarnation == 0);
    have_restarted.then(|| last_acknowledged(state, round)).or(state.metadata.unconfirmed)
}

/// The last index of this log that a client may have had acknowledged.
pub(crate) fn last_acknowledged(state: &NodeState, round: &ProbeRound) -> u64 {
    state.metadata.unacknowledged_after.unwrap_or(round.me.last_index)
}

/// The member with the newest log, of those whose entries this replica would accept.
pub(crate) fn newest_member(round: &ProbeRound) -> Option<&PeerInfo> {
    let members = round.responding_members().filter(|it| it.is_compatible_with(&round.me));
    let members = members.filter(|it| it.membership.get_node(&round.me.node).is_some());
    members.max_by_key(|peer| (peer.has_live_leader(), peer.last_entry))
}

/// The best disk to run `recover` on, if the responses show that no leader can be elected.
pub(super) fn recovery_candidate(input: &Input<'_>) -> Option<RecoveryCandidate> {
    let me = input.me;
    let members = input.round.responding_members();
    let has_voters = |peer: &&PeerInfo| peer.membership.voter_ids().next().is_some();
    let known = [me].into_iter().chain(members.clone()).filter(has_voters);
    let membership = &known.max_by_key(|it| (!it.is_fenced, it.last_index))?.membership;
    let is_mine_usable = me.initialized
        && input.state.metadata.distrust_reason.is_empty()
        && members.clone().all(|peer| peer.known_index <= me.last_index);
    // A replica with a voter's name and another node id has another disk.
    let has_new_disk = |id: u64| {
        let name = membership.get_node(&id).map(|member| &member.name);
        let mut all = input.round.peers.values().chain([me]);
        all.any(|peer| peer.node != id && Some(&peer.member.name) == name)
    };
    let is_usable = |id: u64| match members.clone().find(|peer| peer.node == id) {
        _ if id == me.node => is_mine_usable,
        Some(peer) => !peer.is_fenced,
        None => !has_new_disk(id),
    };
    let is_successor = |it: &PeerInfo| {
        it.lineage.replaces_sources && it.lineage.sources.contains(&me.cluster) && !it.is_fenced
    };
    if is_majority(membership, is_usable) || input.round.peers.values().any(is_successor) {
        return None;
    }
    let disks = members.clone().chain([me]).filter(|peer| peer.initialized);
    // The leader comes first, as in an election: a deposed leader's log may be longer and still lack
    // acknowledged pushes. The name breaks a tie, so that all replicas choose the same disk.
    let eligible = disks.clone().filter(|it| !disks.clone().any(|other| it.is_overruled_by(other)));
    let best =
        eligible.max_by_key(|&it| (it.last_entry, !it.is_fenced, Reverse(&it.member.name)))?;
    let is_unknown = |id: &u64| !has_new_disk(*id) && disks.clone().all(|disk| disk.node != *id);
    let unknown =
        membership.voter_ids().filter(is_unknown).filter_map(|id| membership.get_node(&id));
    let unknown = unknown.map(|voter| voter.name.clone()).collect();
    Some(RecoveryCandidate {
        replica: best.member.name.clone(),
        last_index: best.last_index,
        unknown,
    })
}

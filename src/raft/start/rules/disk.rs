//! Whether a member may start on its disk, by what the other members know of it.
//!
//! An old copy of a disk gives a voter its old votes and an old log. Peers know what was durable on it, so
//! it waits for as many of them as could elect a leader together with it.

use std::collections::BTreeSet;

use crate::limits::SET_ASIDE_KEPT_MAX;
use crate::raft::node::reason::{Distrust, Obstacle, Reason, Recovery, Reset, Unconfirmed};
use crate::raft::peers::info::{Contact, PeerInfo};
use crate::raft::recovery::standing::Standing;
use crate::raft::types::Membership;

use super::identity::is_linked_to;
use super::{Action, Input};

pub(super) fn intact(input: &Input<'_>, standing: &Standing) -> Action {
    let (me, stored) = (input.me, &input.state.notes.distrusted);
    if !stored.is_empty() {
        return untrusted(input, Distrust::Stored(stored.clone()));
    }
    if let Some(peer) = contradicting_majority(input) {
        let name = peer.member.name.clone();
        if !peer.is_led_within(input.elapsed()) {
            return Action::Wait(Reason::Contradicted(name));
        }
        return untrusted(input, Distrust::Contradicted(name));
    }
    if let Some(why) = outdated(input) {
        return untrusted(input, why);
    }
    if let Some(peer) = continuing_without_me(input).next().filter(|_| standing.was_member) {
        // A leader of the past may only not know this replica yet.
        let is_sure = continuing_without_me(input).any(|peer| peer.quorum_age < input.elapsed());
        let name = peer.member.name.clone();
        return if is_sure && input.state.options.rejoins() {
            Action::Reset(Reset::Removed(name))
        } else {
            Action::Wait(Reason::Removed(name))
        };
    }
    // The members may have changed while this replica was down.
    let newest = up_to_date(input).max_by_key(|peer| peer.last_index);
    let membership = newest.map_or(&me.membership, |peer| &peer.membership);
    if standing.was_member && membership.get_node(&me.node).is_none() {
        return Action::Wait(Reason::MembersChanged);
    }
    unconfirmed(input, membership)
        .map_or(Action::Resume, |it| Action::Wait(Reason::Unconfirmed(it)))
}

/// Rejoins once a quorum continues without this disk.
pub(super) fn untrusted(input: &Input<'_>, why: Distrust) -> Action {
    let me = input.me;
    if input.state.options.join.is_empty() && me.membership.voter_ids().all(|id| id == me.node) {
        return Action::Exit(why);
    }
    let is_redundant = is_redundant(input);
    let mut cluster = input.round.of_cluster(me.cluster);
    let obstacle = if input.state.options.join.is_empty() {
        Obstacle::NoPeers
    } else if !cluster.any(|peer| peer.is_led_within(input.elapsed())) {
        Obstacle::NoLeader(recovery(input))
    } else if !is_linked_to(input, me.cluster) {
        Obstacle::NotLinked
    } else if !is_redundant && input.state.irreplaceable >= SET_ASIDE_KEPT_MAX {
        Obstacle::SetAsideLimit
    } else {
        return Action::Reset(Reset::Untrusted { why, is_redundant });
    };
    Action::Fence(Reason::Untrusted(why, obstacle))
}

/// Whether nothing suggests that this disk has acknowledged pushes without the cluster.
fn is_redundant(input: &Input<'_>) -> bool {
    let me = input.me;
    let conflicts = |peer: &PeerInfo| peer.contradicts || peer.history.diverges_from(&me.history);
    input.state.notes.distrusted.is_empty()
        && !me.is_only_voter()
        && !input.round.witnesses().any(conflicts)
}

/// Whether a peer knows of entries, or of a process, that came after this copy of the disk.
fn outdated(input: &Input<'_>) -> Option<Distrust> {
    let (me, mut witnesses) = (input.me, input.round.witnesses());
    let distrust = |peer: &PeerInfo| {
        if peer.known_index > me.last_index {
            return forgotten(me, peer);
        }
        Distrust::Superseded(peer.member.name.clone())
    };
    let knows_most = witnesses.clone().max_by_key(|peer| peer.known_index);
    // What that process has voted and acknowledged is not on this disk.
    let has_seen_later =
        |peer: &&PeerInfo| me.last_incarnation > 0 && peer.incarnation_met > me.last_incarnation;
    let knows_more = knows_most.filter(|peer| peer.known_index > me.last_index);
    knows_more.or_else(|| witnesses.find(has_seen_later)).map(distrust)
}

pub(super) fn forgotten(me: &PeerInfo, peer: &PeerInfo) -> Distrust {
    let (last_index, known_index) = (me.last_index, peer.known_index);
    Distrust::Outdated { last_index, known_index, peer: peer.member.name.clone() }
}

/// A peer that follows a leader with other committed entries, if most members do. An old copy of a disk,
/// from when its cluster was smaller, may lead alone what it takes for the whole cluster.
pub(super) fn contradicting_majority<'a>(input: &'a Input<'_>) -> Option<&'a PeerInfo> {
    let led = input.round.witnesses().filter(|peer| peer.has_leader);
    let other = led.clone().find(|peer| peer.contradicts)?;
    let voters: BTreeSet<u64> =
        input.me.membership.voter_ids().chain(other.membership.voter_ids()).collect();
    (led.filter(|peer| voters.contains(&peer.node)).count() * 2 > voters.len()).then_some(other)
}

/// The members whose membership is at least as new as this replica's.
fn up_to_date<'a>(input: &'a Input<'_>) -> impl Iterator<Item = &'a PeerInfo> {
    input.round.witnesses().filter(|peer| {
        // A peer with a conflicting log may have been left behind by the cluster itself.
        let has_all = peer.last_index >= input.me.last_index && !peer.contradicts;
        has_all && peer.membership.voter_ids().next().is_some()
    })
}

/// Those that follow a leader, and do not have this replica as a member.
pub(super) fn continuing_without_me<'a>(
    input: &'a Input<'_>,
) -> impl Iterator<Item = &'a PeerInfo> {
    up_to_date(input)
        .filter(|peer| peer.has_leader && peer.membership.get_node(&input.me.node).is_none())
}

/// Whether the peers that answer are too few for a majority with this replica.
fn unconfirmed(input: &Input<'_>, membership: &Membership) -> Option<Unconfirmed> {
    let (me, round) = (input.me, input.round);
    // A peer whose own disk is an old copy knows nothing of what came later.
    let here: BTreeSet<u64> = round.witnesses().filter(|p| !p.is_fenced).map(|p| p.node).collect();
    let count = |voters: &BTreeSet<u64>| {
        let needed = voters.len() / 2 + usize::from(!voters.contains(&me.node));
        (voters.intersection(&here).count(), needed)
    };
    let mut configs = membership.get_joint_config().iter().map(count);
    let (confirmed, needed) = configs.find(|(confirmed, needed)| confirmed < needed)?;
    let answered = round.peers.values().filter(|peer| peer.contact > Contact::Called);
    let strangers =
        answered.filter(|peer| peer.cluster != me.cluster).map(PeerInfo::party).collect();
    let (silent, recovery) = (round.silent.clone(), recovery(input));
    Some(Unconfirmed { confirmed, needed, silent, strangers, recovery })
}

/// The disk to recover from, if the disks that answer show that no leader can be elected.
pub(super) fn recovery(input: &Input<'_>) -> Option<Recovery> {
    let (me, witnesses) = (input.me, input.round.witnesses());
    let has_voters = |peer: &&PeerInfo| peer.membership.voter_ids().next().is_some();
    let newest = witnesses.clone().filter(has_voters).max_by_key(|peer| peer.last_index);
    let membership = &newest.or_else(|| Some(me).filter(has_voters))?.membership;
    let is_mine_usable = me.initialized
        && input.state.notes.distrusted.is_empty()
        && witnesses.clone().all(|peer| peer.known_index <= me.last_index);
    // A replica with a voter's name and another node id has another disk.
    let has_new_disk = |id: u64| {
        let name = membership.get_node(&id).map(|member| &member.name);
        let mut all = input.round.peers.values().chain([me]);
        all.any(|peer| peer.node != id && Some(&peer.member.name) == name)
    };
    let is_usable = |id: &u64| match witnesses.clone().find(|peer| peer.node == *id) {
        _ if *id == me.node => is_mine_usable,
        Some(peer) => !peer.is_fenced,
        None => !has_new_disk(*id),
    };
    if membership.voter_ids().filter(is_usable).count() * 2 > membership.voter_ids().count() {
        return None;
    }
    let disks = witnesses.clone().chain([me]).filter(|peer| peer.initialized);
    let best = disks.max_by_key(|peer| (peer.last_index, !peer.is_fenced))?;
    Some(Recovery { replica: best.member.name.clone(), last_index: best.last_index })
}

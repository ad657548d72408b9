//! Compares a peer's log with this replica's. Pure.

use std::collections::BTreeMap;

use super::info::PeerInfo;
use super::round::ProbeRound;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum PeerLog {
    /// It is shorter.
    Behind,
    /// It is at least as long.
    Ahead,
    /// The two have different committed entries. At least one comes from an old copy of a disk, or a clone.
    Diverged,
    /// The peer has none, has not read it yet, or belongs to another cluster.
    Unknown,
}

pub(super) fn compare(peer: &PeerInfo, me: &PeerInfo) -> PeerLog {
    let committed = me.committed.map_or(0, |newest| newest.id.index);
    // No membership replaces that of an only voter unless its own log has the entry.
    let is_missing = |index: u64| me.is_only_voter() && index > me.last_index;
    // A leader has all committed entries and no successor, unless an old copy of a disk helped to elect it.
    // A running replica may have met a successor since the peer responded, and a leader that has met this
    // replica may have sent it entries that it is still writing.
    let ends = peer.last_entry.zip(me.last_entry).filter(|_| !me.is_running());
    let has_successor = ends.is_some_and(|(theirs, mine @ [term, leader, _])| {
        theirs < if peer.known_incarnation == 0 { mine } else { [term, leader, 0] }
    });
    // Only a leader of the same term again can lack an entry that it sent before this replica started.
    let lacks_own_entry = me.last_entry.is_some_and(|[term, leader, last]| {
        (term, leader) == (peer.term, peer.node)
            && me.unconfirmed.is_some_and(|index| peer.last_index < index && index <= last)
    });
    let is_old_leader = peer.is_current_leader()
        && (peer.last_index < committed || has_successor || lacks_own_entry);
    let is_same_cluster = peer.cluster == me.cluster;
    let has_other_history =
        peer.has_diverged_from(me) || peer.history.continues(&me.history).is_some_and(is_missing);
    if peer.contradicts || is_same_cluster && (has_other_history || is_old_leader) {
        PeerLog::Diverged
    } else if !is_same_cluster || peer.membership.voter_ids().next().is_none() {
        PeerLog::Unknown
    } else if peer.last_index < me.last_index {
        PeerLog::Behind
    } else {
        PeerLog::Ahead
    }
}

/// The new value of `NodeMetadata::uncompared`: what any member lists, and all voters if this replica is
/// about to start without a leader, less those that follow its leader.
pub(crate) fn uncompared(round: &ProbeRound) -> Vec<(u64, u64)> {
    let (me, members) = (&round.me, round.responding_members());
    let may_fork = !me.is_running() && !members.clone().any(PeerInfo::is_current_leader);
    let listed = members.clone().chain([me]).flat_map(|it| it.uncompared.iter().copied());
    let voters = me.membership.voter_ids().filter(|_| may_fork).map(|id| (id, me.last_index));
    let mut nodes = BTreeMap::new();
    for (id, index) in listed.chain(voters) {
        nodes.entry(id).and_modify(|lowest| *lowest = index.min(*lowest)).or_insert(index);
    }
    let follows = |it: &&PeerInfo| {
        (it.leader, it.term) == (me.leader, me.term)
            && it.has_current_leader()
            && it.last_entry <= me.last_entry
            && !it.conflicts_with(me)
    };
    for member in members.filter(follows).chain([me]) {
        nodes.remove(&member.node);
    }
    nodes.into_iter().collect()
}

/// Whether this log reaches beyond a start without a leader that only one of the two logs has come from.
pub(super) fn may_have_forked(peer: &PeerInfo, me: &PeerInfo) -> bool {
    peer.uncompared.symmetric_difference(&me.uncompared).any(|(_, index)| *index < me.last_index)
}

impl PeerInfo {
    pub(super) fn conflicts_with(&self, me: &PeerInfo) -> bool {
        compare(self, me) == PeerLog::Diverged
    }
}

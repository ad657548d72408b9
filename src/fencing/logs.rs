//! Compares a peer's log with this replica's. Pure.

use std::collections::BTreeSet;

use super::info::PeerInfo;
use super::round::ProbeRound;
use crate::quorum::majority;
use crate::raft::is_majority;
use crate::storage::LIST_MAX;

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

/// The cold starts that this replica knows, and those of the running members of `cluster`. They begin with
/// the cluster's creation, so only a disk that 0.5.0 has used last has none.
pub(crate) fn cold_starts(round: &ProbeRound, cluster: [u8; 16]) -> Vec<(u64, u64)> {
    let mut starts = &round.me.cold_starts | &BTreeSet::from([(0, 0)]);
    if hidden_fork(round, round.me.last_index).is_none() {
        starts.extend(sources(round, cluster).flat_map(|it| &it.cold_starts));
    }
    starts.into_iter().rev().take(LIST_MAX).collect()
}

/// Unless a leader or a majority of the voters is running: the lowest last index with which a voter could be elected.
pub(crate) fn cold_start_index(round: &ProbeRound) -> Option<u64> {
    let me = &round.me;
    let members = round.responding_members().filter(|it| it.is_compatible_with(me));
    let runs = |id| members.clone().any(|it| it.node == id && it.is_running());
    let is_warm =
        is_majority(&me.membership, runs) || members.clone().any(PeerInfo::is_current_leader);
    let voters: BTreeSet<_> = me.membership.voter_ids().collect();
    let is_cold = !is_warm && !me.is_only_voter();
    let logs = members.clone().chain([me]).filter(|it| is_cold && voters.contains(&it.node));
    let logs: BTreeSet<_> = logs.map(|it| (it.last_index, it.node)).collect();
    logs.into_iter().take(majority(voters.len())).map(|(index, _)| index).next_back()
}

/// Whether this log, up to `last`, reaches beyond a cold start that only one of the two logs comes from.
pub(super) fn may_have_forked(peer: &PeerInfo, me: &PeerInfo, last: u64) -> bool {
    let oldest_kept = [peer, me].map(|it| it.cold_starts.iter().nth_back(LIST_MAX - 1));
    let mut unshared = peer.cold_starts.symmetric_difference(&me.cold_starts);
    [peer, me].iter().all(|it| !it.cold_starts.is_empty())
        && unshared.any(|start| start.0 < last && oldest_kept.iter().all(|it| *it <= Some(start)))
}

/// A member whose log may lack this one's entries up to `last`, and is too compacted to show it.
pub(crate) fn hidden_fork(round: &ProbeRound, last: u64) -> Option<&PeerInfo> {
    let me = &round.me;
    sources(round, me.cluster).find(|it| it.purged_index >= last && may_have_forked(it, me, last))
}

/// The running members of `cluster` whose entries or snapshot this replica would accept.
pub(super) fn sources(round: &ProbeRound, cluster: [u8; 16]) -> impl Iterator<Item = &PeerInfo> {
    round.in_cluster(cluster).filter(|it| it.is_running() && it.is_compatible_with(&round.me))
}

impl PeerInfo {
    pub(super) fn conflicts_with(&self, me: &PeerInfo) -> bool {
        compare(self, me) == PeerLog::Diverged
    }

    /// A peer that is fenced or has a conflicting log may be an old copy, which cannot confirm anything.
    pub(super) fn is_compatible_with(&self, me: &PeerInfo) -> bool {
        !self.is_fenced && !self.conflicts_with(me)
    }
}

//! What a replica reports about itself in an `Identify` call.

use std::collections::BTreeSet;
use std::time::Duration;

use bytes::Bytes;

use crate::pb::v1;
use crate::peers::{CURRENT_LEADER_WITHIN, CallError, LEADER_WITHIN, check_version};
use crate::raft::log::sample::Sample;
use crate::raft::state::history::History;
use crate::raft::{Member, Membership, convert, entry_id, is_majority, stable_hash};
use crate::storage::{EntryId, Lineage, NO_CLUSTER, ReplicaRef, entries_conflict};

/// How this replica came into contact with a peer, from the weakest to the strongest evidence.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Contact {
    /// The peer probed this replica. A probe lacks what the peer knows about this replica.
    #[default]
    Called,
    /// The peer responded at the address of a member.
    Responded,
    /// The peer responded at an address from `--cluster.join`.
    Listed,
}

/// Why a peer belongs to another cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Mismatch {
    /// Both have a `--cluster.label`, and the labels differ.
    Label,
    ClusterId,
    /// The cluster ids match, but one cluster runs on copies of the other's disks.
    Cloned,
}

/// A replica's decoded self-description. In the field docs, "it" is the described replica.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[expect(clippy::struct_excessive_bools, reason = "independent fields of the response")]
pub(crate) struct PeerInfo {
    pub(crate) contact: Contact,
    /// The address at which it responded, or else the one that it advertises.
    pub(crate) reached_at: String,
    pub(crate) node: u64,
    /// Random id of its process.
    pub(crate) process: u64,
    pub(crate) member: Member,
    pub(crate) label: String,
    /// Its `--cluster.bootstrap-expect`.
    pub(crate) expect: usize,

    pub(crate) cluster: [u8; 16],
    /// Its cluster's origin, such as the clusters that it was recovered or restored from.
    pub(crate) lineage: Lineage,
    /// Its last committed memberships.
    pub(crate) history: History,
    /// Hashes of its latest new addresses. Its own log may lack these address changes.
    pub(crate) moves: Vec<u64>,
    /// Its last log index when its address changed, if no client has written to its cluster since.
    pub(crate) unserved_since: Option<u64>,
    /// See `NodeMetadata::cold_starts`.
    pub(crate) cold_starts: BTreeSet<(u64, u64)>,
    /// Empty if it has no membership yet.
    pub(crate) membership: Membership,
    /// Whether it holds part of its cluster's log.
    pub(crate) initialized: bool,
    /// Whether it has stored a cluster id, so that a cluster may know its node id.
    pub(crate) has_cluster_id: bool,
    /// Whether it belongs to a cluster and is still reading its disk.
    pub(crate) is_loading: bool,
    /// Whether it is fenced or its disk is corrupt, so that peers must not rely on its data.
    pub(crate) is_fenced: bool,
    /// Whether its cluster may still yield to another one.
    pub(crate) is_provisional: bool,

    /// The node id of the leader that it knows.
    pub(crate) leader: Option<u64>,
    pub(crate) term: u64,
    /// Time since a quorum last acknowledged a leader, as far as it knows.
    pub(crate) quorum_age: Duration,
    /// In an idle cluster, `quorum_age` reaches this.
    pub(crate) election_timeout: Duration,
    pub(crate) last_index: u64,
    pub(crate) purged_index: u64,
    /// The id of its last entry, which orders logs as an election does; `None` without a log.
    pub(crate) last_entry: Option<EntryId>,
    /// A sample of the newest entry with changes that it knows to be committed.
    pub(crate) committed: Option<Sample>,
    /// See `NodeMetadata::unconfirmed`. Known only for this replica.
    pub(crate) unconfirmed: Option<u64>,
    /// The incarnation of its running Raft; 0 if Raft is not running.
    pub(crate) incarnation: u64,
    /// The incarnation with which Raft last started on its disk.
    pub(crate) last_incarnation: u64,
    /// The members whose state equals its own at the same log index.
    pub(crate) agrees_with: BTreeSet<u64>,
    /// The members whose state differs from its own at the same log index.
    pub(crate) differs_from: BTreeSet<u64>,
    /// The node ids of the uninitialized replicas that it can reach, and its own.
    pub(crate) sees: BTreeSet<u64>,

    /// Whether its `--cluster.join` resolves to this replica.
    pub(crate) lists_me: bool,
    /// The highest index that it knows to be durable on this replica.
    pub(crate) known_index: u64,
    /// The highest incarnation of this replica's node that it has seen.
    pub(crate) known_incarnation: u64,
    /// Whether either side has found that a sample of the other's committed entries is not in its own log.
    pub(crate) contradicts: bool,
}

impl PeerInfo {
    /// Decodes a probe response. `me` is the replica that received it.
    pub(crate) fn from_pb(pb: &v1::IdentifyResponse, me: &Self) -> Result<Self, CallError> {
        check_version(pb)?;
        let cluster = match pb.cluster_id.as_ref() {
            [] => NO_CLUSTER,
            id => id.try_into().map_err(|_| CallError::Failed("malformed cluster id".into()))?,
        };
        let membership = convert::membership_from_pb(pb.members.clone().unwrap_or_default())
            .map_err(|err| CallError::Failed(err.to_string()))?;
        let claim = pb.claim.clone().unwrap_or_default();
        let mut lineage = lineage_from_pb(&claim);
        lineage.settled |= membership.nodes().any(|(_, member)| !member.address.is_empty());
        let is_fenced = !pb.distrusted.is_empty();
        // A replica that waits for disk space has not read its disk either.
        let is_unread = !pb.initialized && pb.incarnation == 0 && !is_fenced;
        let name = pb.name.clone();
        let address = pb.address.clone();
        Ok(PeerInfo {
            contact: Contact::Called,
            reached_at: pb.address.clone(),
            node: pb.node_id,
            process: pb.process,
            member: Member { name, address, ..Member::default() },
            label: pb.label.clone(),
            expect: pb.bootstrap_expect as usize,
            cluster,
            history: History::default().merge(&pb.history),
            moves: pb.moves.clone(),
            unserved_since: pb.unserved_since,
            cold_starts: pb.cold_starts.as_chunks().0.iter().map(|&[at, id]| (at, id)).collect(),
            membership,
            initialized: pb.initialized,
            has_cluster_id: pb.adopted,
            is_loading: cluster != NO_CLUSTER && (pb.loading || is_unread),
            is_fenced,
            is_provisional: pb.provisional,
            lineage,
            leader: Some(pb.leader_id).filter(|id| *id != 0),
            term: pb.term,
            quorum_age: Duration::from_millis(pb.quorum_age_ms.into()),
            election_timeout: Duration::from_millis(pb.election_timeout_ms.into()),
            last_index: pb.last_log_index,
            purged_index: pb.purged_index,
            last_entry: pb
                .last_log_term
                .zip(pb.last_log_leader)
                .map(|(term, leader)| [term, leader, pb.last_log_index]),
            committed: sample_from_pb(pb.committed.as_ref(), pb.committed_crc),
            unconfirmed: None,
            incarnation: pb.incarnation,
            last_incarnation: pb.lives,
            agrees_with: pb.agrees_with.iter().copied().collect(),
            differs_from: pb.differs_from.iter().copied().collect(),
            sees: pb.sees.iter().copied().collect(),
            lists_me: pb.listed.contains(&me.process),
            known_index: pb.known_index,
            known_incarnation: pb.incarnation_met,
            contradicts: pb.contradicts,
        })
    }

    /// Why this peer and `me` are in different clusters, if they are.
    pub(crate) fn mismatch(&self, me: &PeerInfo) -> Option<Mismatch> {
        if labels_differ(&self.label, &me.label) {
            Some(Mismatch::Label)
        } else if self.cluster == NO_CLUSTER || me.cluster == NO_CLUSTER {
            None
        } else if self.cluster != me.cluster {
            Some(Mismatch::ClusterId)
        } else {
            // A diverged log at unchanged addresses is an outdated disk, which `rules` repairs.
            let has_diverged = self.has_diverged_from(me) && self.has_other_addresses(me);
            // A replica at a new address may be an old copy of a member's disk, unless the logs conflict.
            let has_left = |clone: &PeerInfo, source: &PeerInfo| {
                clone.moved_from(source).is_some() && (!source.has_moved() || self.contradicts)
            };
            (has_diverged || has_left(self, me) || has_left(me, self)).then_some(Mismatch::Cloned)
        }
    }

    /// If this replica's cluster has moved away from `source`, the log index where that began. Moved
    /// means: most voters have other addresses here, `source` too, and it never announced that one.
    pub(crate) fn moved_from(&self, source: &PeerInfo) -> Option<u64> {
        let has_moved = |id| self.address_of(id) != source.address_of(id);
        let is_replaced = self.address_of(source.node).is_some_and(|at| {
            at != source.member.address && !source.moves.contains(&stable_hash([at]))
        });
        let index = self.history.continues(&source.history)?;
        (is_majority(&source.membership, has_moved) && is_replaced).then_some(index)
    }

    /// Whether the two have one cluster id, and have committed different memberships at one index.
    pub(crate) fn has_diverged_from(&self, other: &PeerInfo) -> bool {
        self.cluster == other.cluster && self.history.diverges_from(&other.history)
    }

    /// Whether this replica has committed a change of the newest membership that `other` has.
    pub(crate) fn has_replaced_members_of(&self, other: &PeerInfo) -> bool {
        self.history.continues(&other.history).is_some()
    }

    /// The voters whose majority decides a conflict between the two. A membership that has been
    /// replaced has no say: its quorum may consist of removed members and old copies of disks.
    pub(crate) fn deciding_voters(&self, other: &PeerInfo) -> BTreeSet<u64> {
        let sides = [(self, other), (other, self)].into_iter();
        let current = sides.filter(|(side, rival)| !rival.has_replaced_members_of(side));
        current.flat_map(|(side, _)| side.membership.voter_ids()).collect()
    }

    /// Whether the advertised address differs from the one in the replica's own membership.
    fn has_moved(&self) -> bool {
        self.address_of(self.node) != Some(&self.member.address)
    }

    fn address_of(&self, node: u64) -> Option<&str> {
        self.membership.get_node(&node).map(|member| member.address.as_str())
    }

    /// Whether `self` and `other` disagree about the address of any node.
    fn has_other_addresses(&self, other: &PeerInfo) -> bool {
        self.addresses().any(|(node, address)| {
            other.addresses().any(|theirs| theirs.0 == node && theirs.1 != address)
        })
    }

    fn addresses(&self) -> impl Iterator<Item = (u64, &str)> {
        let members = self.membership.nodes().chain([(&self.node, &self.member)]);
        members.map(|(node, it)| (*node, it.address.as_str())).filter(|it| !it.1.is_empty())
    }

    /// Whether this fenced disk ends with an entry that conflicts with what the trusted `other` has
    /// committed. Old copies that have elected a leader have such logs, which only look newer.
    pub(crate) fn is_overruled_by(&self, other: &PeerInfo) -> bool {
        let entries = self.last_entry.zip(other.committed.map(|it| entry_id(it.id)));
        self.is_fenced
            && !other.is_fenced
            && self.cluster == other.cluster
            && entries.is_some_and(|(last, committed)| entries_conflict(last, committed))
    }

    pub(crate) fn is_leader(&self) -> bool {
        self.leader == Some(self.node)
    }

    /// Whether the replica knows a leader that a quorum has acknowledged within `time`.
    pub(crate) fn has_leader_within(&self, time: Duration) -> bool {
        self.leader.is_some() && self.quorum_age < time
    }

    /// Whether a quorum has acknowledged its leader so recently that an election may still be under way.
    pub(crate) fn has_live_leader(&self) -> bool {
        self.has_leader_within(LEADER_WITHIN.max(4 * self.election_timeout))
    }

    /// Whether its leader has missed no heartbeats.
    pub(crate) fn has_current_leader(&self) -> bool {
        self.has_leader_within(CURRENT_LEADER_WITHIN.max(self.election_timeout))
    }

    pub(crate) fn is_current_leader(&self) -> bool {
        self.is_leader() && self.has_current_leader()
    }

    /// Whether the replica runs Raft.
    pub(crate) fn is_running(&self) -> bool {
        self.incarnation > 0
    }

    pub(crate) fn is_only_voter(&self) -> bool {
        self.membership.voter_ids().eq([self.node])
    }

    /// Like [`PeerInfo::to_ref`], for a clone or its source. They share the cluster id, so a hash of the
    /// members' addresses is mixed into it, and `ctl unfence` lifts only the fence that this one causes.
    pub(crate) fn to_clone_ref(&self) -> ReplicaRef {
        let hash = stable_hash(self.membership.nodes().map(|(_, member)| &member.address));
        let cluster = (u128::from_be_bytes(self.cluster) ^ u128::from(hash)).to_be_bytes();
        ReplicaRef { cluster, ..self.to_ref() }
    }

    /// The identity of this replica, as used in fences and messages.
    pub(crate) fn to_ref(&self) -> ReplicaRef {
        let Member { name, address, .. } = self.member.clone();
        ReplicaRef { cluster: self.cluster, name, address, label: self.label.clone() }
    }
}

/// Compares `--cluster.label` values. An unset one matches all, so a rolling restart can add one.
pub(crate) fn labels_differ(one: &str, other: &str) -> bool {
    !one.is_empty() && !other.is_empty() && one != other
}

pub(crate) fn sample_from_pb(id: Option<&v1::LogId>, crc: u32) -> Option<Sample> {
    id.map(|id| Sample { id: convert::log_id_from_pb(id), crc })
}

/// Encodes a cluster's origin.
pub(crate) fn lineage_to_pb(lineage: &Lineage) -> v1::Claim {
    let bytes = |ids: &[[u8; 16]]| ids.iter().map(|id| Bytes::copy_from_slice(id)).collect();
    let sources = bytes(&lineage.sources);
    let none = Vec::new();
    let (replaces, copy_of) =
        if lineage.replaces_sources { (sources, none) } else { (none, sources) };
    v1::Claim {
        replaces,
        copy_of,
        groups: lineage.groups,
        name: lineage.name.clone(),
        settled: lineage.settled,
        served: Some(!lineage.unserved),
        overridden: bytes(&lineage.overridden),
        recovered_at: lineage.recovered_at.concat(),
        compared: lineage.is_compared,
    }
}

fn lineage_from_pb(pb: &v1::Claim) -> Lineage {
    Lineage {
        sources: [cluster_ids(&pb.replaces), cluster_ids(&pb.copy_of)].concat(),
        replaces_sources: !pb.replaces.is_empty(),
        unserved: pb.served == Some(false),
        overridden: cluster_ids(&pb.overridden),
        groups: pb.groups,
        name: pb.name.clone(),
        settled: pb.settled,
        recovered_at: pb.recovered_at.as_chunks().0.to_vec(),
        is_compared: pb.compared,
    }
}

fn cluster_ids(all: &[Bytes]) -> Vec<[u8; 16]> {
    all.iter().filter_map(|id| id.as_ref().try_into().ok()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lineage_survives_its_encoding() {
        for replaces_sources in [false, true] {
            let lineage =
                Lineage { sources: vec![[1; 16]], replaces_sources, ..Lineage::default() };
            let pb = lineage_to_pb(&lineage);
            assert_eq!(pb.replaces.is_empty(), !replaces_sources);
            assert_eq!(lineage_from_pb(&pb), lineage);
        }
    }
}

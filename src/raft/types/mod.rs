//! The types that openraft is instantiated with, and their encodings on disk and on the wire.
//!
//! Data written or sent by any version keeps its meaning. openraft's own encoding is not stable, so
//! it never leaves the process.

pub(crate) mod convert;
pub(crate) mod traces;

use std::fmt;
use std::time::Duration;

use bytes::Bytes;

use crate::group::Outcome;
use crate::quorum::majority;
use crate::quorum::slots::Voter;
use crate::telemetry::trace::Context;

openraft::declare_raft_types!(
    /// Binds openraft to the commands, replies and members of quorumgate.
    pub(crate) TypeConfig:
        D = Command,
        R = Reply,
        Node = Member,
        AsyncRuntime = Runtime,
);

/// The async runtime of openraft; simulated in tests.
#[cfg(not(test))]
type Runtime = openraft::TokioRuntime;
#[cfg(test)]
type Runtime = crate::simulator::Runtime;

pub(crate) type LogId = openraft::alias::LogIdOf<TypeConfig>;
pub(crate) type LeaderId = openraft::alias::LeaderIdOf<TypeConfig>;
pub(crate) type Vote = openraft::alias::VoteOf<TypeConfig>;
pub(crate) type Entry = openraft::alias::EntryOf<TypeConfig>;
pub(crate) type Membership = openraft::Membership<u64, Member>;
pub(crate) type StoredMembership = openraft::alias::StoredMembershipOf<TypeConfig>;
pub(crate) type SnapshotMeta = openraft::alias::SnapshotMetaOf<TypeConfig>;
pub(crate) type MembershipChange = openraft::ChangeMembers<u64, Member>;
pub(crate) type Payload = openraft::alias::EntryPayloadOf<TypeConfig>;
pub(crate) type AppendRequest = openraft::raft::AppendEntriesRequest<TypeConfig>;
pub(crate) type AppendResult = openraft::raft::AppendResult<TypeConfig>;
pub(super) type Metrics = openraft::RaftMetrics<TypeConfig>;

/// The payload of a log entry: an encoded batch of mutations, and its trace context.
///
/// It stays encoded from the proposal to the state machine, so that the log, the wire and every
/// replica work on the same bytes. The trace context is not stored on disk.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct Command(pub(crate) Bytes, pub(crate) Context);

impl From<Bytes> for Command {
    fn from(batch: Bytes) -> Command {
        Command(batch, Context::default())
    }
}

impl fmt::Debug for Command {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Command({} bytes)", self.0.len())
    }
}

impl fmt::Display for Command {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self, f)
    }
}

/// The result of applying a log entry.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct Reply {
    /// One for each mutation of its batch.
    pub(crate) outcomes: Vec<Outcome>,
    /// The positions of the mutations that had been applied before, in ascending order.
    pub(crate) repeats: Vec<usize>,
    /// The remarks on applied mutations, by ascending position.
    pub(crate) remarks: Vec<(usize, Vec<crate::group::Remark>)>,
}

/// A member of the cluster: its name and peer address.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct Member {
    pub(crate) name: String,
    pub(crate) address: String,
    /// The cluster's target voter count, the same for all members of a membership; 0: not set, as when a
    /// replica describes itself.
    pub(crate) voters_wanted: usize,
    /// The names last given to `ctl member keep`, which removes all other members. The list is the
    /// same for all members of a membership.
    pub(crate) kept_names: Vec<String>,
}

impl Member {
    /// Whether both have the same name and address.
    pub(crate) fn has_same_name_and_address(&self, other: &Member) -> bool {
        (&self.name, &self.address) == (&other.name, &other.address)
    }
}

impl fmt::Display for Member {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}@{}", self.name, self.address)
    }
}

/// Displays a node id as 16 hex digits, the form that `ctl` accepts.
pub(crate) struct NodeId(pub(crate) u64);

impl fmt::Display for NodeId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.0)
    }
}

/// Whether more than half of the voters satisfy `counts`. A joint configuration counts as one set.
pub(crate) fn is_majority(membership: &Membership, counts: impl Fn(u64) -> bool) -> bool {
    membership.voter_ids().filter(|id| counts(*id)).count()
        >= majority(membership.voter_ids().count())
}

/// The voters of a membership. `down_for` returns how long a node has been unresponsive.
pub(crate) fn voters_of(
    members: &Membership,
    down_for: impl Fn(u64) -> Option<Duration>,
) -> Vec<Voter<'_>> {
    let voter = |id| Some(Voter { id, name: &members.get_node(&id)?.name, down_for: down_for(id) });
    members.voter_ids().filter_map(voter).collect()
}

pub(crate) fn entry_id(id: LogId) -> crate::storage::EntryId {
    [id.leader_id.term, id.leader_id.node_id, id.index]
}

pub(crate) fn log_id(term: u64, node_id: u64, index: u64) -> LogId {
    LogId::new(LeaderId { term, node_id }, index)
}

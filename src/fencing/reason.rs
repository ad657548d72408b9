//! Why a replica waits, is fenced, or cannot serve. `messages.rs` has the operator messages.

use super::round::SilentAddress;
use crate::storage::{Fence, NodeMetadata, ReplicaRef};

/// Why a replica is not running Raft. A `String` is the name of a peer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Reason {
    /// A persisted fence, which survives a restart.
    Stored(Fence),
    /// Another process on a copy of this disk takes precedence.
    Duplicate(ReplicaRef),
    /// The named member has seen a newer process on a copy of this disk.
    Superseded(String),
    /// A restored copy of this cluster has accepted pushes, and lists this replica.
    ServedCopy(ReplicaRef),
    /// A moved or cloned instance of this cluster has accepted pushes, and lists this replica.
    ServedClone(ReplicaRef),
    /// The named peer has recovered this cluster from a disk that has all of this one's pushes.
    Recovered(String),
    /// Another cluster takes precedence if it elects a leader.
    Contender(ReplicaRef),
    /// A replica of another cluster has not probed this one yet.
    Undecided(ReplicaRef),
    /// A listed peer is still reading its disk.
    PeerLoading(String),
    /// Listed peers do not respond, or fewer are listed than expected.
    SilentPeers(Vec<SilentAddress>),
    /// A replica that would run alone waits for calls from an existing cluster.
    AwaitingCalls,
    /// This peer runs a version that cannot read the log formats that this one writes.
    OlderPeer(String),

    /// The disk has no space for the writes of a start.
    DiskFull,
    /// The disk cannot be used, and the replica cannot rejoin yet.
    Untrusted(Distrust, RejoinBlocker),
    /// The named peer follows a leader whose log conflicts with this replica's.
    Contradicted(String),
    /// The named peer reports that this replica was removed.
    Removed(String),
    /// The newest membership lacks the replica, but has no leader yet.
    MembersChanged,
    /// Too few voters have confirmed the disk.
    Unconfirmed(Unconfirmed),
    /// No member of the cluster being joined responds.
    ClusterGone,

    /// More than one cluster could be joined.
    SeveralClusters,
    /// The named peer's cluster could be joined, but has no leader.
    Leaderless(String),
    /// The peer's cluster is not the one that this replica is configured for.
    NotNamed(ReplicaRef),
    /// More or fewer empty replicas respond than are expected to form a cluster.
    ReplicaCount(usize, String),
    /// Empty replicas do not form a cluster yet for another reason.
    Bootstrap(String),
}

/// Why a disk must not be used again.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Distrust {
    /// The disk cannot be read.
    #[error("{0}")]
    Corrupt(String),
    #[error(
        "the log ends at entry {last_index}, but {peer} knows that entry {known_index} was \
         durable here: this disk is an old copy"
    )]
    Outdated { last_index: u64, known_index: u64, peer: String },
    #[error("{0} has seen a later process on a copy of this disk")]
    Superseded(String),
    #[error(
        "{0} and a quorum have entries that conflict with those committed here: a replica on \
         an old copy of a disk was the leader at some point"
    )]
    Contradicted(String),
    #[error("{0} and a quorum have a different state from this replica's at the same log index")]
    Outvoted(String),
    /// The persisted text of an earlier finding.
    #[error("{0}")]
    Stored(String),
}

impl Distrust {
    /// Records the finding, which must outlast the peer that had the evidence. A corrupt disk is its own
    /// evidence, and an operator may repair it.
    pub(crate) fn store(&self, metadata: &mut NodeMetadata) {
        if !matches!(self, Distrust::Corrupt(_) | Distrust::Stored(_)) {
            metadata.distrust_reason = self.to_string();
            metadata.is_old_copy =
                matches!(self, Distrust::Outdated { .. } | Distrust::Superseded(_));
        }
    }
}

/// Why a replica with an untrusted disk does not rejoin.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum RejoinBlocker {
    /// `--cluster.join` is not set.
    NoPeers,
    NoLeader(Option<RecoveryCandidate>),
    /// The peers with a leader may be a clone: no configuration links this replica to them.
    NotLinked,
    /// Too many set-aside directories exist that only an operator may delete.
    SetAsideLimit,
}

/// The disk to recover from, when too few disks are usable to elect a leader.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct RecoveryCandidate {
    pub(crate) replica: String,
    pub(crate) last_index: u64,
    /// The voters whose logs could not be compared, because they are down or corrupt.
    pub(crate) unknown: Vec<String>,
}

/// How many voters have confirmed a disk, how many must, and why the others have not.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Unconfirmed {
    pub(crate) confirmed: usize,
    pub(crate) needed: usize,
    pub(crate) silent: Vec<SilentAddress>,
    /// Peers that responded, but belong to another cluster or to none.
    pub(crate) foreign: Vec<ReplicaRef>,
    pub(crate) recovery: Option<RecoveryCandidate>,
}

/// Why a replica moves its data to a set-aside directory and takes a new node id. `is_redundant`: whether
/// nothing shows that the cluster lacks a push on the disk; the supervisor still compares the last batch.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Reset {
    #[error("its disk cannot be trusted: {why}")]
    Untrusted { why: Distrust, is_redundant: bool },
    #[error("it was removed from its cluster, as {0} reports")]
    Removed(String),
    /// `covered_by` is the address of the recovered replica, if its log should include this one.
    #[error("{by} has recovered its cluster")]
    Recovered { by: String, covered_by: Option<String> },
    #[error("its node id may already be in use, and it holds no log")]
    KnownNodeId,
    #[error("its own cluster is empty, and it is configured for an existing one")]
    Unused,
}

/// What keeps a running replica from serving.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Problem {
    /// The named peer reports that this replica was removed.
    Removed(String),
    /// The leader has a different address for this replica.
    WrongAddress,
    /// No leader can be elected.
    Unrecoverable(RecoveryCandidate),
}

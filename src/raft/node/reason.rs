//! Why a replica waits, is fenced, or cannot serve. `messages.rs` turns these into sentences.

use crate::raft::peers::round::Silent;
use crate::raft::types::Member;
use crate::storage::{Fence, Party};

/// Why a replica does not run Raft.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(in crate::raft) enum Reason {
    /// A fence that is stored, and so outlasts a restart.
    Stored(Fence),
    /// Another process on a copy of this disk takes precedence.
    Duplicate(Party),
    /// This member has seen a newer process on a copy of this disk.
    Superseded(String),
    /// A copy of this cluster has served, and lists this replica.
    ServedCopy(Party),
    /// The same for a cluster that has moved to other addresses, or was cloned there.
    ServedClone(Party),
    /// Another cluster takes precedence if it elects a leader.
    Contender(Party),
    /// A replica of another cluster has not probed this one yet.
    Undecided(Party),
    /// A listed peer is still reading its disk.
    PeerLoading(String),
    /// Listed peers do not answer, or fewer are listed than expected.
    Unanswered(Vec<Silent>),
    /// A replica that would run alone waits for calls from an existing cluster.
    AwaitingCalls,
    /// Such a call has come from an older version, which does not say which member it expects.
    AnonymousCaller,

    /// The disk cannot be used, and the replica cannot rejoin yet.
    Untrusted(Distrust, Obstacle),
    /// This peer follows a leader whose log conflicts with this one.
    Contradicted(String),
    /// This peer reports that the replica was removed.
    Removed(String),
    /// The newest membership lacks the replica, but has no leader yet.
    MembersChanged,
    /// Too few voters have confirmed the disk.
    Unconfirmed(Unconfirmed),
    /// No member of the cluster that was to be joined answers.
    ClusterGone,

    /// More than one cluster could be joined.
    SeveralClusters,
    /// The cluster of this peer could be joined, but has no leader.
    Leaderless(String),
    /// This peer's cluster is not the one that the replica was configured for.
    NotNamed(Party),
    Bootstrap(Bootstrap),
}

/// Why a disk must not be used again.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(in crate::raft) enum Distrust {
    /// It cannot be read, with this error.
    Corrupt(String),
    /// Its log ends before an entry that a peer knows to have been durable here.
    Outdated { last_index: u64, known_index: u64, peer: String },
    /// This peer has seen a later process on a copy of it.
    Superseded(String),
    /// This peer and a quorum have other committed entries.
    Contradicted(String),
    /// This peer and a quorum have another state at the same index.
    Outvoted(String),
    /// One of the above, as an earlier process stored it.
    Stored(String),
}

/// Why a replica with an untrusted disk does not rejoin.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(in crate::raft) enum Obstacle {
    /// It has no `--cluster.join`.
    NoPeers,
    NoLeader(Option<Recovery>),
    /// The peers with a leader may be a clone: nothing in the configuration links them to it.
    NotLinked,
    /// Too many set-aside directories exist that only an operator may delete.
    SetAsideLimit,
}

/// The disk to recover from, when too few disks are usable to elect a leader.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(in crate::raft) struct Recovery {
    pub(in crate::raft) replica: String,
    pub(in crate::raft) last_index: u64,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(in crate::raft) struct Unconfirmed {
    pub(in crate::raft) confirmed: usize,
    pub(in crate::raft) needed: usize,
    pub(in crate::raft) silent: Vec<Silent>,
    /// Peers that answered, but are not of this cluster.
    pub(in crate::raft) strangers: Vec<Party>,
    pub(in crate::raft) recovery: Option<Recovery>,
}

/// Why empty replicas do not form a cluster yet.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(in crate::raft) enum Bootstrap {
    /// `--cluster.bootstrap-expect` is 0. `here` has the names of the replicas, this one included.
    NotExpected {
        here: Vec<String>,
        silent: Vec<Silent>,
    },
    /// More or fewer replicas answer than expected.
    Count {
        here: Vec<String>,
        silent: Vec<Silent>,
    },
    SameName(Vec<Member>),
    /// This peer expects another number.
    OtherExpect(String, usize),
    Silent(Vec<Silent>),
    /// This peer does not see all the others yet.
    Blind(String),
    /// This peer had begun to join a cluster, and must take a new node id first.
    Adopted(String),
    /// This peer forms the cluster.
    Founder(String),
}

/// Why a replica sets its data aside and takes a new node id.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(in crate::raft) enum Reset {
    /// `is_redundant`: whether the cluster is known to have every acknowledged push on the disk.
    Untrusted { why: Distrust, is_redundant: bool },
    /// This peer reports that the replica was removed.
    Removed(String),
    /// Peers know its node id, and it holds no log.
    KnownNodeId,
    /// It formed a cluster that never served, beside the one that it was configured for.
    Unused,
}

/// What keeps a running replica from serving.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(in crate::raft) enum Problem {
    /// This peer reports that the replica was removed.
    Removed(String),
    /// The leader has another address for it.
    WrongAddress,
    /// No leader can be elected.
    Unrecoverable(Recovery),
}

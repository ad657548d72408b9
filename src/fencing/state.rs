//! The state of this replica from its start to its stop. `replica::start` moves it from phase to phase.

use std::path::PathBuf;
use std::sync::Arc;

use tokio::time::Instant;

use super::reason::{Problem, Reason};
use crate::quorum::Fault;
use crate::raft::stable_hash;
use crate::raft::state::history::History;
use crate::recovery::PersistedMemberState;
use crate::storage::{Identity, Lineage, NodeMetadata, PeerDurableIndexes};

/// How many address changes a replica remembers.
const MOVES_MAX: usize = 16;

/// The `--cluster.*` flags.
#[derive(Debug, Clone, Default)]
pub(crate) struct ClusterOptions {
    pub(crate) host: Option<Arc<dyn Host>>,
    /// Where the other replicas reach this one.
    pub(crate) address: String,
    /// The machine on which this replica runs; empty if that is unknown.
    pub(crate) node_name: String,
    /// The `host:port` of peers. A host with several IP addresses stands for all of them.
    pub(crate) join: Vec<String>,
    /// How many replicas form a new cluster; 0: never form one.
    pub(crate) expect: usize,
    /// Whether to become a member again after a removal.
    pub(crate) rejoin: bool,
    /// `--cluster.label`: a replica with a different, non-empty one belongs to another cluster.
    pub(crate) label: String,
}

/// What the rest of the process knows about a replica with a peer port.
pub(crate) trait Host: std::fmt::Debug + Send + Sync {
    /// The `--cluster.tls.mode` in effect, or `off`.
    fn tls_mode(&self) -> &'static str;
    /// Whether the next start will fail, because only the web port requires credentials.
    fn is_peer_port_open(&self) -> bool;
    /// Whether the mode `auto` accepts plaintext now.
    fn falls_back(&self) -> bool;
    fn kubernetes_error(&self) -> Option<String>;
}

impl ClusterOptions {
    pub(crate) fn tls_mode(&self) -> &'static str {
        self.host.as_ref().map_or("", |it| it.tls_mode())
    }

    /// Whether a removed replica joins again: it needs both `rejoin` and peers in `join`.
    pub(crate) fn rejoins(&self) -> bool {
        self.rejoin && !self.join.is_empty()
    }

    /// A hash of `--cluster.join`. Never 0, which means unknown.
    pub(crate) fn join_hash(&self) -> u64 {
        stable_hash(&self.join).max(1)
    }
}

/// What the data directory holds.
#[derive(Debug, Clone)]
pub(crate) enum Disk {
    /// Not read yet, except for the indexes known to be durable on peers.
    Unread(PeerDurableIndexes),
    /// Holds no entries of any cluster's log.
    Empty,
    Intact(Arc<PersistedMemberState>),
    /// Holds a member's data, which cannot be read. Contains the error, and the indexes as in `Unread`.
    Corrupt(String, PeerDurableIndexes),
    /// Raft is running on the directory.
    InUse,
}

/// The start-up phase of a replica.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Phase {
    /// Reading the disk, and probing the peers for the first time.
    Loading,
    /// Waiting for peers, which may rely on this disk.
    Discovering(Reason),
    /// Raft must not run, and peers must not rely on this disk. `confirmed`: when the reason last held.
    Fenced { reason: Reason, confirmed: Instant },
    /// Starting Raft.
    Joining,
    /// Raft is running.
    Running(Watchdog),
}

/// What a running replica remembers from one probe to the next.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Watchdog {
    /// Whether the last probe found a reason to stop, which the next one must confirm.
    pub(crate) is_suspect: bool,
    /// Whether the last probe could not compare this log with a leader's, so that no snapshot may replace it.
    pub(crate) is_uncompared: bool,
    /// Whether the replica has certainly been a member.
    pub(crate) was_member: bool,
    /// When an initialized peer of this cluster was last seen.
    pub(crate) last_contact: Instant,
    /// What keeps the replica from serving, and since when.
    pub(crate) problem: Option<(Problem, Instant)>,
}

/// Everything that `rules` knows about this replica.
#[derive(Debug, Clone)]
pub(crate) struct NodeState {
    pub(crate) options: ClusterOptions,
    pub(crate) path: PathBuf,
    /// A random id of this process.
    pub(crate) process: u64,
    pub(crate) identity: Identity,
    pub(crate) metadata: NodeMetadata,
    pub(crate) disk: Disk,
    /// The number of set-aside directories that only an operator may delete.
    pub(crate) irreplaceable: usize,
    pub(crate) phase: Phase,
    /// When the disk was read, or Raft was started.
    pub(crate) since: Instant,
}

impl NodeState {
    /// What was read from an intact data directory; `None` in every other state of `Disk`.
    pub(crate) fn persisted(&self) -> Option<&PersistedMemberState> {
        match &self.disk {
            Disk::Intact(persisted) => Some(persisted),
            _ => None,
        }
    }

    /// The replica's fault while Raft is not running.
    pub(crate) fn fault(&self) -> Fault {
        if self.phase == Phase::Discovering(Reason::DiskFull) {
            Fault::Space
        } else {
            Fault::Stopped
        }
    }

    pub(crate) fn watchdog(&self) -> Option<&Watchdog> {
        match &self.phase {
            Phase::Running(watchdog) => Some(watchdog),
            _ => None,
        }
    }

    pub(crate) fn problem(&self) -> Option<&Problem> {
        self.watchdog()?.problem.as_ref().map(|(problem, _)| problem)
    }

    /// The number of this start of Raft (see `peers::incarnations`); 0 unless it starts or runs.
    pub(crate) fn incarnation(&self) -> u64 {
        let runs = matches!(self.phase, Phase::Joining | Phase::Running(_));
        if runs { self.metadata.incarnation } else { 0 }
    }

    /// Whether the replica starts at an address other than the one in its log: moved, or cloned.
    pub(crate) fn has_moved(&self) -> bool {
        let known = self.persisted().and_then(|it| it.membership.get_node(&self.identity.node));
        known.is_some_and(|known| known.address != self.options.address)
    }

    /// Hashes of the replica's latest new addresses, newest first, including this start's.
    pub(crate) fn moves(&self) -> Vec<u64> {
        let here = self.has_moved().then(|| stable_hash([&self.options.address]));
        let before = self.metadata.moves.iter().copied().filter(|hash| Some(*hash) != here);
        here.into_iter().chain(before).take(MOVES_MAX).collect()
    }

    /// The last log index at this or an earlier address change, if no client has written since.
    /// `rules::duplicates` uses it to recognize a cloned disk that has no pushes of its own.
    pub(crate) fn unserved_since(&self) -> Option<u64> {
        let moving = self.persisted().filter(|_| self.has_moved());
        self.metadata.unserved_since.or_else(|| moving.map(|persisted| persisted.last_index))
    }

    /// Whether the replica starts as the only voter, and `--cluster.join` changed since the last start.
    pub(crate) fn has_new_join_list(&self) -> bool {
        self.persisted().is_some_and(|persisted| persisted.is_only_voter(self.identity.node))
            && ![0, self.options.join_hash()].contains(&self.metadata.join_hash)
    }

    /// The cluster's origin, which decides which of two clusters yields. Updated from the log if
    /// this gateway ran standalone or has a new `--cluster.join`.
    pub(crate) fn lineage(&self) -> Lineage {
        let mut lineage = self.metadata.lineage.clone();
        let may_be_ranked = !lineage.settled || self.has_new_join_list();
        if let Some(persisted) = self.persisted().filter(|_| may_be_ranked) {
            lineage.settled |= persisted.was_clustered();
            lineage.name.clone_from(&self.identity.name);
            lineage.groups = persisted.groups;
        }
        lineage
    }

    /// The committed memberships that are known while Raft is not running.
    pub(crate) fn history(&self) -> History {
        let in_log = self.persisted().map(|persisted| persisted.history.clone());
        in_log.unwrap_or_default().merge(&self.metadata.memberships)
    }
}

//! The state of this replica from its start to its stop. `start` moves it from phase to phase.

use std::path::PathBuf;
use std::sync::Arc;

use tokio::time::Instant;

use crate::raft::recovery::standing::Standing;
use crate::raft::state::history::{History, stable_hash};
use crate::storage::{Identity, Known, Lineage, Notes};

use super::reason::{Problem, Reason};

/// Changes of address that a replica remembers.
const MOVES_MAX: usize = 16;

/// The `--cluster.*` flags.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct ClusterOptions {
    /// Where the other replicas reach this one.
    pub(crate) address: String,
    /// `host:port`s of peers; a host that has several addresses stands for all of them.
    pub(crate) join: Vec<String>,
    /// How many replicas form a new cluster; 0: never form one.
    pub(crate) expect: usize,
    /// Whether to become a member again after a removal.
    pub(crate) rejoin: bool,
    /// A replica with another label belongs to another cluster.
    pub(crate) label: String,
}

impl ClusterOptions {
    /// Whether a removed replica joins again.
    pub(in crate::raft) fn rejoins(&self) -> bool {
        self.rejoin && !self.join.is_empty()
    }

    /// Never 0, which stands for an unknown list.
    pub(in crate::raft) fn join_hash(&self) -> u64 {
        stable_hash(&self.join).max(1)
    }
}

/// What the data directory holds.
#[derive(Debug, Clone)]
pub(in crate::raft) enum Disk {
    /// Not read yet, but for the indexes that are known to be durable on peers.
    Unread(Known),
    /// No part of a cluster's log.
    Empty,
    Intact(Arc<Standing>),
    /// A member's data that cannot be read, with the error.
    Corrupt(String),
    /// Raft runs on it.
    InUse,
}

/// What a replica is doing.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(in crate::raft) enum Phase {
    /// Reads its disk, and probes its peers for the first time.
    Loading,
    /// Waits for peers. They may count on its disk.
    Discovering(Reason),
    /// Does not run on its disk, and peers must not count on it. `confirmed`: when the reason last held.
    Fenced {
        reason: Reason,
        confirmed: Instant,
    },
    /// Starts Raft.
    Joining,
    Running(Watchdog),
}

/// What a running replica remembers from one probe to the next.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(in crate::raft) struct Watchdog {
    /// Whether the last probe found a reason to stop, which the next one must confirm.
    pub(in crate::raft) is_suspect: bool,
    /// Whether it has been a member for certain.
    pub(in crate::raft) was_member: bool,
    /// When a replica with its cluster's log was last heard.
    pub(in crate::raft) last_contact: Instant,
    /// What keeps it from serving, and since when.
    pub(in crate::raft) problem: Option<(Problem, Instant)>,
}

/// All that the rules of `start` know about this replica.
#[derive(Debug, Clone)]
pub(in crate::raft) struct NodeState {
    pub(in crate::raft) options: ClusterOptions,
    pub(in crate::raft) path: PathBuf,
    /// Random, for each process.
    pub(in crate::raft) process: u64,
    pub(in crate::raft) identity: Identity,
    pub(in crate::raft) notes: Notes,
    pub(in crate::raft) disk: Disk,
    /// The set-aside directories that only an operator may delete.
    pub(in crate::raft) irreplaceable: usize,
    pub(in crate::raft) phase: Phase,
    /// When the disk was read, or Raft was started.
    pub(in crate::raft) since: Instant,
}

impl NodeState {
    pub(in crate::raft) fn standing(&self) -> Option<&Standing> {
        match &self.disk {
            Disk::Intact(standing) => Some(standing),
            _ => None,
        }
    }

    pub(in crate::raft) fn watchdog(&self) -> Option<&Watchdog> {
        match &self.phase {
            Phase::Running(watchdog) => Some(watchdog),
            _ => None,
        }
    }

    pub(in crate::raft) fn problem(&self) -> Option<&Problem> {
        self.watchdog()?.problem.as_ref().map(|(problem, _)| problem)
    }

    /// Of the Raft that runs or is being started; else 0.
    pub(in crate::raft) fn incarnation(&self) -> u64 {
        let runs = matches!(self.phase, Phase::Joining | Phase::Running(_));
        if runs { self.notes.incarnation } else { 0 }
    }

    /// Whether it starts at another address than its log has for it: it was moved, or is a clone.
    pub(in crate::raft) fn has_moved(&self) -> bool {
        let known = self.standing().and_then(|it| it.membership.get_node(&self.identity.node));
        known.is_some_and(|known| known.address != self.options.address)
    }

    /// The stored moves, and this one if it has moved.
    pub(in crate::raft) fn moves(&self) -> Vec<u64> {
        let here = self.has_moved().then(|| stable_hash([&self.options.address]));
        let before = self.notes.moves.iter().copied().filter(|hash| Some(*hash) != here);
        here.into_iter().chain(before).take(MOVES_MAX).collect()
    }

    /// The last index of the log when it moved, now or earlier, if no client has changed its cluster since.
    pub(in crate::raft) fn unserved_since(&self) -> Option<u64> {
        let moving = self.standing().filter(|_| self.has_moved());
        self.notes.unserved_since.or_else(|| moving.map(|standing| standing.last_index))
    }

    /// Whether it starts as the only voter, with another `--cluster.join` than the last time.
    pub(in crate::raft) fn is_relisted(&self) -> bool {
        self.standing().is_some_and(|standing| standing.is_alone(self.identity.node))
            && ![0, self.options.join_hash()].contains(&self.notes.join_hash)
    }

    /// The stored lineage, with what the log adds for a gateway that may have to be ranked.
    pub(in crate::raft) fn lineage(&self) -> Lineage {
        let mut lineage = self.notes.lineage.clone();
        if let Some(standing) = self.standing().filter(|_| !lineage.settled || self.is_relisted()) {
            lineage.settled |= standing.had_others();
            lineage.name.clone_from(&self.identity.name);
            lineage.groups = standing.groups;
        }
        lineage
    }

    /// The committed memberships, as far as they are known while Raft does not run.
    pub(in crate::raft) fn history(&self) -> History {
        let in_log = self.standing().map(|standing| standing.history.clone());
        in_log.unwrap_or_default().with(&self.notes.memberships)
    }
}

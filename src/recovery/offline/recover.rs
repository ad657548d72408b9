//! Disaster recovery: reads one surviving disk, and forces a new cluster from it.

use std::fs::File;
use std::path::Path;
use std::sync::Arc;

use super::error::Error;
use super::owner::ChownGuard;
use super::rebuild::{InitialState, new_identity, rebuild, write};
use super::snapshot::clusters_of;
use super::summary::{NewReplica, StateSummary};
use crate::group::{Restore, View};
use crate::raft::{
    Error as ReplicaError, LogId, Machine, SnapshotExport, convert, entry_id, known_committed,
};
use crate::recovery::content::{Checkpoint, DiskContent};
use crate::recovery::recovered::apply_log;
use crate::storage::{
    DataDir, Identity, Kind, Lineage, NO_CLUSTER, NodeMetadata, Options as LogOptions, TempCopy,
    lock_shared,
};
use crate::telemetry::Metrics;

/// A stopped replica's verified data, with its entire log applied.
pub(crate) struct OfflineReplica {
    data_dir: Arc<DataDir>,
    pub(crate) identity: Identity,
    pub(crate) summary: StateSummary,
    /// The highest index known to be committed. Later entries may or may not have been committed.
    pub(crate) committed: u64,
    /// The highest term that this replica has seen.
    pub(crate) term: u64,
    machine: Machine,
    applied: LogId,
    /// After [`OfflineReplica::read_copy`], it keeps a replica from starting on the original.
    _lock: Option<File>,
}

impl OfflineReplica {
    /// Reads and verifies the data directory, and applies the rest of the log, committed or not.
    /// Modifies only what a normal start would. Blocks.
    pub(crate) fn read(path: &Path) -> Result<OfflineReplica, Error> {
        check_is_dir(path)?;
        let _owner = ChownGuard::new(path);
        OfflineReplica::read_locked(Arc::new(DataDir::lock(path)?))
    }

    /// Like [`OfflineReplica::read`], but reads a scratch copy, so it also works on a read-only disk.
    pub(crate) fn read_copy(path: &Path) -> Result<OfflineReplica, Error> {
        check_is_dir(path)?;
        let lock = lock_shared(path).map_err(|err| match err.kind {
            Kind::InUse => Error::InUse { path: path.to_path_buf() },
            _ => err.into(),
        })?;
        let copy = TempCopy::create(path)?;
        let replica = OfflineReplica::read(copy.path()).map_err(|err| {
            Error::InCopy(
                err.to_string().replace(&*copy.path().to_string_lossy(), &path.to_string_lossy()),
            )
        })?;
        Ok(OfflineReplica { _lock: lock, ..replica })
    }

    /// Like [`OfflineReplica::read`], for a directory that this process has locked and is not using.
    pub(crate) fn read_locked(data_dir: Arc<DataDir>) -> Result<OfflineReplica, Error> {
        let path = data_dir.path().to_path_buf();
        let nothing = |why| Error::NothingToRecover { path: path.clone(), why };
        let identity = data_dir.identity()?.ok_or_else(|| nothing("holds no replica data"))?;
        if identity.cluster == NO_CLUSTER {
            return Err(nothing("belongs to a replica that never had a cluster: just start it"));
        }
        let content = DiskContent::read(&data_dir, &identity, LogOptions::default())?;
        match content.loss().filter(|_| content.may_be_copy()) {
            Some(detail) => tracing::warn!(
                detail,
                "the newest pushes are missing, as in a copy of a running replica; using the rest"
            ),
            None => content.check_complete(&path)?,
        }
        let log_continues = content.log_continues();
        let DiskContent { log, checkpoint: Checkpoint { store, last_applied }, .. } = content;
        let machine = Machine::new(store, last_applied, Metrics::new());
        let vote = log.vote().map(|bytes| convert::decode_vote(&bytes)).transpose();
        let vote = vote.map_err(|source| ReplicaError::Decode { what: "the log", source })?;
        let term = vote.map_or(0, |vote| vote.leader_id.term);
        // If the entry is corrupt, the commit index is unknown.
        let hint = known_committed(&log).ok().flatten().map_or(0, |id| id.index);
        let certain = machine.last_applied().index().unwrap_or(0).max(hint);
        if log_continues {
            apply_log(&log, &machine)?;
        }
        let last_applied = machine.last_applied();
        let applied =
            last_applied.log_id.ok_or_else(|| nothing("has an empty log: just start it"))?;
        let summary = StateSummary::new(&machine.view(), &last_applied, Some(identity.cluster));
        let committed = certain.min(applied.index);
        Ok(OfflineReplica {
            data_dir,
            identity,
            summary,
            committed,
            term,
            machine,
            applied,
            _lock: None,
        })
    }

    /// The node id of the leader that wrote the last entry.
    pub(crate) fn last_leader(&self) -> u64 {
        self.applied.leader_id.node_id
    }

    pub(super) fn view(&self) -> View {
        self.machine.view()
    }

    /// The state as a snapshot file of the old cluster. Needs a Tokio runtime.
    pub(crate) fn export(&self) -> SnapshotExport {
        let state = (self.machine.view(), self.machine.last_applied());
        SnapshotExport::start(state, self.identity.cluster)
    }

    /// Makes this replica the only voter of a new cluster, with a new node id and its full state.
    pub(crate) fn force_new_cluster(self) -> Result<NewReplica, Error> {
        let data_dir = Arc::clone(&self.data_dir);
        let _owner = ChownGuard::new(data_dir.path());
        let (identity, start) = self.into_successor(false)?;
        rebuild(&data_dir, true, identity, start)
    }

    /// Writes the same new cluster to the staging directory, and leaves the old data in place.
    pub(crate) fn stage_new_cluster(self) -> Result<(DataDir, Identity), Error> {
        let staged = self.data_dir.create_staging()?;
        let (identity, start) = self.into_successor(true)?;
        write(&staged, &identity, start)?;
        Ok((staged, identity))
    }

    fn into_successor(self, is_compared: bool) -> Result<(Identity, InitialState), Error> {
        let OfflineReplica { data_dir, identity, term, machine, applied, .. } = self;
        let mut lineage =
            Lineage { is_compared, replaces_sources: true, settled: true, ..Lineage::default() };
        lineage.sources = clusters_of(&data_dir, &identity)?;
        let stored = data_dir.metadata(&identity)?;
        let leader_marks =
            machine.leader_marks().merge(&stored.leader_marks).up_to(entry_id(applied));
        lineage.recovered_at = stored.lineage.recovered_at;
        lineage.recovered_at.insert(0, entry_id(applied));
        let identity = new_identity(&identity.name);
        let mut items = Restore::under_new_key(identity.cluster);
        let inconsistent = |err: crate::group::RestoreError| {
            ReplicaError::Untrusted(format!("the state is inconsistent: {err}; this is a bug"))
        };
        let view = machine.view();
        drop(machine);
        view.drain_items(|item| items.push(&item.key, &item.value)).map_err(inconsistent)?;
        let store = items.finish_under_new_key().map_err(inconsistent)?;
        let cold_starts = stored.cold_starts;
        let metadata = NodeMetadata { lineage, leader_marks, cold_starts, ..Default::default() };
        Ok((identity, InitialState { store, applied, term, metadata }))
    }
}

fn check_is_dir(path: &Path) -> Result<(), Error> {
    let why = "is not a data directory: no such directory";
    path.is_dir().then_some(()).ok_or_else(|| Error::NothingToRecover { path: path.into(), why })
}

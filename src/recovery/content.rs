//! Reads and verifies a data directory, and selects the newest usable state.
//!
//! The log is the source of truth. The state database and the snapshots are checkpoints of it, and a
//! corrupt checkpoint is replaced by another one.

use std::io;
use std::path::Path;

use crate::group::{GroupStore, Restore};
use crate::raft::{Error, LAST_APPLIED_KEY, LastApplied, last_purged, snapshots};
use crate::storage::{
    self, CorruptEntries, DataDir, Identity, Kind, LostTail, NewestSnapshot, OpenOutcome,
    Options as LogOptions, RaftLog, Snapshots as SnapshotDir, StateDb,
};

/// The last-resort advice for a corrupt disk. A new data directory imports `--persistence.file`,
/// which may be long outdated.
const START_EMPTY: &str = "move it away, and any --persistence.file with it, to start empty";

const RECOVER_COPY: &str = "if this is a copy of a running replica and no newer disk is left, `quorumgate recover` keeps what it holds; otherwise ";

/// A verified state and the log position that it reflects.
pub(crate) struct Checkpoint {
    pub(crate) store: GroupStore,
    pub(crate) last_applied: LastApplied,
}

/// The verified content of a data directory.
pub(crate) struct DiskContent {
    pub(crate) log: RaftLog,
    /// What opening the log detected, such as corrupt entries.
    pub(crate) report: storage::Recovered,
    /// The newest usable checkpoint.
    pub(crate) checkpoint: Checkpoint,
    /// The index up to which the log is purged.
    pub(super) purged: Option<u64>,
    pub(super) db: Option<StateDb>,
    pub(super) snapshots: SnapshotDir,
    pub(super) newest: Option<storage::SnapshotFile>,
    /// The errors of the snapshots that were skipped.
    pub(super) unusable: Vec<storage::Error>,
}

impl DiskContent {
    /// Reads and verifies the entire directory. Blocks.
    pub(crate) fn read(
        data_dir: &DataDir,
        identity: &Identity,
        log_options: LogOptions,
    ) -> Result<DiskContent, Error> {
        let snapshots = SnapshotDir::open(&data_dir.snapshots())?;
        let NewestSnapshot { file: newest, skipped: unusable } = snapshots.newest()?;
        for err in &unusable {
            tracing::warn!(err = %err, "skipping an unusable snapshot; trying the other data on this disk");
        }
        #[cfg(test)]
        let without_state = log_options.manual_writer.is_some();
        #[cfg(not(test))]
        let without_state = false;
        let (log, report) =
            RaftLog::open(&data_dir.raft_log(), &data_dir.high_water(), log_options)?;
        if report.mark_slot_corrupt {
            tracing::warn!(
                "one copy of the high-water mark is corrupt (power failure?); using the other"
            );
        }

        let hash_key = identity.cluster;
        let purged = last_purged(&log)
            .map_err(undecodable("the purge marker of the log"))?
            .map(|id| id.index);
        let is_log_intact = report.corruption.is_none() && report.lost_tail.is_none();
        let is_db_needed = !is_log_intact || newest.as_ref().map(|file| file.index) < purged;
        if is_db_needed {
            StateDb::forget_interrupted_open(data_dir)?;
        }
        if newest.is_none() && unusable.is_empty() && purged.is_some() {
            // An old checkpoint is better than none. If this fails, the database must be current.
            drop(StateDb::forget_flushes(data_dir));
        }
        let (db, loaded) = match (!without_state).then(|| load_state(data_dir, hash_key)) {
            Some(Err(err)) if err.is_disk_full() && !is_db_needed => (None, None),
            loaded => loaded.transpose()?.unwrap_or_default(),
        };
        let needed = purged.max(newest.as_ref().map(|file| file.index));
        // An outdated state is freed before the snapshot is loaded.
        let loaded = loaded.filter(|checkpoint| checkpoint.last_applied.index() >= needed);
        let (checkpoint, db) = match (loaded, &newest) {
            (Some(checkpoint), _) => (checkpoint, db),
            // The database does not hold the recovered state, so it is rebuilt.
            (_, Some(file)) => {
                (from_snapshot(file, hash_key).map_err(undecodable("a snapshot"))?, None)
            }
            // No checkpoint yet: both the state and the database are empty.
            (_, None) => {
                let store = GroupStore::new(hash_key);
                (Checkpoint { store, last_applied: LastApplied::default() }, db)
            }
        };
        let mut content =
            DiskContent { log, report, checkpoint, purged, db, snapshots, newest, unusable };
        // A snapshot that could not be read may hold what is missing.
        if content.loss().is_some()
            && let Some(at) = content.unusable.iter().position(|err| err.kind == Kind::Io)
        {
            return Err(content.unusable.swap_remove(at).into());
        }
        Ok(content)
    }

    /// Describes the entries that had been durable, and that neither the log nor the checkpoint has.
    pub(crate) fn loss(&self) -> Option<String> {
        let applied = self.checkpoint.last_applied.index();
        let reached = applied.unwrap_or(0);
        if let Some(purged) = self.purged.filter(|_| applied < self.purged) {
            return Some(format!(
                "the log begins after entry {purged}, but the state database and the snapshots are \
                 corrupt or missing and reach entry {reached} only"
            ));
        }
        let corrupt = self.report.corruption.as_ref().map(|entries| entries.last);
        let lost = self.report.lost_tail.as_ref().map(|tail| tail.mark_next.saturating_sub(1));
        let what = describe_corruption(&self.report);
        (applied < corrupt.max(lost))
            .then(|| format!("{what}; the state reaches entry {reached} only"))
    }

    /// Whether the log has the entries that follow the checkpoint, up to its end.
    pub(crate) fn log_continues(&self) -> bool {
        let unreadable = self.report.corruption.as_ref().map(|entries| entries.last);
        self.checkpoint.last_applied.index() >= self.purged.max(unreadable)
    }

    /// Whether there is data, and a loss can be explained by files that were copied at different times.
    pub(crate) fn may_be_copy(&self) -> bool {
        let is_corrupt = self.report.corruption.as_ref().is_some_and(|it| !it.are_missing);
        let has_state = self.checkpoint.last_applied.index().is_some();
        self.log_continues() || has_state && !is_corrupt && self.unusable.is_empty()
    }

    /// Fails if there is a loss.
    pub(crate) fn check_complete(&self, path: &Path) -> Result<(), Error> {
        let Some(loss) = self.loss() else { return Ok(()) };
        let copy = if self.may_be_copy() { RECOVER_COPY } else { "" };
        Err(Error::Untrusted(format!(
            "{loss}, so acknowledged pushes would be lost: {copy}restore {} from a backup, or {START_EMPTY}",
            path.display(),
        )))
    }
}

/// Opens the state database. Returns it if it can be reused, and its checkpoint if it has one.
pub(crate) fn load_state(
    data_dir: &DataDir,
    hash_key: [u8; 16],
) -> Result<(Option<StateDb>, Option<Checkpoint>), Error> {
    let (mut restore, mut position, mut decoded) = (Restore::new(hash_key), None, None);
    let mut visit = |(key, value): storage::Item| {
        let is_intact = decoded.get_or_insert(Ok(())).is_ok();
        if key == LAST_APPLIED_KEY {
            position = Some(value);
        } else if is_intact {
            decoded = Some(restore.push(&key, &value));
        }
    };
    let db = match StateDb::open(data_dir, &mut visit)? {
        OpenOutcome::Loaded(db) => db,
        OpenOutcome::Rebuild { db, reason } => {
            tracing::warn!(reason, "the state database was set aside; rebuilding it");
            return Ok((Some(db), None));
        }
    };
    let Some(decoded) = decoded else { return Ok((Some(db), None)) };
    match decoded.map_err(io::Error::other).and_then(|()| finish_checkpoint(restore, position)) {
        Ok(checkpoint) => Ok((Some(db), Some(checkpoint))),
        Err(reason) => {
            tracing::warn!(%reason, "the state database is inconsistent; rebuilding it");
            Ok((None, None))
        }
    }
}

fn finish_checkpoint(restore: Restore, position: Option<Vec<u8>>) -> io::Result<Checkpoint> {
    let position = position.ok_or_else(|| io::Error::other("it has no log position"))?;
    let last_applied = LastApplied::decode(&position)?;
    Ok(Checkpoint { store: restore.finish().map_err(io::Error::other)?, last_applied })
}

fn from_snapshot(file: &storage::SnapshotFile, hash_key: [u8; 16]) -> io::Result<Checkpoint> {
    let store = snapshots::restore(file, hash_key)?;
    Ok(Checkpoint { store, last_applied: LastApplied::decode(&file.meta)? })
}

pub(super) fn undecodable(what: &'static str) -> impl Fn(io::Error) -> Error {
    move |source| Error::Decode { what, source }
}

pub(super) fn describe_corruption(report: &storage::Recovered) -> String {
    let mut parts = Vec::new();
    if let Some(CorruptEntries { first, last, detail, .. }) = &report.corruption {
        parts.push(format!("the raft log is corrupt at entries {first} to {last}: {detail}"));
    }
    if let Some(LostTail { mark_next, next, batches }) = &report.lost_tail {
        parts.push(format!(
            "the raft log is truncated: it ends before entry {next}, but entries up to {} and \
             {batches} more writes had been durable",
            mark_next.saturating_sub(1),
        ));
    }
    parts.join("; ")
}

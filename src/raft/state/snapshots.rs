//! Snapshots of the applied state: written from an immutable view, off the apply path.

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use super::last_applied::LastApplied;
use crate::group::{GroupStore, Restore, View};
use crate::instrument::fault_injection::{self, Bug, FailPoint};
use crate::raft::types::{SnapshotMeta, TypeConfig};
use crate::storage::{SnapshotFile, Snapshots as SnapshotDir};
use crate::{memory, storage};

/// A complete, verified snapshot file.
pub(crate) type SnapshotData = Arc<SnapshotFile>;
pub(crate) type Snapshot = openraft::alias::SnapshotOf<TypeConfig, SnapshotData>;

/// The snapshots on disk, and which of them are known to be intact.
pub(crate) struct Snapshots {
    pub(crate) directory: SnapshotDir,
    cluster: [u8; 16],
    /// Oldest first; only files that this process has written or verified.
    intact: Mutex<Vec<SnapshotData>>,
    /// After a failed write: no snapshot is attempted before this time.
    retry_at: Mutex<Option<Instant>>,
    /// By how much the last written file exceeded its state, which excludes the remembered requests.
    overhead: AtomicU64,
}

/// Pause after a failed write.
const RETRY_PAUSE: Duration = Duration::from_secs(30);

/// Excess size of a snapshot that is not worth an early replacement.
const SLACK_BYTES: u64 = 8 << 20;

/// How many intact snapshots are kept.
const KEPT: usize = 2;

impl Snapshots {
    pub(crate) fn new(
        directory: SnapshotDir,
        cluster: [u8; 16],
        newest: Option<SnapshotFile>,
    ) -> Snapshots {
        let intact = Mutex::new(newest.into_iter().map(Arc::new).collect());
        Snapshots { directory, cluster, intact, retry_at: Mutex::default(), overhead: 0.into() }
    }

    pub(crate) fn newest(&self) -> Option<SnapshotData> {
        self.intact.lock().last().cloned()
    }

    /// The index of the second newest intact snapshot, up to which the log may be compacted.
    pub(crate) fn second_newest_index(&self) -> Option<u64> {
        let spare = usize::from(!fault_injection::bug(Bug::PurgeBeforeSnapshot));
        self.intact.lock().iter().rev().nth(spare).map(|file| file.index)
    }

    /// Reads the newest snapshot again; the log may not reach back to an older one. Without any, the
    /// log has not been compacted.
    pub(super) fn verify_newest(&self) -> Result<(), storage::Error> {
        self.newest().map_or(Ok(()), |file| SnapshotFile::verify(&file.path).map(drop))
    }

    /// Whether deletions have left a snapshot much larger than a new one would be.
    pub(crate) fn is_oversized(&self, state_bytes: u64) -> bool {
        let limit = 2 * state_bytes + self.overhead.load(Ordering::Relaxed) + SLACK_BYTES;
        self.intact.lock().iter().any(|file| file.bytes > limit)
    }

    /// Writes a durable snapshot of `view`, which ends with `last_applied`.
    pub(crate) fn write(
        &self,
        view: &View,
        last_applied: &LastApplied,
    ) -> io::Result<SnapshotData> {
        let meta = last_applied.encode(&self.cluster);
        fault_injection::at(FailPoint::SnapshotBuild)?;
        let items = view.items().map(|item| item.encode());
        let written = self.directory.write(last_applied.index_and_term(), meta, items);
        let file = Arc::new(written.map_err(io::Error::other)?);
        self.overhead.store(file.bytes.saturating_sub(view.state_bytes()), Ordering::Relaxed);
        self.adopt(Arc::clone(&file));
        Ok(file)
    }

    /// Handles a failed write: returns the previous snapshot and postpones the next attempt. A failed fsync
    /// is fatal, and is returned as an error.
    pub(super) fn postpone(&self, err: io::Error) -> io::Result<Snapshot> {
        let cause = err.get_ref().and_then(|err| err.downcast_ref::<storage::Error>());
        if cause.is_some_and(storage::Error::is_fatal) {
            return Err(err);
        }
        tracing::error!(
            err = %err,
            retry_seconds = RETRY_PAUSE.as_secs(),
            "cannot write a snapshot; keeping the previous one, and the log grows until a retry succeeds"
        );
        *self.retry_at.lock() = Some(Instant::now() + RETRY_PAUSE);
        match self.newest() {
            Some(file) => describe(file),
            // openraft needs a file even for "no snapshot", and never reads it.
            None => {
                Ok(openraft::Snapshot { meta: SnapshotMeta::default(), snapshot: Arc::default() })
            }
        }
    }

    /// Whether the pause after a failed write is still running.
    pub(crate) fn is_postponed(&self) -> bool {
        let until = *self.retry_at.lock();
        until.is_some_and(|until| Instant::now() < until)
    }

    /// Registers an intact snapshot, and removes files older than the [`KEPT`] newest. While fewer are known
    /// to be intact, nothing is removed: an older, unverified file may be the only fallback.
    pub(super) fn adopt(&self, file: SnapshotData) {
        let mut intact = self.intact.lock();
        intact.retain(|known| known.path != file.path);
        intact.push(file);
        intact.sort_by_key(|file| (file.index, file.term));
        let surplus = intact.len().saturating_sub(KEPT);
        intact.drain(..surplus);
        let oldest = intact.first().filter(|_| intact.len() == KEPT).cloned();
        drop(intact);
        if let Some(Err(err)) = oldest.map(|oldest| self.directory.remove_older_than(&oldest)) {
            tracing::warn!(err = %err, "cannot remove obsolete snapshots; will retry");
        }
    }
}

/// Removes a corrupt snapshot that nothing depends on any more.
pub(crate) fn discard(path: &Path) {
    if let Err(err) = std::fs::remove_file(path) {
        tracing::warn!(path = %path.display(), err = %err, "cannot remove a corrupt snapshot; continuing, since it is not needed");
    }
}

/// Reads a snapshot back into a state, verifying every part of it.
pub(crate) fn restore(file: &SnapshotFile, hash_key: [u8; 16]) -> io::Result<GroupStore> {
    let mut restore = Restore::new(hash_key);
    for (item, count) in file.items().map_err(io::Error::other)?.zip(0_u64..) {
        // Readers may still hold the state that this one replaces.
        let _lease = count.is_multiple_of(16).then(|| memory::make_room(0));
        restore.push_encoded(&item.map_err(io::Error::other)?).map_err(io::Error::other)?;
    }
    restore.finish().map_err(io::Error::other)
}

/// Wraps a snapshot file with the metadata that openraft needs.
pub(crate) fn describe(file: SnapshotData) -> io::Result<Snapshot> {
    let LastApplied { log_id, membership } = LastApplied::decode(&file.meta)?;
    let meta = SnapshotMeta { last_log_id: log_id, last_membership: membership };
    Ok(openraft::Snapshot { meta, snapshot: file })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::raft::types::LogId;

    fn at(index: u64) -> LastApplied {
        let leader_id = openraft::impls::leader_id_adv::LeaderId { term: 1, node_id: 1 };
        LastApplied { log_id: Some(LogId { leader_id, index }), ..LastApplied::default() }
    }

    fn names(dir: &Path) -> Vec<u64> {
        let names = std::fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().file_name());
        let index = |name: std::ffi::OsString| {
            name.to_str().unwrap().split('-').next().unwrap().parse().unwrap()
        };
        let mut names: Vec<u64> = names.map(index).collect();
        names.sort_unstable();
        names
    }

    /// Corrupt, unknown and unverified files do not count, whatever index they claim.
    #[test]
    fn two_intact_snapshots_are_kept() {
        let dir = tempfile::tempdir().unwrap();
        let view = GroupStore::new([7; 16]).view();
        let open = || {
            let directory = SnapshotDir::open(dir.path()).unwrap();
            let newest = directory.newest().unwrap();
            (Snapshots::new(directory, [7; 16], newest.file), newest.skipped.len())
        };
        let (snapshots, _) = open();
        for index in [5, 10] {
            snapshots.write(&view, &at(index)).unwrap();
        }
        // Two newer files: one of a future format, and one corrupt.
        let good =
            std::fs::read(dir.path().join(format!("{:020}-{:020}.snapshot", 10, 1))).unwrap();
        for (index, offset) in [(30, 7), (31, 40)] {
            let mut bad = good.clone();
            bad[offset] ^= 1;
            std::fs::write(dir.path().join(format!("{index:020}-{:020}.snapshot", 1)), bad)
                .unwrap();
        }
        let (snapshots, corrupt) = open();
        assert_eq!(corrupt, 2);
        assert_eq!(snapshots.newest().map(|file| file.index), Some(10));
        assert_eq!(snapshots.second_newest_index(), None, "the one at 5 has not been read");
        assert_eq!(names(dir.path()), [5, 10, 30, 31]);
        // A valid one with a lower index counts as the newest, and the log may be compacted up to 10.
        snapshots.write(&view, &at(20)).unwrap();
        assert_eq!(snapshots.newest().map(|file| file.index), Some(20));
        assert_eq!(snapshots.second_newest_index(), Some(10));
        assert_eq!(names(dir.path()), [10, 20, 30, 31]);
        snapshots.write(&view, &at(40)).unwrap();
        assert_eq!(snapshots.second_newest_index(), Some(20));
        assert_eq!(names(dir.path()), [20, 30, 31, 40]);
        snapshots.write(&view, &at(50)).unwrap();
        assert_eq!(names(dir.path()), [40, 50]);
        assert_eq!(open().0.newest().map(|file| file.index), Some(50));
    }

    #[test]
    fn nothing_is_removed_while_only_one_is_known_to_be_intact() {
        let dir = tempfile::tempdir().unwrap();
        let view = GroupStore::new([7; 16]).view();
        for index in [5, 10] {
            let snapshots = Snapshots::new(SnapshotDir::open(dir.path()).unwrap(), [7; 16], None);
            snapshots.write(&view, &at(index)).unwrap();
            assert_eq!(snapshots.second_newest_index(), None);
        }
        assert_eq!(names(dir.path()), [5, 10]);
    }
}

//! Snapshots of the applied state: written from an immutable view, off the apply path.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use tokio::time::Instant;

use crate::group::{GroupStore, Restore, View};
use crate::instrument::fault_injection::{self, Bug, Place};
use crate::raft::types::{SnapshotMeta, TypeConfig};
use crate::storage::{self, Incoming, SnapshotFile, Snapshots as Folder};
use crate::time::clock::UnixNanos;

use super::last_applied::LastApplied;

/// A complete, verified snapshot file.
pub(in crate::raft) type SnapshotData = Arc<SnapshotFile>;
pub(in crate::raft) type Snapshot = openraft::alias::SnapshotOf<TypeConfig, SnapshotData>;

/// The snapshots on disk, and which of them are known to be whole.
pub(in crate::raft) struct Snapshots {
    folder: Folder,
    cluster: [u8; 16],
    /// Oldest first; only files that this process has written or verified.
    whole: Mutex<Vec<SnapshotData>>,
    /// Until when none is written, since the last one could not be.
    put_off: Mutex<Option<Instant>>,
}

/// How long it takes until the next try to write one after a failure.
const RETRY_PAUSE: Duration = Duration::from_secs(30);

/// Whole snapshots that are kept, the newest ones.
const KEPT: usize = 2;

/// Snapshots that the log is kept for as if they were damaged: the newest one, but for the mistake.
fn spare() -> usize {
    usize::from(!fault_injection::bug(Bug::PurgeBeforeSnapshot))
}

impl Snapshots {
    pub(in crate::raft) fn new(
        folder: Folder,
        cluster: [u8; 16],
        newest: Option<SnapshotFile>,
    ) -> Snapshots {
        let whole = newest.into_iter().map(Arc::new).collect();
        Snapshots { folder, cluster, whole: Mutex::new(whole), put_off: Mutex::default() }
    }

    pub(in crate::raft) fn newest(&self) -> Option<SnapshotData> {
        self.whole.lock().last().cloned()
    }

    /// The index that another whole snapshot than the newest one reaches.
    pub(in crate::raft) fn second_newest_index(&self) -> Option<u64> {
        let whole = self.whole.lock();
        whole.iter().rev().nth(spare()).map(|file| file.index)
    }

    /// Writes a durable snapshot of `view`, which ends with `last_applied`.
    pub(in crate::raft) fn write(
        &self,
        view: &View,
        last_applied: &LastApplied,
    ) -> io::Result<SnapshotData> {
        let (index, term) = last_applied.index_and_term();
        let note = last_applied.encode_of(self.cluster);
        fault_injection::at(Place::SnapshotBuild)?;
        let mut writer = self.folder.create(index, term, &note).map_err(io::Error::other)?;
        for item in view.items() {
            writer.write_item(&item.encode()).map_err(io::Error::other)?;
        }
        let file = Arc::new(writer.finish().map_err(io::Error::other)?);
        self.adopt(Arc::clone(&file));
        Ok(file)
    }

    /// Leaves it at the snapshot before, since a new one cannot be written. A failed sync cannot be left at
    /// that and comes back.
    pub(super) fn put_off(&self, err: io::Error) -> io::Result<Snapshot> {
        let cause = err.get_ref().and_then(|err| err.downcast_ref::<storage::Error>());
        if cause.is_some_and(storage::Error::is_fatal) {
            return Err(err);
        }
        tracing::error!(
            err = %err,
            retry_seconds = RETRY_PAUSE.as_secs(),
            "a snapshot cannot be written; the one before stays, and the log grows meanwhile"
        );
        let until = Some(Instant::now() + RETRY_PAUSE);
        *self.put_off.lock() = until;
        match self.newest() {
            Some(file) => describe(file),
            None => Ok(openraft::Snapshot { meta: SnapshotMeta::default(), snapshot: no_file() }),
        }
    }

    /// Whether it is too early to try again after one that could not be written.
    pub(in crate::raft) fn is_put_off(&self) -> bool {
        let until = *self.put_off.lock();
        until.is_some_and(|until| Instant::now() < until)
    }

    /// Begins to receive a snapshot of another replica.
    pub(in crate::raft) fn receive(&self) -> Result<Incoming, storage::Error> {
        self.folder.receive()
    }

    /// Counts a whole snapshot among those that can be used, and removes what is older than all
    /// that are kept. While fewer are known to be whole, nothing is removed: what is left unread
    /// from before may be the only one that can be used, should this one be damaged one day.
    pub(super) fn adopt(&self, file: SnapshotData) {
        let mut whole = self.whole.lock();
        whole.retain(|known| known.path != file.path);
        whole.push(file);
        whole.sort_by_key(|file| (file.index, file.term));
        let surplus = whole.len().saturating_sub(KEPT);
        whole.drain(..surplus);
        let oldest = whole.first().filter(|_| whole.len() == KEPT).cloned();
        drop(whole);
        if let Some(Err(err)) = oldest.map(|oldest| self.folder.remove_older_than(&oldest)) {
            tracing::warn!(err = %err, "cannot remove the snapshots that are not needed any more");
        }
    }
}

/// For openraft, which wants a file beside the news that there is no snapshot, and does not look at it.
fn no_file() -> SnapshotData {
    let (meta, path, created) = (Bytes::new(), PathBuf::new(), UnixNanos::default());
    Arc::new(SnapshotFile { index: 0, term: 0, meta, path, bytes: 0, created })
}

/// Removes a damaged snapshot that nothing depends on any more.
pub(in crate::raft) fn discard(path: &Path) {
    if let Err(err) = std::fs::remove_file(path) {
        tracing::warn!(path = %path.display(), err = %err, "cannot remove a damaged snapshot");
    }
}

/// Reads a snapshot back into a state, verifying every part of it.
pub(in crate::raft) fn restore(file: &SnapshotFile, hash_key: [u8; 16]) -> io::Result<GroupStore> {
    let mut restore = Restore::new(hash_key);
    for item in file.items().map_err(io::Error::other)? {
        restore.push_encoded(&item.map_err(io::Error::other)?).map_err(io::Error::other)?;
    }
    restore.finish().map_err(io::Error::other)
}

/// What a snapshot's metadata names.
pub(super) fn last_applied(meta: &SnapshotMeta) -> LastApplied {
    LastApplied { log_id: meta.last_log_id, membership: meta.last_membership.clone() }
}

/// What openraft needs to know of a snapshot file.
pub(in crate::raft) fn describe(file: SnapshotData) -> io::Result<Snapshot> {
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

    /// Damaged, unknown and unread files count for nothing, whatever index they claim.
    #[test]
    fn two_are_kept_that_are_known_to_be_whole() {
        let dir = tempfile::tempdir().unwrap();
        let view = GroupStore::new([7; 16]).view();
        let open = || {
            let folder = Folder::open(dir.path()).unwrap();
            let newest = folder.newest().unwrap();
            (Snapshots::new(folder, [7; 16], newest.file), newest.damaged.len())
        };
        let (snapshots, _) = open();
        for index in [5, 10] {
            snapshots.write(&view, &at(index)).unwrap();
        }
        // Two newer ones: of a format to come, and damaged.
        let good =
            std::fs::read(dir.path().join(format!("{:020}-{:020}.snapshot", 10, 1))).unwrap();
        for (index, offset) in [(30, 7), (31, 40)] {
            let mut bad = good.clone();
            bad[offset] ^= 1;
            std::fs::write(dir.path().join(format!("{index:020}-{:020}.snapshot", 1)), bad)
                .unwrap();
        }
        let (snapshots, damaged) = open();
        assert_eq!(damaged, 2);
        assert_eq!(snapshots.newest().map(|file| file.index), Some(10));
        assert_eq!(snapshots.second_newest_index(), None, "the one at 5 has not been read");
        assert_eq!(names(dir.path()), [5, 10, 30, 31]);
        // One of ours below theirs: it is the newest that counts, and the log may go below 10.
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
    fn while_only_one_is_known_to_be_whole_nothing_is_removed() {
        let dir = tempfile::tempdir().unwrap();
        let view = GroupStore::new([7; 16]).view();
        for index in [5, 10] {
            let snapshots = Snapshots::new(Folder::open(dir.path()).unwrap(), [7; 16], None);
            snapshots.write(&view, &at(index)).unwrap();
            assert_eq!(snapshots.second_newest_index(), None);
        }
        assert_eq!(names(dir.path()), [5, 10]);
    }
}

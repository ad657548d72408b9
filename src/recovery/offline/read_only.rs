//! Read-only access to a data directory.

use std::fs::File;
use std::path::Path;

use super::error::Error;
use super::recover::{OfflineReplica, check_is_dir};
use crate::raft::Error as ReplicaError;
use crate::storage::{Kind, TempCopy, lock_shared};

/// The content of a data directory, read from a scratch copy. Holds a lock, so no replica starts.
pub(crate) struct ReadOnlyDataDir {
    replica: OfflineReplica,
    _lock: Option<File>,
}

impl ReadOnlyDataDir {
    /// Like [`OfflineReplica::read`], but modifies no file and works on a read-only disk. Blocks.
    pub(crate) fn open(path: &Path) -> Result<ReadOnlyDataDir, Error> {
        check_is_dir(path)?;
        let lock = lock_shared(path)?;
        let copy = TempCopy::create(path)?;
        let replica = OfflineReplica::read(copy.path()).map_err(|err| {
            let copy = copy.path().to_string_lossy();
            let path = path.to_string_lossy();
            Error::InCopy(err.to_string().replace(&*copy, &path))
        })?;
        Ok(ReadOnlyDataDir { replica, _lock: lock })
    }

    /// Like [`Self::open`], but a running replica gives [`Error::InUse`], not a storage error.
    pub(crate) fn open_stopped(path: &Path) -> Result<ReadOnlyDataDir, Error> {
        ReadOnlyDataDir::open(path).map_err(|err| match err {
            Error::Replica(ReplicaError::Storage(err)) if err.kind == Kind::InUse => {
                Error::InUse { path: path.to_path_buf() }
            }
            err => err,
        })
    }

    pub(crate) fn replica(&self) -> &OfflineReplica {
        &self.replica
    }
}

//! Read-only access to a data directory.

use std::fs::File;
use std::path::Path;

use crate::raft::error::Error as ReplicaError;
use crate::storage::{Kind, Scratch, hold_still};

use super::error::Error;
use super::recover::{Remains, check_is_folder};

/// The content of a data directory, read from a scratch copy. Holds a lock, so no replica starts.
pub(crate) struct Sight {
    remains: Remains,
    _lock: Option<File>,
}

impl Sight {
    /// Like [`OfflineReplica::read`], but modifies no file and works on a read-only disk. Blocks.
    pub(crate) fn of(path: &Path) -> Result<Sight, Error> {
        check_is_folder(path)?;
        let lock = hold_still(path)?;
        let copy = Scratch::of(path)?;
        let replica = Remains::read(copy.path()).map_err(|err| {
            let (copy, path) = (copy.path().to_string_lossy(), path.to_string_lossy());
            Error::OfCopy(err.to_string().replace(&*copy, &path))
        })?;
        Ok(Sight { remains: replica, _lock: lock })
    }

    /// Like [`Self::open`], but returns [`Error::InUse`] if the replica is running.
    pub(crate) fn of_stopped(path: &Path) -> Result<Sight, Error> {
        Sight::of(path).map_err(|err| match err {
            Error::Replica(ReplicaError::Storage(err)) if err.kind == Kind::InUse => {
                Error::InUse { path: path.to_path_buf() }
            }
            err => err,
        })
    }

    pub(crate) fn remains(&self) -> &Remains {
        &self.remains
    }
}

//! What is left on a disk, for who only looks.

use std::fs::File;
use std::path::Path;

use crate::raft::error::Error as ReplicaError;
use crate::storage::{Kind, Scratch, hold_still};

use super::error::Error;
use super::recover::{Remains, check_is_folder};

/// What a storage folder holds. No replica starts there as long as this is held.
pub(crate) struct Sight {
    remains: Remains,
    _lock: Option<File>,
}

impl Sight {
    /// As [`Remains::read`], but no file of the folder changes, and its disk may be read-only. Blocks.
    pub(crate) fn of(path: &Path) -> Result<Sight, Error> {
        check_is_folder(path)?;
        let lock = hold_still(path)?;
        let copy = Scratch::of(path)?;
        let remains = Remains::read(copy.path()).map_err(|err| {
            let (copy, path) = (copy.path().to_string_lossy(), path.to_string_lossy());
            Error::OfCopy(err.to_string().replace(&*copy, &path))
        })?;
        Ok(Sight { remains, _lock: lock })
    }

    /// The same, with [`Error::InUse`] if the replica is running.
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

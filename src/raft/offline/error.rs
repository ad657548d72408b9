//! Why a disk was left as it is.

use std::path::PathBuf;

use crate::raft::error::Error as ReplicaError;
use crate::storage;

/// Why nothing was done. What was there is unchanged unless the text says otherwise.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    /// The snapshot file is not to be used.
    #[error("{} cannot be used: {}", .0.path.display(), .0.detail)]
    Snapshot(storage::Error),
    /// Its bytes are whole, but what they say is not a state.
    #[error("{} cannot be used: {detail}", path.display())]
    State { path: PathBuf, detail: String },
    /// There is data already.
    #[error(
        "{} holds data already{whose}; give another folder, or --force to set it aside", path.display()
    )]
    Occupied { path: PathBuf, whose: String },
    /// A process works on it.
    #[error("{} is in use by a running replica: stop that first", path.display())]
    InUse { path: PathBuf },
    /// There is nothing to recover.
    #[error("{} {why}", path.display())]
    Nothing { path: PathBuf, why: &'static str },
    /// Any of these, found in a copy, with the paths of the original.
    #[error("{0}")]
    OfCopy(String),
    /// A failure of the disk or of what is on it.
    #[error(transparent)]
    Replica(#[from] ReplicaError),
}

impl From<storage::Error> for Error {
    fn from(err: storage::Error) -> Self {
        Error::Replica(err.into())
    }
}

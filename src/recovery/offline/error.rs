//! Errors of the offline operations.

use std::path::PathBuf;

use crate::raft::Error as ReplicaError;
use crate::storage;

/// Why an offline operation failed. Existing data is unchanged unless the message states otherwise.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    /// The snapshot file is unreadable or corrupt.
    #[error("{} cannot be used: {}; check the file, or use another", .0.path.display(), .0.detail)]
    Snapshot(storage::Error),
    /// The file does not contain a valid state.
    #[error("{} cannot be used: {detail}", path.display())]
    State { path: PathBuf, detail: String },
    /// The data directory already holds data.
    #[error(
        "{} already holds data{owner}; use another directory, or --force to set it aside", path.display()
    )]
    Occupied { path: PathBuf, owner: String },
    /// A running replica has locked the data directory. `From` never produces this variant.
    #[error("{} is in use by a running replica: stop the replica first", path.display())]
    InUse { path: PathBuf },
    /// There is nothing to recover.
    #[error("{} {why}", path.display())]
    NothingToRecover { path: PathBuf, why: &'static str },
    /// An error in a scratch copy, with the paths rewritten to those of the real directory.
    #[error("{0}")]
    InCopy(String),
    /// An I/O error, or corrupt data.
    #[error(transparent)]
    Replica(#[from] ReplicaError),
}

impl From<storage::Error> for Error {
    fn from(err: storage::Error) -> Self {
        Error::Replica(err.into())
    }
}

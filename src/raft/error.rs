//! Why a replica cannot serve a request, or cannot run.

use std::fmt::Display;
use std::time::Duration;

use crate::memory::Limit;
use crate::storage;

/// The replica cannot serve the request now. Clients see this text: as a 503 it is one short line
/// without operator commands, which are in the log, `/-/ready` and the cluster status.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Unavailable {
    /// Not committed before the request's deadline; the change may still take effect.
    #[error(
        "timed out, and it is unknown whether it will take effect; retry with the same Idempotency-Key ({0:.110})"
    )]
    Timeout(String),
    /// No leader with a quorum was found in time; nothing was proposed. The queues report every
    /// such timeout this way, and `Verdict::explain` then finds the cause.
    #[error("no quorum: {0:.190}")]
    NoQuorum(String),
    /// The request timed out in a queue, although the cluster works; nothing was proposed.
    #[error("this replica is overloaded, or its leader is: {0:.150}; try again")]
    Overloaded(String),
    /// The store is not full, but this change must wait for memory or disk space; nothing was proposed.
    #[error("the cluster is busy: {0:.150}; try again")]
    Busy(String),
    /// The cluster has a quorum, but this replica cannot follow the leader or was paused; nothing was proposed.
    #[error("this replica is not keeping up: {0:.150}; try another replica")]
    Stalled(String),
    /// The replica does not belong to a cluster yet; nothing was proposed.
    #[error("this replica is not part of a cluster yet: {0}")]
    Starting(String),
    /// The local state is older than the stale read allows.
    #[error("{}; the limit is {max:?} (max_staleness)", staleness(*.age))]
    TooStale { age: Option<Duration>, max: Duration },
    /// The request needs a log format that is not in use yet; nothing was proposed.
    #[error("this request needs a newer log format, which is used once the upgrade has ended: {0}")]
    NotUpgraded(String),
    /// The replica is stopping; nothing was proposed.
    #[error("this replica is shutting down")]
    ShuttingDown,
    /// Too little disk space to guarantee durability; nothing was proposed. The numbers are the leader's,
    /// or 0 if it is the followers that lack space.
    #[error(
        "disk nearly full: {} (--limits.disk-free-bytes); free some space, deletes are still accepted",
        shortage(*.free, *.needed)
    )]
    DiskFull { free: u64, needed: u64 },
    /// The change would not fit into the smallest voter even if that were empty; nothing was proposed.
    #[error("this push is too large for a memory limit of {0}; split it, or raise the limit")]
    TooLarge(Limit),
    /// The replica has failed with this error and is about to exit; the change may still take effect.
    #[error(
        "the replica has failed, and it is unknown whether the request took effect; retry with the same Idempotency-Key"
    )]
    Fatal(String),
}

impl Unavailable {
    pub(crate) fn installing() -> Unavailable {
        Unavailable::Stalled("it is installing a snapshot".to_owned())
    }

    /// The cause alone, to be embedded in another error that a client may see.
    pub(crate) fn cause(&self) -> String {
        match self {
            Self::Timeout(detail)
            | Self::NoQuorum(detail)
            | Self::Overloaded(detail)
            | Self::Busy(detail)
            | Self::Stalled(detail) => detail.clone(),
            Self::NotUpgraded(_) => "the upgrade has not ended".to_owned(),
            Self::DiskFull { .. } => "disk nearly full".to_owned(),
            Self::Fatal(_) => "a replica has failed".to_owned(),
            Self::Starting(_) | Self::TooLarge(_) | Self::TooStale { .. } | Self::ShuttingDown => {
                self.to_string()
            }
        }
    }
}

fn shortage(free: u64, needed: u64) -> String {
    match needed {
        0 => "too few voters have free space".to_owned(),
        _ => format!("{free} bytes free, {needed} needed"),
    }
}

fn staleness(age: Option<Duration>) -> String {
    match age {
        Some(age) => format!("the state of this replica may be {} ms old", age.as_millis()),
        None => "replica staleness is unknown".to_owned(),
    }
}

impl Error {
    /// Whether a write failed for lack of disk space.
    pub(crate) fn is_disk_full(&self) -> bool {
        let cause = match self {
            Error::Storage(err) => Some(err),
            Error::Write { source, .. } => source.get_ref().and_then(|err| err.downcast_ref()),
            _ => None,
        };
        cause.is_some_and(|err| err.is_disk_full)
    }

    /// Whether the disk works but its contents cannot be trusted.
    pub(crate) fn is_untrusted_disk(&self) -> bool {
        matches!(self, Error::Untrusted(_))
            || matches!(self, Error::Storage(err) if err.kind == storage::Kind::Corrupt)
    }
}

/// The replica cannot start, or had to stop.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    /// An I/O error, or corrupt data.
    #[error(transparent)]
    Storage(#[from] storage::Error),
    /// The files in the data directory are inconsistent with each other.
    #[error("{0}")]
    Untrusted(String),
    /// Stored Raft metadata cannot be decoded.
    #[error("cannot decode {what}: {source}; run the version that wrote it, or restore a backup")]
    Decode { what: &'static str, source: std::io::Error },
    /// A snapshot or a new log could not be encoded or written.
    #[error("cannot write {what}: {source}; check the disk and its free space")]
    Write { what: &'static str, source: std::io::Error },

    /// Raft stopped by itself, or could not start.
    #[error("raft has stopped: {0}; fix the cause and restart, or report this if none is named")]
    Raft(String),
    /// Any other reason, with its remedy.
    #[error("{0}")]
    Failed(String),
}

/// Wraps an error that stops Raft, or keeps it from starting.
pub(crate) fn raft_error(err: impl Display) -> Error {
    Error::Raft(err.to_string())
}

//! Records, callbacks and reports of the Raft log.

use std::io;
use std::time::Duration;

use bytes::Bytes;

/// One entry of the log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Record {
    pub(crate) index: u64,
    /// The payload, opaque to the log.
    pub(crate) bytes: Bytes,
}

/// Called once an operation is durable or has failed. It runs on the writer thread, so it must be
/// quick and must not submit to the same log.
pub(crate) type OnDurable = Box<dyn FnOnce(io::Result<()>) + Send>;

/// Called after each fsync with the duration of write and fsync, and the number of records and bytes.
pub(crate) type OnSync = Box<dyn Fn(Duration, usize, usize) + Send + Sync>;

/// Problems found while opening a log. With `corruption` or `lost_tail`, the log is readable but
/// rejects every change until [`super::RaftLog::reset_to`].
#[derive(Debug, Default)]
#[must_use = "a corrupt log must not be treated as intact"]
pub(crate) struct Recovered {
    /// Entries that are unreadable or missing.
    pub(crate) corruption: Option<CorruptEntries>,
    /// The log ends before its high-water mark.
    pub(crate) lost_tail: Option<LostTail>,
    /// One of the high-water mark's two slots was invalid, as after a power loss; the other was used.
    pub(crate) mark_slot_corrupt: bool,
}

/// The span of log entries that cannot be read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct CorruptEntries {
    /// The lowest index affected.
    pub(crate) first: u64,
    /// The highest index affected. A reset to this index or later repairs the log.
    pub(crate) last: u64,
    /// Whether the log's files merely begin after these entries.
    pub(crate) are_missing: bool,
    /// The error of the first unreadable entry.
    pub(crate) detail: String,
}

/// The log is behind its high-water mark: entries, a vote or a truncation were lost.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct LostTail {
    /// One past the last index that had been durable.
    pub(crate) mark_next: u64,
    /// One past the last index that is still in the log.
    pub(crate) next: u64,
    /// Number of synced batches that were lost.
    pub(crate) batches: u64,
}

/// Size of the log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Stats {
    /// Bytes that the log's files occupy.
    pub(crate) bytes_on_disk: u64,
    /// Entries between the purge point and the end.
    pub(crate) entries: u64,
}

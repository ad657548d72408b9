//! What goes into a log and what it tells about itself.

use std::io;
use std::time::Duration;

use bytes::Bytes;

/// One entry of the log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Record {
    /// Its place in the log.
    pub(crate) index: u64,
    /// What the caller wrote there.
    pub(crate) bytes: Bytes,
}

/// Told once an operation is durable, or why it never will be. Called on the log thread: it must be
/// quick and must not submit to the same log.
pub(crate) type Done = Box<dyn FnOnce(io::Result<()>) + Send>;

/// Told after each fsync: how long write and fsync took, how many records and bytes it covered.
pub(crate) type OnSync = Box<dyn Fn(Duration, usize, usize) + Send + Sync>;

/// What opening a log found. With `damage` or `lost_tail` the log can be read but refuses every
/// change until [`super::RaftLog::reset_to`] has cut off what is not to be trusted.
#[derive(Debug, Default)]
#[must_use = "a damaged log must not be used as if it were whole"]
pub(crate) struct Recovered {
    /// Entries that are unreadable or missing.
    pub(crate) damage: Option<Damage>,
    /// The log ends before what it had made durable.
    pub(crate) lost_tail: Option<LostTail>,
    /// One of the mark's two slots was spoiled, as a power cut can do; the other one was used.
    pub(crate) mark_slot_spoiled: bool,
}

/// Entries between the purge point and the end that cannot be read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Damage {
    /// The lowest index affected.
    pub(crate) first: u64,
    /// The highest index affected: state that includes it makes the log whole again.
    pub(crate) last: u64,
    /// What is wrong with the first.
    pub(crate) detail: String,
}

/// The log is older than its high-water mark: entries, a vote or a truncation are gone.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct LostTail {
    /// One past the last index that had been durable.
    pub(crate) mark_next: u64,
    /// One past the last index that is there.
    pub(crate) next: u64,
    /// How many synced batches are gone.
    pub(crate) batches: u64,
}

/// Figures for the operator.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Stats {
    /// Bytes that the log's files occupy.
    pub(crate) bytes_on_disk: u64,
    /// Entries between the purge point and the end.
    pub(crate) entries: u64,
    /// Operations waiting for the disk.
    pub(crate) waiting: usize,
}

//! The Raft log: entries, vote and purge marker. Changes are durable before they are acknowledged.
//!
//! ```text
//!  append, save_vote, truncate_after, purge ──► queue ──► writer thread ──► one batch, one fsync
//!        │ at once                             (bounded)                     │ high-water mark
//!        ▼                                                                   ▼
//!  in-memory view (index range, vote, recent records)               callbacks, in order
//! ```
//!
//! A change is visible to reads at once, and durable when its [`OnDurable`] callback runs. There is
//! one queue, so changes reach the disk and complete in submission order. Changes that arrive during
//! a sync form the next batch (group commit).
//!
//! The high-water mark is a copy of the log's metadata in a separate file; it reveals a lost tail.
//!
//! On a full disk, a write uses the ballast, and then waits for space until the log is closed.
//!
//! After a failed write or sync, every later operation returns the same error. The data of a failed
//! fsync may or may not be on disk, and a retry could falsely report success.

mod engine;
mod files;
#[cfg(test)]
mod manual;
mod open;
mod options;
mod reader;
mod reclaimer;
mod state;
#[cfg(test)]
mod tests;
mod types;
mod writer;

use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;
use std::thread::JoinHandle;
use std::{fmt, io};

use bytes::Bytes;
use parking_lot::{Condvar, Mutex};

#[cfg(test)]
pub(crate) use self::manual::{ManualHooks, ManualWriter};
pub(crate) use self::options::Options;
use self::reader::Reader;
use self::state::{LogState, Operation};
pub(crate) use self::types::{
    CorruptEntries, LostTail, OnDurable, OnSync, Record, Recovered, Stats,
};
use super::error::{Action, Error, Subject};
use super::fsutil;
use super::hard_state::FIELD_BYTES_MAX;

/// An open Raft log. Dropping it flushes the queue and stops its threads.
pub(crate) struct RaftLog {
    shared: Arc<Shared>,
    /// `None` once the log is closed, like `writer`.
    reader: Mutex<Option<Arc<Reader>>>,
    writer: Mutex<Option<JoinHandle<()>>>,
    dir: PathBuf,
}

struct Shared {
    live: Mutex<LogState>,
    /// Wakes the writer thread.
    work: Condvar,
    /// Wakes submitters that wait for space in the queue.
    not_full: Condvar,
    /// Wakes a [`ManualWriter`].
    #[cfg(test)]
    on_wake: Option<Box<dyn Fn() + Send + Sync>>,
}

impl Shared {
    fn wake(&self) {
        self.work.notify_one();
        #[cfg(test)]
        if let Some(on_wake) = &self.on_wake {
            on_wake();
        }
    }
}

impl RaftLog {
    /// Appends records after the last one; they are readable at once. Like all changes, this blocks
    /// only if the disk has stalled for so long that the queue [is full](RaftLog::is_full).
    pub(crate) fn append(&self, records: Vec<Record>, done: OnDurable) {
        self.submit(Operation::Append(records), done);
    }

    /// Replaces the vote. At most [`FIELD_BYTES_MAX`] bytes.
    pub(crate) fn save_vote(&self, vote: Bytes, done: OnDurable) {
        self.submit(Operation::Vote(vote), done);
    }

    /// Replaces the vote with one whose loss is harmless. It is written with the next change.
    pub(crate) fn save_vote_later(&self, vote: Bytes) {
        let mut live = self.shared.live.lock();
        (live.vote, live.is_vote_deferred) = (Some(vote), true);
    }

    /// Saves the committed log id as a hint. It is written with the next batch or on close, so it may
    /// be stale after a crash.
    pub(crate) fn save_committed(&self, committed: Bytes) {
        if committed.len() <= FIELD_BYTES_MAX {
            self.shared.live.lock().committed = Some(committed);
        }
    }

    /// Drops every entry after `last_kept`, or all of them.
    pub(crate) fn truncate_after(&self, last_kept: Option<u64>, done: OnDurable) {
        let next = last_kept.map_or(0, |index| index.saturating_add(1));
        self.submit(Operation::Truncate { next }, done);
    }

    /// Drops all entries up to and including `upto`. If that is beyond the end, the next entry is
    /// `upto + 1`. `marker` is stored for [`RaftLog::purged_marker`]. Space is freed asynchronously.
    pub(crate) fn purge(&self, upto: u64, marker: Bytes, done: OnDurable) {
        self.submit(Operation::Purge { first: upto.saturating_add(1), marker }, done);
    }

    /// Reads entries, as many as fit into `bytes_max` but at least one if there is any in the range.
    /// Indexes outside of the log are skipped. Recent entries come from memory; for older ones this
    /// blocks on the disk.
    pub(crate) fn read(&self, range: Range<u64>, bytes_max: usize) -> Result<Vec<Record>, Error> {
        loop {
            let (cold, epoch) = {
                let live = self.shared.live.lock();
                let range = live.clamp(&range);
                if range.is_empty() || range.start >= live.cold_end() {
                    return Ok(live.recent(range, bytes_max));
                }
                (range.start..range.end.min(live.cold_end()), live.epoch)
            };
            let reader = self.reader.lock().clone();
            let read = match reader {
                Some(reader) => reader.read(cold.clone(), bytes_max),
                None => return Err(self.error(Action::Read, &closed())),
            };
            let live = self.shared.live.lock();
            if live.epoch != epoch {
                // Entries were dropped during the read, so the result may be stale.
                continue;
            }
            let mut records = read?;
            let bytes: usize = records.iter().map(|r| r.bytes.len()).sum();
            let complete = records.last().is_some_and(|r| r.index + 1 == cold.end);
            // If records were evicted during the read, the caller must request the rest again.
            if complete && live.cold_end() == cold.end {
                let rest = live.clamp(&(cold.end..range.end));
                records.extend(live.recent_within(rest, bytes_max.saturating_sub(bytes)));
            }
            return Ok(records);
        }
    }

    /// The lowest index in the log.
    #[cfg(test)]
    pub(crate) fn first_index(&self) -> Option<u64> {
        let live = self.shared.live.lock();
        (live.first < live.next).then_some(live.first)
    }

    /// The highest purged index; 0 if nothing was purged.
    pub(crate) fn purged_index(&self) -> u64 {
        self.shared.live.lock().first.saturating_sub(1)
    }

    /// The highest index in the log.
    pub(crate) fn last_index(&self) -> Option<u64> {
        let live = self.shared.live.lock();
        (live.first < live.next).then(|| live.next - 1)
    }

    /// The highest index up to which all entries are durable. Purged entries count as durable.
    pub(crate) fn durable_index(&self) -> Option<u64> {
        self.shared.live.lock().durable_end().checked_sub(1)
    }

    pub(crate) fn vote(&self) -> Option<Bytes> {
        self.shared.live.lock().vote.clone()
    }

    /// The last saved commit hint.
    pub(crate) fn committed(&self) -> Option<Bytes> {
        self.shared.live.lock().committed.clone()
    }

    /// The `marker` of the last purge: the caller's encoding of the last purged log id.
    pub(crate) fn purged_marker(&self) -> Option<Bytes> {
        self.shared.live.lock().marker.clone()
    }

    /// Whether the write queue is full, so that submitting a change would block.
    pub(crate) fn is_full(&self) -> bool {
        self.shared.live.lock().is_full()
    }

    /// The number and the size of the changes in the write queue.
    pub(crate) fn backlog(&self) -> (usize, usize) {
        let live = self.shared.live.lock();
        (live.queue.len(), live.queue_bytes)
    }

    /// A number that grows with each completed write, and whether a write is pending. It includes the
    /// syncs within a batch, because starting a new file takes several.
    pub(crate) fn write_progress(&self) -> (u64, bool) {
        let syncs = self.reader.lock().as_ref().map_or(0, |reader| reader.files().syncs());
        let live = self.shared.live.lock();
        (live.written + syncs, live.written < live.operations)
    }

    /// Queues a write that changes nothing. Like any write, it fails the log if it fails.
    pub(crate) fn probe_write(&self) {
        self.submit(Operation::Probe, Box::new(drop));
    }

    /// Reads from the newest file, after the reads that are pending. Blocks on the disk.
    pub(crate) fn probe_read(&self) -> bool {
        let reader = self.reader.lock().clone();
        reader.is_some_and(|reader| reader.probe())
    }

    /// The free space on the log's file system. May block.
    pub(crate) fn free_bytes(&self) -> io::Result<u64> {
        fsutil::free_bytes(&self.dir)
    }

    /// Why the log accepts no more writes, if it has failed.
    pub(crate) fn failure(&self) -> Option<String> {
        self.shared.live.lock().failed.as_ref().map(|(_, text)| text.clone())
    }

    /// The error of the last attempt to delete purged files, if it failed.
    pub(crate) fn reclaim_error(&self) -> Option<String> {
        self.shared.live.lock().reclaim_error.clone()
    }

    /// Fails if a file of the open log was removed, moved or replaced. May block.
    pub(super) fn check_present(&self) -> Result<(), Error> {
        let reader = self.reader.lock().clone();
        reader.map_or(Ok(()), |reader| reader.files().check_all())
    }

    /// Returns disk usage and entry count. Reads file metadata, so it may block.
    pub(crate) fn stats(&self) -> Result<Stats, Error> {
        let bytes_on_disk =
            fsutil::bytes_on_disk(&self.dir).map_err(|e| self.error(Action::Read, &e))?;
        let live = self.shared.live.lock();
        Ok(Stats { bytes_on_disk, entries: live.next - live.first })
    }

    /// Makes the log writable again after [`Recovered`] reported corruption or a lost tail, by dropping
    /// all entries up to and including `index`. The caller's verified state must include `index`, which
    /// must cover all corrupt or lost entries. After a lost tail, later entries are dropped too, and the
    /// vote comes from the high-water mark. Blocks until durable.
    pub(crate) fn reset_to(&self, index: u64, marker: Bytes) -> Result<(), Error> {
        let (sender, receiver) = std::sync::mpsc::sync_channel(1);
        let done: OnDurable = Box::new(move |result| drop(sender.send(result)));
        let first = index.saturating_add(1);
        self.submit(Operation::Reset { first, next: first, vote: None, marker }, done);
        let result = receiver.recv().unwrap_or_else(|_| Err(closed()));
        result.map_err(|e| self.error(Action::Write, &e))
    }

    /// Flushes the queue and stops the threads. Blocks on the disk; a concurrent second call does not.
    pub(crate) fn close(&self) {
        self.shared.live.lock().closing = true;
        self.shared.wake();
        self.shared.not_full.notify_all();
        // Stop the reader first, so that the writer holds the last reference and closes the engine.
        let reader = self.reader.lock().take();
        if let Some(reader) = reader {
            // Make writes fail on a full disk, so that the writer can exit.
            reader.files().space.set(false);
        }
        let writer = self.writer.lock().take();
        if let Some(writer) = writer {
            drop(writer.join());
        }
    }

    fn submit(&self, operation: Operation, done: OnDurable) {
        let mut live = self.shared.live.lock();
        while live.is_full() {
            self.shared.not_full.wait(&mut live);
        }
        if live.closing {
            drop(live);
            return done(Err(closed()));
        }
        let was_empty = live.queue.is_empty();
        live.enqueue(operation, done);
        let complete = live.queue.len() == live.wake_at_len;
        drop(live);
        if was_empty || complete {
            self.shared.wake();
        }
    }

    fn error(&self, action: Action, cause: &io::Error) -> Error {
        Error::io(Subject::RaftLog, action, &self.dir, cause)
    }
}

impl Drop for RaftLog {
    fn drop(&mut self) {
        self.close();
    }
}

impl fmt::Debug for RaftLog {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.debug_struct("RaftLog").field("dir", &self.dir).finish_non_exhaustive()
    }
}

fn closed() -> io::Error {
    io::Error::new(io::ErrorKind::BrokenPipe, "the log is closed")
}

//! The in-memory view of the log, including changes that are not on disk yet.

use std::collections::VecDeque;
use std::io;
use std::ops::Range;

use bytes::Bytes;

use super::super::hard_state::{FIELD_BYTES_MAX, HardState};
use super::{OnDurable, Record};

/// Limits of the write queue. Beyond them, submitting blocks until the disk has caught up. Proposals
/// stay far below them.
const QUEUE_LEN_MAX: usize = 8192;
const QUEUE_BYTES_MAX: usize = 256 << 20;

/// Estimated memory per record, in addition to its payload.
const RECORD_OVERHEAD: usize = 64;

/// A change to the log.
#[derive(Debug)]
pub(super) enum Operation {
    Append(Vec<Record>),
    Vote(Bytes),
    /// Changes nothing, but makes its batch write to the disk.
    Probe,
    Truncate {
        next: u64,
    },
    Purge {
        first: u64,
        marker: Bytes,
    },
    /// A purge that repairs a corrupt log. `next` and `vote` are filled in when it is enqueued.
    Reset {
        first: u64,
        next: u64,
        vote: Option<Bytes>,
        marker: Bytes,
    },
}

/// A queued change. A rejected change is queued as its error, so that callbacks run in order.
pub(super) struct Queued {
    pub(super) operation: io::Result<Operation>,
    pub(super) number: u64,
    pub(super) done: OnDurable,
}

/// Why the log rejects changes until it is reset, and what the reset must drop.
#[derive(Debug, Clone)]
pub(super) struct RequiredReset {
    pub(super) reason: String,
    /// The reset must purge all entries below this index.
    pub(super) first_min: u64,
    /// Whether the reset must also drop all later entries.
    pub(super) drop_rest: bool,
}

/// The log as reads see it, and the queue of changes that are not on disk yet.
#[derive(Default)]
pub(super) struct LogState {
    /// The lowest index not purged.
    pub(super) first: u64,
    /// One past the highest index.
    pub(super) next: u64,
    pub(super) vote: Option<Bytes>,
    /// Whether `vote` has yet to be queued, before the next change.
    pub(super) is_vote_deferred: bool,
    pub(super) committed: Option<Bytes>,
    pub(super) marker: Option<Bytes>,
    /// The newest records, consecutive and ending at `next`: all unwritten ones, plus a bounded cache.
    /// Each is paired with the number of the operation that appended it.
    recent: VecDeque<(u64, Record)>,
    recent_bytes: usize,
    /// The number of the last operation that is durable.
    pub(super) written: u64,
    /// Incremented whenever entries are dropped, so that a concurrent disk read can detect it.
    pub(super) epoch: u64,
    pub(super) queue: VecDeque<Queued>,
    pub(super) queue_bytes: usize,
    /// The writer is woken when the queue reaches this length, and when it stops being empty.
    pub(super) wake_at_len: usize,
    /// The number of the last operation that was enqueued.
    pub(super) operations: u64,
    pub(super) closing: bool,
    pub(super) failed: Option<(io::ErrorKind, String)>,
    pub(super) required_reset: Option<RequiredReset>,
    pub(super) reclaim_error: Option<String>,
}

impl LogState {
    pub(super) fn new(state: &HardState) -> LogState {
        LogState {
            first: state.first,
            next: state.next,
            vote: state.vote.clone(),
            committed: state.committed.clone(),
            marker: state.marker.clone(),
            ..LogState::default()
        }
    }

    /// Applies a change in memory and queues it for the writer, or queues its rejection.
    pub(super) fn enqueue(&mut self, operation: Operation, done: OnDurable) {
        if std::mem::take(&mut self.is_vote_deferred)
            && let Some(vote) = self.vote.clone()
        {
            self.enqueue(Operation::Vote(vote), Box::new(drop));
        }
        self.operations += 1;
        let number = self.operations;
        let operation = match self.rejection(&operation) {
            Some(rejection) => Err(rejection),
            None => Ok(self.apply(operation)),
        };
        self.queue_bytes += operation.as_ref().map_or(0, queued_size);
        self.queue.push_back(Queued { operation, number, done });
    }

    /// Whether the next change must wait. False for a closed log, which rejects it instead.
    pub(super) fn is_full(&self) -> bool {
        let full = self.queue.len() >= QUEUE_LEN_MAX || self.queue_bytes >= QUEUE_BYTES_MAX;
        full && !self.closing
    }

    /// Restricts `range` to the indexes in the log.
    pub(super) fn clamp(&self, range: &Range<u64>) -> Range<u64> {
        range.start.max(self.first)..range.end.min(self.next)
    }

    /// One past the last index of the log's durable prefix.
    pub(super) fn durable_end(&self) -> u64 {
        let durable = self.recent.partition_point(|(number, _)| *number <= self.written);
        self.recent.get(durable).map_or(self.next, |(_, record)| record.index)
    }

    /// One past the highest index that must be read from disk.
    pub(super) fn cold_end(&self) -> u64 {
        self.recent.front().map_or(self.next, |(_, record)| record.index)
    }

    /// Returns records from memory, up to `bytes_max` but at least one. `range` must not start
    /// below [`LogState::cold_end`].
    pub(super) fn recent(&self, range: Range<u64>, bytes_max: usize) -> Vec<Record> {
        let first_len = self.recent_from(range.start).next().map_or(0, |r| r.bytes.len());
        self.recent_within(range, bytes_max.max(first_len))
    }

    /// Like [`LogState::recent`], but never exceeds `bytes_max`, so it may return no record.
    pub(super) fn recent_within(&self, range: Range<u64>, bytes_max: usize) -> Vec<Record> {
        let mut left = bytes_max;
        let fits = |record: &&Record| {
            let rest = left.checked_sub(record.bytes.len());
            left = rest.unwrap_or(0);
            record.index < range.end && rest.is_some()
        };
        self.recent_from(range.start).take_while(fits).cloned().collect()
    }

    fn recent_from(&self, index: u64) -> impl Iterator<Item = &Record> {
        let skip = usize::try_from(index.saturating_sub(self.cold_end())).unwrap_or(usize::MAX);
        self.recent.iter().skip(skip).map(|(_, record)| record)
    }

    /// Marks operations up to `written` as durable, and evicts the oldest durable records over the limit.
    pub(super) fn evict(&mut self, written: u64, bytes_max: usize) {
        self.written = written;
        while self.recent_bytes > bytes_max
            && let Some((_, record)) = self.recent.pop_front_if(|(number, _)| *number <= written)
        {
            self.recent_bytes -= record_size(&record);
        }
    }

    /// Dequeues the oldest operations, up to `bytes_max` but at least one.
    pub(super) fn take(&mut self, bytes_max: usize) -> Vec<Queued> {
        let mut taken = Vec::new();
        let mut bytes = 0;
        while let Some(queued) = self.queue.pop_front() {
            let cost = queued.operation.as_ref().map_or(0, queued_size);
            if !taken.is_empty() && bytes + cost > bytes_max {
                self.queue.push_front(queued);
                break;
            }
            bytes += cost;
            taken.push(queued);
        }
        self.queue_bytes -= bytes;
        taken
    }

    /// Makes every later operation fail. Only the first failure is kept, and is returned.
    pub(super) fn record_failure(&mut self, cause: &io::Error) -> (io::ErrorKind, String) {
        self.failed.get_or_insert_with(|| (cause.kind(), cause.to_string())).clone()
    }

    /// Whether the log has never held anything.
    fn is_new(&self) -> bool {
        self.next == 0 && self.marker.is_none()
    }

    /// The index that `records` must start at. A new log starts at its first record.
    fn next_for(&self, records: &[Record]) -> u64 {
        let first = records.first().map(|record| record.index);
        first.filter(|_| self.is_new()).unwrap_or(self.next)
    }

    /// Returns the error with which `operation` must be rejected, if any.
    fn rejection(&self, operation: &Operation) -> Option<io::Error> {
        if let Some((kind, text)) = &self.failed {
            return Some(io::Error::new(*kind, text.clone()));
        }
        let invalid = |text: String| Some(io::Error::new(io::ErrorKind::InvalidInput, text));
        if let Some(reset) = &self.required_reset
            && !matches!(operation, Operation::Reset { .. })
        {
            return Some(io::Error::new(io::ErrorKind::InvalidData, reset.reason.clone()));
        }
        match operation {
            Operation::Append(records) => {
                let expected = self.next_for(records)..;
                let found = records.iter().map(|record| record.index);
                let gap = expected.zip(found).find(|(expected, found)| expected != found);
                gap.and_then(|(expected, found)| {
                    invalid(format!("entry {found} was appended, but the next index is {expected}"))
                })
            }
            Operation::Vote(bytes) => too_long(bytes),
            Operation::Truncate { next } if *next < self.first => {
                invalid(format!("cannot truncate at entry {next}: it is already purged"))
            }
            Operation::Truncate { .. } | Operation::Probe => None,
            Operation::Purge { marker, .. } => too_long(marker),
            Operation::Reset { first, marker, .. } => {
                let needed = self.required_reset.as_ref().map_or(0, |reset| reset.first_min);
                if *first < needed {
                    return invalid(format!(
                        "the reset must cover entries below {needed}, which are corrupt or lost"
                    ));
                }
                too_long(marker)
            }
        }
    }

    /// Applies a change in memory and returns it with its final bounds. The writer receives changes
    /// in this same order, so the bounds are valid on disk too.
    fn apply(&mut self, operation: Operation) -> Operation {
        match operation {
            Operation::Append(records) => {
                if self.is_new() {
                    self.first = self.next_for(&records);
                }
                for record in &records {
                    self.recent_bytes += record_size(record);
                    self.recent.push_back((self.operations, record.clone()));
                    self.next = record.index + 1;
                }
                Operation::Append(records)
            }
            Operation::Probe => Operation::Probe,
            Operation::Vote(vote) => {
                self.vote = Some(vote.clone());
                Operation::Vote(vote)
            }
            Operation::Truncate { next } => {
                let next = next.min(self.next);
                self.drop_outside(self.first, next);
                Operation::Truncate { next }
            }
            Operation::Purge { first, marker } => {
                // A purge below the current purge point keeps the newer marker.
                let (first, marker) = match self.marker.clone() {
                    Some(kept) if first <= self.first => (self.first, kept),
                    _ => (first.max(self.first), marker),
                };
                self.marker = Some(marker.clone());
                self.drop_outside(first, self.next.max(first));
                Operation::Purge { first, marker }
            }
            Operation::Reset { first, marker, .. } => {
                let drop_rest = self.required_reset.take().is_some_and(|reset| reset.drop_rest);
                let first = first.max(self.first);
                let next = if drop_rest { first } else { self.next.max(first) };
                self.marker = Some(marker.clone());
                self.drop_outside(first, next);
                Operation::Reset { first, next, vote: self.vote.clone(), marker }
            }
        }
    }

    fn drop_outside(&mut self, first: u64, next: u64) {
        self.epoch += 1;
        self.first = first;
        self.next = next;
        while let Some((_, record)) = self.recent.pop_back_if(|(_, record)| record.index >= next) {
            self.recent_bytes -= record_size(&record);
        }
        while let Some((_, record)) = self.recent.pop_front_if(|(_, record)| record.index < first) {
            self.recent_bytes -= record_size(&record);
        }
    }
}

fn too_long(field: &Bytes) -> Option<io::Error> {
    let text = "the vote or purge marker exceeds the size limit";
    (field.len() > FIELD_BYTES_MAX).then(|| io::Error::new(io::ErrorKind::InvalidInput, text))
}

fn record_size(record: &Record) -> usize {
    record.bytes.len() + RECORD_OVERHEAD
}

fn queued_size(operation: &Operation) -> usize {
    match operation {
        Operation::Append(records) => records.iter().map(record_size).sum(),
        _ => RECORD_OVERHEAD,
    }
}

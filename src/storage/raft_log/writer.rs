//! The writer thread: writes all queued operations as one batch with one fsync.

use std::io;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use parking_lot::MutexGuard;

use super::super::hard_state::HardState;
use super::super::high_water::HighWater;
use super::engine::{Batch, Failure, LogEngine};
use super::reclaimer::Reclaimer;
use super::state::{LogState, Operation, Queued};
use super::{OnSync, Shared, closed};
use crate::instrument::fault_injection::{self, Bug, FailPoint};

/// Maximum size of a batch, unless a single operation is larger.
const BATCH_BYTES_MAX: usize = 8 << 20;

/// The writer delays a batch only if it expects at least this many operations.
const GATHER_MIN: usize = 8;
/// The writer delays a batch by at most the duration of the last sync divided by this.
const GATHER_DIVISOR: u32 = 4;
/// The longest delay. After a sync so slow that this applies, even one more operation is worth it.
const GATHER_MAX: Duration = Duration::from_millis(50);

/// The state of the writer thread.
pub(super) struct Writer {
    pub(super) shared: Arc<Shared>,
    pub(super) engine: Arc<LogEngine>,
    pub(super) high_water: HighWater,
    /// `None` under a manual writer.
    pub(super) reclaimer: Option<Reclaimer>,
    /// The hard state of the last batch, which the next batch updates.
    pub(super) state: HardState,
    /// The commit hint to include in the next batch.
    pub(super) commit_hint: Option<Bytes>,
    /// The high-water mark's sequence number at startup. A reset continues above it.
    pub(super) sequence_min: u64,
    /// Size limit of the in-memory cache of recent records.
    pub(super) tail_bytes_max: usize,
    pub(super) on_sync: OnSync,
    pub(super) batch: Batch,
    pub(super) expected: ExpectedBatch,
}

/// The expected size of the next batch, and how long to wait for it.
pub(super) struct ExpectedBatch {
    /// The operations of the last batch, plus those that were queued while it was written.
    pub(super) operations: usize,
    pub(super) until: Instant,
}

impl Writer {
    /// Writes batches until the log is closed and the queue is empty.
    pub(super) fn run(mut self) {
        let _guard = CloseGuard(self.shared.clone());
        while let Some(pending) = self.take() {
            let purges = pending.iter().any(|queued| is_purge(&queued.operation));
            let usable = self.write_batch(pending);
            if let Some(reclaimer) = self.reclaimer.as_ref().filter(|_| purges && usable) {
                reclaimer.trigger();
            }
        }
        self.finish();
    }

    /// Waits for the next batch. Returns `None` once the log is closed and the queue is empty.
    fn take(&mut self) -> Option<Vec<Queued>> {
        let mut live = self.shared.live.lock();
        while live.queue.is_empty() {
            if live.closing {
                return None;
            }
            self.shared.work.wait(&mut live);
        }
        drop(self.gather(live));
        Some(self.take_queued(BATCH_BYTES_MAX))
    }

    /// Dequeues up to `bytes_max` bytes of operations without waiting.
    pub(super) fn take_queued(&mut self, bytes_max: usize) -> Vec<Queued> {
        let mut live = self.shared.live.lock();
        let mut pending = live.take(bytes_max);
        // The hint may refer to entries that are still queued, so use it only once none are.
        if live.queue.is_empty() {
            self.commit_hint.clone_from(&live.committed);
        }
        drop(live);
        self.shared.not_full.notify_all();
        if fault_injection::bug(Bug::AckBeforeFsync) {
            acknowledge_early(&mut pending);
        }
        pending
    }

    /// Briefly waits for the expected number of operations. Clients of the last batch are about to submit
    /// again; otherwise they and those already queued would alternate in half-size batches.
    fn gather<'a>(&self, mut live: MutexGuard<'a, LogState>) -> MutexGuard<'a, LogState> {
        let expected = self.expected.operations;
        if expected < GATHER_MIN {
            return live;
        }
        live.wake_at_len = expected;
        while live.queue.len() < expected && live.queue_bytes < BATCH_BYTES_MAX && !live.closing {
            let left = self.expected.until.saturating_duration_since(Instant::now());
            if left.is_zero() {
                break;
            }
            self.shared.work.wait_for(&mut live, left);
        }
        live.wake_at_len = 0;
        live
    }

    /// Writes and syncs a batch, and runs its callbacks. Returns whether the engine is still usable.
    pub(super) fn write_batch(&mut self, pending: Vec<Queued>) -> bool {
        let start = Instant::now();
        let last = pending.last().map_or(0, |queued| queued.number);
        let written = self.write(&pending);
        let elapsed = start.elapsed();
        let mut live = self.shared.live.lock();
        match written {
            Ok(Written { synced, records, bytes }) => {
                live.evict(last, self.tail_bytes_max);
                let delay = (elapsed / GATHER_DIVISOR).min(GATHER_MAX);
                let operations =
                    if delay < GATHER_MAX { pending.len() + live.queue.len() } else { usize::MAX };
                drop(live);
                for queued in pending {
                    (queued.done)(queued.operation.map(drop));
                }
                self.expected = ExpectedBatch { operations, until: Instant::now() + delay };
                if synced {
                    (self.on_sync)(elapsed, records, bytes);
                }
                true
            }
            Err(Failure { cause, fatal }) => {
                let (kind, text) = live.record_failure(&cause);
                drop(live);
                for queued in pending {
                    let result = queued.operation.and_then(|_| Err(io::Error::new(kind, &*text)));
                    (queued.done)(result);
                }
                !fatal
            }
        }
    }

    fn write(&mut self, pending: &[Queued]) -> Result<Written, Failure> {
        let not_fatal = |cause| Failure { cause, fatal: false };
        if let Some((kind, text)) = &self.shared.live.lock().failed
            && pending.iter().any(|queued| queued.operation.is_ok())
        {
            return Err(not_fatal(io::Error::new(*kind, text.clone())));
        }
        let mut changed = false;
        for operation in pending.iter().filter_map(|queued| queued.operation.as_ref().ok()) {
            changed |= self.add(operation).map_err(not_fatal)?;
        }
        if !changed {
            if pending.iter().any(|queued| matches!(queued.operation, Ok(Operation::Probe))) {
                self.high_water.probe().map_err(not_fatal)?;
                self.engine.check_newest()?;
            }
            return Ok(Written::default());
        }
        let (records, bytes) = (self.batch.records, self.batch.bytes);
        self.state.sequence += 1;
        self.state.committed.clone_from(&self.commit_hint);
        self.batch.put_hard_state(&self.state).map_err(not_fatal)?;
        fault_injection::at(FailPoint::LogFsyncBefore).map_err(not_fatal)?;
        self.engine.write(&mut self.batch, true)?;
        fault_injection::at(FailPoint::LogFsyncAfter).map_err(not_fatal)?;
        self.high_water.record(&self.state).map_err(not_fatal)?;
        Ok(Written { synced: true, records, bytes })
    }

    /// Adds one operation to the batch. Returns whether it needs a write.
    fn add(&mut self, operation: &Operation) -> io::Result<bool> {
        match operation {
            Operation::Append(records) => {
                if let (Some(first), 0, None) =
                    (records.first(), self.state.next, &self.state.marker)
                {
                    (self.state.first, self.state.next) = (first.index, first.index);
                }
                if records.first().is_some_and(|record| record.index != self.state.next) {
                    return Err(io::Error::other(
                        "internal error: the appended entries do not follow the log's last index (a bug)",
                    ));
                }
                for record in records {
                    self.batch.append(record);
                    self.state.next = record.index + 1;
                }
                return Ok(!records.is_empty());
            }
            Operation::Probe => return Ok(false),
            Operation::Vote(_) if fault_injection::bug(Bug::VoteNotStored) => return Ok(false),
            Operation::Vote(vote) => self.state.vote = Some(vote.clone()),
            Operation::Truncate { next } => {
                self.batch.break_sequence()?;
                self.state.next = *next;
            }
            Operation::Purge { first, marker } => {
                fault_injection::at(FailPoint::PurgeBefore)?;
                self.batch.purge(*first)?;
                self.state.first = *first;
                self.state.next = self.state.next.max(*first);
                self.state.marker = Some(marker.clone());
            }
            Operation::Reset { first, next, vote, marker } => {
                self.batch.purge(*first)?;
                self.state.sequence = self.state.sequence.max(self.sequence_min);
                (self.state.first, self.state.next) = (*first, *next);
                self.state.vote.clone_from(vote);
                self.state.marker = Some(marker.clone());
            }
        }
        Ok(true)
    }

    /// Writes the last commit hint, and closes the high-water mark and the engine.
    pub(super) fn finish(mut self) {
        drop(self.reclaimer.take());
        let usable = !self.engine.is_broken();
        let live = self.shared.live.lock();
        let unchanged = live.committed == self.state.committed;
        let idle = unchanged || live.required_reset.is_some() || live.failed.is_some();
        let committed = live.committed.clone();
        drop(live);
        if usable && !idle {
            self.state.committed = committed;
            self.state.sequence += 1;
            // The hint is optional, so errors are ignored.
            if self.batch.put_hard_state(&self.state).is_ok() {
                drop(self.engine.write(&mut self.batch, false));
            }
        }
        drop(self.high_water);
        if usable {
            drop(self.engine);
        } else {
            // Closing the engine would retry the failed sync.
            std::mem::forget(self.engine);
        }
    }
}

/// The result of writing one batch.
#[derive(Default)]
struct Written {
    synced: bool,
    records: usize,
    bytes: usize,
}

pub(super) fn is_purge(operation: &io::Result<Operation>) -> bool {
    matches!(operation, Ok(Operation::Purge { .. } | Operation::Reset { .. }))
}

/// Injected bug: acknowledges appends before the fsync.
fn acknowledge_early(pending: &mut [Queued]) {
    for queued in pending.iter_mut().filter(|q| matches!(q.operation, Ok(Operation::Append(_)))) {
        std::mem::replace(&mut queued.done, Box::new(|_| {}))(Ok(()));
    }
}

/// Closes the log and fails all queued operations when the writer exits, even by a panic.
pub(super) struct CloseGuard(pub(super) Arc<Shared>);

impl Drop for CloseGuard {
    fn drop(&mut self) {
        let mut live = self.0.live.lock();
        live.closing = true;
        let rest = std::mem::take(&mut live.queue);
        live.queue_bytes = 0;
        drop(live);
        self.0.not_full.notify_all();
        for queued in rest {
            (queued.done)(Err(closed()));
        }
    }
}

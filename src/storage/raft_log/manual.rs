//! Runs the log writer step by step without a thread, for the simulator and its virtual time.

use std::path::Path;

use super::RaftLog;
use super::state::Queued;
use super::writer::{CloseGuard, Writer};

/// Callbacks through which a test replaces the writer thread.
pub(crate) struct ManualHooks {
    /// Called whenever there may be work.
    pub(crate) on_wake: Box<dyn Fn() + Send + Sync>,
    /// Called once when the log is opened, with the writer to drive.
    pub(crate) on_open: Box<dyn FnOnce(ManualWriter) + Send>,
}

/// A log writer that the caller drives one batch at a time. Dropping it without
/// [`ManualWriter::finish`] leaves the log as a process crash would.
pub(crate) struct ManualWriter {
    writer: Writer,
    _guard: CloseGuard,
}

/// Operations that were dequeued to be written as one batch.
pub(crate) struct PendingBatch(Vec<Queued>);

impl RaftLog {
    /// Whether the log's files are below this directory.
    pub(crate) fn is_below(&self, dir: &Path) -> bool {
        self.dir.starts_with(dir)
    }

    /// Whether reading this entry needs the disk.
    pub(crate) fn is_cold(&self, index: u64) -> bool {
        let live = self.shared.live.lock();
        (live.first..live.cold_end()).contains(&index)
    }
}

impl ManualWriter {
    pub(super) fn new(writer: Writer) -> ManualWriter {
        let guard = CloseGuard(writer.shared.clone());
        ManualWriter { writer, _guard: guard }
    }

    /// Dequeues up to `bytes_max` bytes, but at least one operation. Returns `None` if the queue is empty.
    pub(crate) fn take(&mut self, bytes_max: usize) -> Option<PendingBatch> {
        let batch = self.writer.take_queued(bytes_max);
        (!batch.is_empty()).then_some(PendingBatch(batch))
    }

    /// Writes and syncs a batch, and runs its callbacks. Returns whether the engine is still usable.
    pub(crate) fn write_batch(&mut self, batch: PendingBatch) -> bool {
        let purges = batch.0.iter().any(|queued| super::writer::is_purge(&queued.operation));
        let usable = self.writer.write_batch(batch.0);
        if !usable || !purges {
            return usable;
        }
        super::reclaimer::reclaim(&self.writer.engine, &self.writer.shared);
        !self.writer.engine.is_broken()
    }

    /// Syncs the high-water mark if it has changed.
    pub(crate) fn sync_mark(&self) {
        self.writer.high_water.sync_manually();
    }

    /// Whether the log is closed and its queue is empty.
    pub(crate) fn is_done(&self) -> bool {
        let live = self.writer.shared.live.lock();
        live.closing && live.queue.is_empty()
    }

    /// Shuts down cleanly, as the writer thread would.
    pub(crate) fn finish(self) {
        self.writer.high_water.sync_manually();
        self.writer.finish();
    }
}

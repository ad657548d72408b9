//! The audit log's queue, and the writer thread that retries each write until it succeeds.

use std::time::Duration;

use parking_lot::{Condvar, Mutex};
use serde_json::json;
use tokio::sync::Notify;

use super::file::Destination;
use super::line::{Line, render};
use crate::limits::AUDIT_QUEUE_BYTES_MAX;
use crate::telemetry::line_queue::{LineQueue, wait_for_flush};

/// Delay before retrying a failed write.
const RETRY_PAUSE: Duration = Duration::from_millis(200);

/// The health of the audit log.
#[derive(Debug, Clone, Copy)]
pub(crate) struct AuditHealth {
    /// Whether the last write succeeded and the queue is not full.
    pub(crate) up: bool,
    /// Lines dropped since startup.
    pub(crate) lost: u64,
}

/// Passes audit lines to the writer thread, and lets requests wait until their line is written.
pub(super) struct Queue {
    replica: String,
    pub(super) required: bool,
    inner: Mutex<Inner>,
    has_work: Condvar,
    /// Notified after every write attempt.
    progress: Notify,
}

struct Inner {
    lines: LineQueue,
    failing: bool,
    reopen: bool,
}

impl Queue {
    pub(super) fn new(replica: String, required: bool) -> Queue {
        let lines = LineQueue::new(AUDIT_QUEUE_BYTES_MAX);
        let inner = Mutex::new(Inner { lines, failing: false, reopen: false });
        Queue { replica, required, inner, has_work: Condvar::new(), progress: Notify::new() }
    }

    /// Queues the line of a request and returns its sequence number, or `None` if it was dropped.
    pub(super) fn push(&self, line: &Line) -> Option<u64> {
        // Required lines may exceed the capacity, but only by the requests in flight: new writes
        // are rejected while the queue is full.
        self.push_text(render(&self.replica, line), self.required && line.id.is_some())
    }

    /// Queues a line that no request waits for, unless the queue is full. Returns its size.
    pub(super) fn offer(&self, line: &Line) -> usize {
        let text = render(&self.replica, line);
        let bytes = text.len();
        self.push_text(text, false);
        bytes
    }

    /// The bytes that can be queued while half of the capacity stays free for the lines of requests.
    pub(super) fn spare_bytes(&self) -> usize {
        (AUDIT_QUEUE_BYTES_MAX / 2).saturating_sub(self.inner.lock().lines.bytes())
    }

    fn push_text(&self, text: Vec<u8>, must_keep: bool) -> Option<u64> {
        let lines = &mut self.inner.lock().lines;
        if lines.is_full() && !must_keep {
            lines.count_dropped();
            // Back off exponentially, so as not to flood the main log.
            if lines.dropped().is_power_of_two() {
                tracing::error!(
                    lines = lines.dropped(),
                    "audit log queue is full, dropping lines; check the destination of --audit.log"
                );
            }
            return None;
        }
        lines.push_gap(|lost| render(&self.replica, json!({ "lost": lost })));
        self.has_work.notify_one();
        Some(lines.push(text))
    }

    pub(super) fn health(&self) -> AuditHealth {
        let inner = self.inner.lock();
        AuditHealth { up: !inner.failing && !inner.lines.is_full(), lost: inner.lines.dropped() }
    }

    /// Makes the writer thread close and reopen the file.
    pub(super) fn reopen(&self) {
        self.inner.lock().reopen = true;
        self.has_work.notify_one();
    }

    /// Returns true once the line `sequence` is written, or false as soon as writes are failing.
    pub(super) async fn wait_written(&self, sequence: u64) -> bool {
        loop {
            let progress = self.progress.notified();
            match &*self.inner.lock() {
                inner if inner.lines.is_written(sequence) => return true,
                inner if inner.failing => return false,
                _ => {}
            }
            progress.await;
        }
    }

    /// Blocks until all lines are written or `timeout` has passed. Returns how many are unwritten.
    pub(super) fn flush(&self, timeout: Duration) -> u64 {
        let pending = || self.inner.lock().lines.pending();
        wait_for_flush(timeout, || pending() == 0);
        pending()
    }

    /// The writer thread's loop; never returns.
    pub(super) fn run(&self, mut destination: Destination) {
        loop {
            let batch = self.next_batch(destination.batch_bytes());
            let mut rest = batch.as_slice();
            loop {
                if std::mem::take(&mut self.inner.lock().reopen) {
                    destination.close();
                }
                let Err(err) = destination.write(&mut rest) else { break };
                if !std::mem::replace(&mut self.inner.lock().failing, true) {
                    tracing::error!(err = %err, "cannot write the audit log; buffering and retrying");
                }
                self.progress.notify_waiters();
                std::thread::sleep(RETRY_PAUSE);
            }
            let mut inner = self.inner.lock();
            inner.lines.mark_written();
            if std::mem::take(&mut inner.failing) {
                tracing::info!("audit log writes have recovered");
            }
            drop(inner);
            self.progress.notify_waiters();
        }
    }

    /// Blocks until there is work, and returns the next line and all that fit in `bytes_max` with
    /// it. The batch is empty if the only work is to reopen the file.
    fn next_batch(&self, bytes_max: usize) -> Vec<u8> {
        let mut inner = self.inner.lock();
        self.has_work.wait_while(&mut inner, |inner| inner.lines.pending() == 0 && !inner.reopen);
        inner.lines.push_gap(|lost| render(&self.replica, json!({ "lost": lost })));
        let mut batch = Vec::new();
        while let Some(line) =
            inner.lines.pop_if(|line| batch.is_empty() || batch.len() + line.len() <= bytes_max)
        {
            batch.extend(line);
        }
        batch
    }
}

//! The bounded queue of finished spans that wait for export.
//!
//! It replaces the SDK's batch processor, which does not report how many spans it drops.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use opentelemetry_sdk::error::{OTelSdkError, OTelSdkResult};
use opentelemetry_sdk::trace::{SpanData, SpanProcessor};
use parking_lot::{Condvar, Mutex};
use tokio::sync::Notify;

use super::span::DISCARDED;
use crate::limits::SPANS_FLUSH_TIMEOUT;

/// The number of spans exported, and of those dropped for each reason.
#[derive(Debug, Clone, Copy, Default)]
pub(in crate::telemetry) struct SpanCounts {
    pub(in crate::telemetry) exported: u64,
    pub(in crate::telemetry) export_failed: u64,
    pub(in crate::telemetry) queue_full: u64,
    pub(in crate::telemetry) rejected: u64,
}

#[derive(Debug)]
pub(super) struct Queue {
    len_max: usize,
    batch_len: usize,
    /// How long spans wait for a batch to fill.
    delay: Duration,
    state: Mutex<State>,
    /// Notified when a batch is ready for export.
    due: Notify,
    batch_finished: Condvar,
}

#[derive(Debug, Default)]
struct State {
    waiting: VecDeque<SpanData>,
    in_flight: u64,
    flushing: bool,
    counts: SpanCounts,
}

impl Queue {
    pub(super) fn new(len_max: usize, batch_len: usize, delay: Duration) -> Queue {
        let due = Notify::new();
        let batch_finished = Condvar::new();
        Queue { len_max, batch_len, delay, state: Mutex::default(), due, batch_finished }
    }

    fn push(&self, span: SpanData) {
        let mut state = self.state.lock();
        if state.waiting.len() >= self.len_max {
            state.counts.queue_full += 1;
            return;
        }
        state.waiting.push_back(span);
        self.wake_if_due(&state);
    }

    fn wake_if_due(&self, state: &State) {
        let threshold = if state.flushing || self.delay.is_zero() { 1 } else { self.batch_len };
        if state.in_flight == 0 && state.waiting.len() >= threshold {
            self.due.notify_one();
        }
    }

    /// Waits for a full batch, or returns a partial one after the delay. Never returns an empty batch.
    pub(super) async fn take(&self) -> Vec<SpanData> {
        // Without a delay every span notifies, and a timer would only spin.
        let delay = if self.delay.is_zero() { Duration::MAX } else { self.delay };
        loop {
            let _elapsed = tokio::time::timeout(delay, self.due.notified()).await;
            let mut state = self.state.lock();
            let len = state.waiting.len().min(self.batch_len);
            if len > 0 {
                state.in_flight = len as u64;
                return state.waiting.drain(..len).collect();
            }
        }
    }

    /// Records the outcome of the batch last returned by `take`: the number of spans that the
    /// collector rejected, or `None` if the export failed.
    pub(super) fn finish_batch(&self, rejected: Option<u64>) {
        let mut state = self.state.lock();
        let spans = std::mem::take(&mut state.in_flight);
        if let Some(rejected) = rejected {
            state.counts.rejected += rejected.min(spans);
            state.counts.exported += spans.saturating_sub(rejected);
        } else {
            state.counts.export_failed += spans;
        }
        self.wake_if_due(&state);
        self.batch_finished.notify_all();
    }

    /// Triggers the export of all queued spans and blocks until it ends. Returns false on timeout.
    pub(super) fn flush(&self, timeout: Duration) -> bool {
        let mut state = self.state.lock();
        state.flushing = true;
        self.wake_if_due(&state);
        let busy = |state: &mut State| state.in_flight > 0 || !state.waiting.is_empty();
        let waited = self.batch_finished.wait_while_for(&mut state, busy, timeout);
        state.flushing = false;
        !waited.timed_out()
    }

    pub(super) fn counts(&self) -> SpanCounts {
        self.state.lock().counts
    }
}

/// The SDK span processor that feeds the queue.
#[derive(Debug)]
pub(super) struct QueueProcessor(pub(super) Arc<Queue>);

impl SpanProcessor for QueueProcessor {
    fn on_start(&self, _: &mut opentelemetry_sdk::trace::Span, _: &opentelemetry::Context) {}

    fn on_end(&self, span: SpanData) {
        if span.attributes.iter().all(|attribute| attribute.key.as_str() != DISCARDED) {
            self.0.push(span);
        }
    }

    fn force_flush(&self) -> OTelSdkResult {
        self.shutdown_with_timeout(SPANS_FLUSH_TIMEOUT)
    }

    fn shutdown_with_timeout(&self, timeout: Duration) -> OTelSdkResult {
        self.0.flush(timeout).then_some(()).ok_or(OTelSdkError::Timeout(timeout))
    }
}

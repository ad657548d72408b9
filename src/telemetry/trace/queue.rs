//! Spans that wait for the collector, and the count of what became of each.
//!
//! The SDK has such a queue, but tells nobody how much it drops.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use opentelemetry_sdk::error::{OTelSdkError, OTelSdkResult};
use opentelemetry_sdk::trace::{SpanData, SpanProcessor};
use parking_lot::{Condvar, Mutex};
use tokio::sync::Notify;

use super::span::DISCARDED;
use crate::limits::SPANS_FLUSH_TIMEOUT;

/// Spans by what became of them.
#[derive(Debug, Clone, Copy, Default)]
pub(in crate::telemetry) struct Counts {
    pub(in crate::telemetry) exported: u64,
    pub(in crate::telemetry) export_failed: u64,
    pub(in crate::telemetry) queue_full: u64,
}

#[derive(Debug)]
pub(super) struct Queue {
    len_max: usize,
    batch_len: usize,
    state: Mutex<State>,
    due: Notify,
    settled: Condvar,
}

#[derive(Debug, Default)]
struct State {
    waiting: VecDeque<SpanData>,
    under_way: u64,
    flushing: bool,
    counts: Counts,
}

impl Queue {
    pub(super) fn new(len_max: usize, batch_len: usize) -> Queue {
        let (due, settled) = (Notify::new(), Condvar::new());
        Queue { len_max, batch_len, state: Mutex::default(), due, settled }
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
        let enough = if state.flushing { 1 } else { self.batch_len };
        if state.under_way == 0 && state.waiting.len() >= enough {
            self.due.notify_one();
        }
    }

    /// A full batch, or what there is after `delay`; never an empty one.
    pub(super) async fn take(&self, delay: Duration) -> Vec<SpanData> {
        loop {
            let _elapsed = tokio::time::timeout(delay, self.due.notified()).await;
            let mut state = self.state.lock();
            let len = state.waiting.len().min(self.batch_len);
            if len > 0 {
                state.under_way = len as u64;
                return state.waiting.drain(..len).collect();
            }
        }
    }

    /// Counts the batch that was taken last.
    pub(super) fn settle(&self, exported: bool) {
        let mut state = self.state.lock();
        let spans = std::mem::take(&mut state.under_way);
        if exported {
            state.counts.exported += spans;
        } else {
            state.counts.export_failed += spans;
        }
        self.wake_if_due(&state);
        self.settled.notify_all();
    }

    /// Has everything sent now; whether that was over in time.
    pub(super) fn flush(&self, patience: Duration) -> bool {
        let mut state = self.state.lock();
        state.flushing = true;
        self.wake_if_due(&state);
        let busy = |state: &mut State| state.under_way > 0 || !state.waiting.is_empty();
        let waited = self.settled.wait_while_for(&mut state, busy, patience);
        state.flushing = false;
        !waited.timed_out()
    }

    pub(super) fn counts(&self) -> Counts {
        self.state.lock().counts
    }
}

/// The queue as the SDK sees it.
#[derive(Debug)]
pub(super) struct Intake(pub(super) Arc<Queue>);

impl SpanProcessor for Intake {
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

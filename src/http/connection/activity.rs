//! What a client connection is doing, and whether it holds up others.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};

use futures_util::task::AtomicWaker;

use crate::memory::{self, Use};

/// During how many shortages, of about 0.1 s, a client may keep others waiting: for each request, and
/// before its first.
const SHORTAGES_PER_REQUEST: u32 = 25;
const SHORTAGES_UNUSED: u32 = 5;

/// The request activity of a connection, shared between its socket and its requests.
#[derive(Debug, Default)]
pub(in crate::http) struct Activity {
    in_progress: AtomicUsize,
    /// Number of requests started so far. A change signals the socket to restart its timers.
    pub(super) requests_started: AtomicU64,
    /// Whether reading a request head timed out.
    pub(super) header_too_slow: AtomicBool,
    /// Wakes a pending read when a request ends, which may happen in another task.
    pub(super) request_end_waker: AtomicWaker,
    /// Whether the last read, and the last write, had to wait for the client.
    pub(super) awaits_input: AtomicBool,
    pub(super) awaits_reader: AtomicBool,
}

/// Marks a request as in progress on its connection until dropped.
#[derive(Debug)]
pub(in crate::http) struct InProgress(Arc<Activity>);

impl Activity {
    /// Records that a request head has arrived.
    pub(in crate::http) fn begin(self: &Arc<Self>) -> InProgress {
        self.in_progress.fetch_add(1, Ordering::Relaxed);
        self.requests_started.fetch_add(1, Ordering::Relaxed);
        InProgress(Arc::clone(self))
    }

    /// Whether no request is in progress, so the next bytes belong to a request head.
    pub(super) fn is_idle(&self) -> bool {
        self.in_progress.load(Ordering::Relaxed) == 0
    }

    /// Completes once the client has been slow for too long, with memory that others are waiting for.
    pub(in crate::http) async fn holds_up_others(&self) {
        let (mut request, mut shortages) = (0, 0);
        while shortages < if request == 0 { SHORTAGES_UNUSED } else { SHORTAGES_PER_REQUEST } {
            memory::next_shortage().await;
            let current = self.requests_started.load(Ordering::Relaxed);
            if std::mem::replace(&mut request, current) != current {
                shortages = 0;
            }
            let held_up: &[Use] = match [&self.awaits_reader, &self.awaits_input]
                .map(|it| it.load(Ordering::Relaxed))
            {
                [true, _] => &[Use::Connection, Use::Reading, Use::Writing],
                [_, true] if self.is_idle() => &[Use::Connection],
                [_, true] => &[Use::Connection, Use::SmallPush, Use::LargePush, Use::Writing],
                _ => &[],
            };
            shortages += u32::from(held_up.iter().copied().any(memory::is_waiting));
        }
    }

    /// Whether the connection was closed by the header timeout.
    pub(in crate::http) fn header_was_too_slow(&self) -> bool {
        self.header_too_slow.load(Ordering::Relaxed)
    }
}

impl Drop for InProgress {
    fn drop(&mut self) {
        self.0.in_progress.fetch_sub(1, Ordering::Relaxed);
        self.0.request_end_waker.wake();
    }
}

//! What a client connection is doing.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};

use futures_util::task::AtomicWaker;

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
    /// The bytes read and written since this was last reset.
    pub(super) transferred: AtomicU64,
    /// Whether the last response is compressed.
    pub(super) is_compressed: AtomicBool,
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

    /// Whether the connection was closed by the header timeout.
    pub(in crate::http) fn header_was_too_slow(&self) -> bool {
        self.header_too_slow.load(Ordering::Relaxed)
    }
}

impl InProgress {
    pub(in crate::http) fn set_compressed(&self, is_compressed: bool) {
        self.0.is_compressed.store(is_compressed, Ordering::Relaxed);
    }
}

impl Clone for InProgress {
    fn clone(&self) -> InProgress {
        self.0.in_progress.fetch_add(1, Ordering::Relaxed);
        InProgress(Arc::clone(&self.0))
    }
}

impl Drop for InProgress {
    fn drop(&mut self) {
        self.0.in_progress.fetch_sub(1, Ordering::Relaxed);
        self.0.request_end_waker.wake();
    }
}

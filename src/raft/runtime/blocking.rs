//! Runs blocking disk I/O without stalling other tasks.
//!
//! On a single-threaded runtime, which only tests use, the work runs inline. Simulated time stands
//! still meanwhile, so the order of events depends only on the seed.

use std::io;

use tokio::runtime::{Handle, RuntimeFlavor};

fn is_multi_threaded() -> bool {
    Handle::try_current().is_ok_and(|it| it.runtime_flavor() != RuntimeFlavor::CurrentThread)
}

/// Runs short blocking work on this thread, and moves other tasks to another thread.
pub(in crate::raft) fn in_place<T>(work: impl FnOnce() -> T) -> T {
    if is_multi_threaded() { tokio::task::block_in_place(work) } else { work() }
}

/// Drops a large value on a blocking thread.
pub(in crate::raft) fn drop_in_background(large: impl Send + 'static) {
    if is_multi_threaded() {
        tokio::task::spawn_blocking(move || drop(large));
    }
}

/// Runs long blocking work on a blocking thread. An error means that the work panicked.
pub(in crate::raft) async fn spawn_blocking<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> io::Result<T> {
    if is_multi_threaded() {
        tokio::task::spawn_blocking(work).await.map_err(io::Error::other)
    } else {
        Ok(work())
    }
}

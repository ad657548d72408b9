//! Runs blocking disk I/O without stalling other tasks.
//!
//! On a single-threaded runtime, which only tests use, the work runs inline. Simulated time stands
//! still meanwhile, so the order of events depends only on the seed.
//!
//! Tokio compiles its task machinery again for each type of closure, so these functions erase that type.

use std::io;

use tokio::runtime::{Handle, RuntimeFlavor};
use tokio::sync::oneshot;
use tokio::task::JoinHandle;

fn is_multi_threaded() -> bool {
    Handle::try_current().is_ok_and(|it| it.runtime_flavor() != RuntimeFlavor::CurrentThread)
}

/// Runs short blocking work on this thread, and moves other tasks to another thread.
pub(crate) fn in_place<T>(work: impl FnOnce() -> T) -> T {
    let (mut work, mut result) = (Some(work), None);
    run_in_place(&mut || result = work.take().map(|work| work()));
    result.expect("the work has run")
}

fn run_in_place(work: &mut dyn FnMut()) {
    if is_multi_threaded() { tokio::task::block_in_place(work) } else { work() }
}

fn run_in_background(work: Box<dyn FnOnce() + Send>) -> JoinHandle<()> {
    tokio::task::spawn_blocking(work)
}

/// Drops a large value on a blocking thread.
pub(crate) fn drop_in_background(large: impl Send + 'static) {
    if is_multi_threaded() {
        run_in_background(Box::new(move || drop(large)));
    }
}

/// Runs long blocking work on a blocking thread. An error means that the work panicked.
pub(crate) async fn spawn_blocking<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> io::Result<T> {
    if is_multi_threaded() {
        let (sender, result) = oneshot::channel();
        run_in_background(Box::new(move || drop(sender.send(work())))).await?;
        result.await.map_err(io::Error::other)
    } else {
        Ok(work())
    }
}

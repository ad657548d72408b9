//! The background threads of load generators and monitors.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{self, JoinHandle};
use std::time::Duration;

/// Threads that run until they are stopped or dropped, and each return a `T`.
#[derive(Default)]
pub(crate) struct Workers<T> {
    stop: Arc<AtomicBool>,
    threads: Vec<JoinHandle<T>>,
}

impl<T: Send + 'static> Workers<T> {
    /// Starts a thread. `work` must return once its argument is set.
    pub(crate) fn spawn(&mut self, work: impl FnOnce(&AtomicBool) -> T + Send + 'static) {
        let stop = Arc::clone(&self.stop);
        self.threads.push(thread::spawn(move || work(&stop)));
    }

    pub(crate) fn has_any_exited(&self) -> bool {
        self.threads.iter().any(JoinHandle::is_finished)
    }

    /// Stops the threads, and returns the result or the panic of each.
    pub(crate) fn stop(&mut self) -> Vec<thread::Result<T>> {
        self.stop.store(true, Ordering::Relaxed);
        self.threads.drain(..).map(JoinHandle::join).collect()
    }

    /// Stops the threads and returns their results. Panics if a thread did.
    pub(crate) fn finish(mut self) -> Vec<T> {
        self.stop().into_iter().map(Result::unwrap).collect()
    }
}

impl Workers<usize> {
    /// Starts a thread that sums the counts that `action` returns, with `pause` between the calls.
    pub(crate) fn repeat(&mut self, pause: Duration, action: impl Fn() -> usize + Send + 'static) {
        self.spawn(move |stop| {
            let mut total = 0;
            while !stop.load(Ordering::Relaxed) {
                total += action();
                thread::sleep(pause);
            }
            total
        });
    }
}

impl<T> Drop for Workers<T> {
    /// Does not wait, because a thread may be blocked on a server that never responds.
    fn drop(&mut self) {
        self.stop.store(true, Ordering::Relaxed);
    }
}

//! Repeats an action on background threads while a fault lasts.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::Duration;

#[derive(Default)]
pub(super) struct Repeater {
    stop: Arc<AtomicBool>,
    threads: Vec<JoinHandle<usize>>,
}

impl Repeater {
    /// Starts a thread that calls `action`, which returns a count, with `pause` between the calls.
    pub(super) fn spawn(&mut self, pause: Duration, action: impl Fn() -> usize + Send + 'static) {
        let stop = Arc::clone(&self.stop);
        self.threads.push(std::thread::spawn(move || {
            let mut total = 0;
            while !stop.load(Ordering::Relaxed) {
                total += action();
                std::thread::sleep(pause);
            }
            total
        }));
    }

    /// Stops all threads, and returns the sum of their counts.
    pub(super) fn stop(&mut self) -> usize {
        self.stop.store(true, Ordering::Relaxed);
        // A thread that panicked has already printed its message.
        self.threads.drain(..).map(|thread| thread.join().unwrap_or(0)).sum()
    }
}

impl Drop for Repeater {
    fn drop(&mut self) {
        self.stop();
    }
}

//! Simulated disk latency: a task that stands in for the log's writer thread.

use std::fmt;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use tokio::sync::Notify;
use tokio::time::{Instant, sleep_until};

use super::random::Random;
use crate::storage::{ManualHooks, ManualWriter, power};

/// How long the high-water mark lags behind the log.
const MARK_LAG: Duration = Duration::from_millis(100);

/// One run of a replica's process, from start to crash.
#[derive(Clone)]
pub(crate) struct Process {
    disk: PathBuf,
    ended: Arc<AtomicBool>,
}

impl Process {
    pub(super) fn new(disk: PathBuf) -> Process {
        Process { disk, ended: Arc::default() }
    }

    /// Whether the process is alive: neither killed nor stopped by a power cut during a write.
    pub(super) fn is_alive(&self) -> bool {
        !self.ended.load(Ordering::Relaxed) && !power::is_powered_off(&self.disk)
    }

    pub(super) fn kill(&self) {
        self.ended.store(true, Ordering::Relaxed);
    }
}

/// The fsync latency of a simulated disk.
pub(super) struct DiskLatency {
    random: Arc<Random>,
    stall_micros: AtomicU64,
}

impl DiskLatency {
    pub(super) fn new(random: Arc<Random>) -> DiskLatency {
        DiskLatency { random, stall_micros: AtomicU64::new(0) }
    }

    /// Adds `time` to every sync from now on.
    pub(super) fn stall(&self, time: Duration) {
        self.stall_micros.store(u64::try_from(time.as_micros()).unwrap(), Ordering::Relaxed);
    }

    /// The size limit of the next batch. Half of the batches hold one operation, as with large bodies.
    fn batch_bytes(&self) -> usize {
        if self.random.permille(500) { 1 } else { usize::MAX }
    }

    fn sync_time(&self) -> Duration {
        let stall = Duration::from_micros(self.stall_micros.load(Ordering::Relaxed));
        stall + self.random.micros(100, 4000)
    }
}

/// Drives the writer of each log that one simulated process opens.
#[derive(Clone)]
pub(crate) struct LogDriver {
    process: Process,
    latency: Arc<DiskLatency>,
    /// The number of open logs.
    open: Arc<AtomicU64>,
}

impl LogDriver {
    pub(super) fn new(process: Process, latency: Arc<DiskLatency>) -> LogDriver {
        LogDriver { process, latency, open: Arc::default() }
    }

    /// Waits until the log can be reopened; the equivalent of joining the writer thread.
    pub(crate) async fn until_closed(&self) {
        while self.open.load(Ordering::Relaxed) > 0 && self.process.is_alive() {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    }

    pub(crate) fn hooks(&self) -> ManualHooks {
        let (woken, driver) = (Arc::new(Notify::new()), self.clone());
        let notify = Arc::clone(&woken);
        ManualHooks {
            on_wake: Box::new(move || notify.notify_one()),
            on_open: Box::new(move |by_hand| {
                driver.open.fetch_add(1, Ordering::Relaxed);
                tokio::spawn(async move {
                    run_writer(by_hand, woken, driver.process, driver.latency).await;
                    driver.open.fetch_sub(1, Ordering::Relaxed);
                });
            }),
        }
    }
}

impl fmt::Debug for LogDriver {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.debug_struct("LogDriver").finish_non_exhaustive()
    }
}

async fn run_writer(
    mut log: ManualWriter,
    woken: Arc<Notify>,
    process: Process,
    latency: Arc<DiskLatency>,
) {
    let mut mark_due: Option<Instant> = None;
    while process.is_alive() {
        if mark_due.is_some_and(|due| due <= Instant::now()) {
            log.sync_mark();
            mark_due = None;
        }
        if let Some(batch) = log.take(latency.batch_bytes()) {
            tokio::time::sleep(latency.sync_time()).await;
            if !process.is_alive() || !log.write_batch(batch) {
                return;
            }
            mark_due.get_or_insert_with(|| Instant::now() + MARK_LAG);
            continue;
        }
        if log.is_done() {
            return log.finish();
        }
        let idle = Instant::now() + Duration::from_hours(1);
        tokio::select! {
            biased;
            () = woken.notified() => {}
            () = sleep_until(mark_due.unwrap_or(idle)) => {}
        }
    }
}

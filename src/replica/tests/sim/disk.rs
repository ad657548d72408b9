//! Simulated disk latency and faults, and a task that stands in for the log's writer thread.

use std::cell::RefCell;
use std::fmt;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep_until};

use super::random::Random;
use crate::storage::{ManualHooks, ManualWriter, RaftLog, power};

/// How long the high-water mark lags behind the log.
const MARK_LAG: Duration = Duration::from_millis(100);
/// How often a hung operation checks whether the disk works again.
const HUNG_PAUSE: Duration = Duration::from_millis(50);
/// The free space of a disk that is not full.
const FREE_BYTES: u64 = 1 << 40;

thread_local! {
    /// The drivers of the processes on this thread; empty outside the simulator.
    static DRIVERS: RefCell<Vec<LogDriver>> = const { RefCell::new(Vec::new()) };
}

fn driver_of(log: &RaftLog) -> Option<LogDriver> {
    DRIVERS.with_borrow(|all| all.iter().rfind(|it| log.is_below(&it.process.disk)).cloned())
}

/// Forgets the processes of a run that has ended.
pub(super) fn end() {
    DRIVERS.take();
}

/// Waits while the reads of a log's disk hang.
pub(crate) async fn until_readable(log: &RaftLog) {
    if let Some(LogDriver { process, device, .. }) = driver_of(log) {
        device.hang(DiskFault::HungReads, &process).await;
    }
}

/// The free space of a log's disk; `None` outside the simulator.
pub(crate) fn free_bytes(log: &RaftLog) -> Option<u64> {
    match driver_of(log)?.device.fault() {
        Some(DiskFault::Full { free }) => Some(free),
        _ => Some(FREE_BYTES),
    }
}

/// A partial failure of a disk. It affects only the log, and outlasts a restart.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum DiskFault {
    /// Every sync takes this long, and covers all waiting operations.
    SlowSync(Duration),
    HungSync,
    HungReads,
    /// The disk reports this many free bytes. Writes still succeed.
    Full {
        free: u64,
    },
}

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

/// The fsync latency and the fault of a simulated disk.
pub(super) struct Device {
    random: Arc<Random>,
    stall_micros: AtomicU64,
    fault: Mutex<Option<DiskFault>>,
}

impl Device {
    pub(super) fn new(random: Arc<Random>) -> Device {
        Device { random, stall_micros: AtomicU64::new(0), fault: Mutex::default() }
    }

    pub(super) fn set_fault(&self, fault: Option<DiskFault>) {
        *self.fault.lock() = fault;
    }

    fn fault(&self) -> Option<DiskFault> {
        *self.fault.lock()
    }

    /// Waits while the disk has this fault.
    async fn hang(&self, fault: DiskFault, process: &Process) {
        while self.fault() == Some(fault) && process.is_alive() {
            tokio::time::sleep(HUNG_PAUSE).await;
        }
    }

    /// Adds `time` to every sync from now on.
    pub(super) fn stall(&self, time: Duration) {
        self.stall_micros.store(u64::try_from(time.as_micros()).unwrap(), Ordering::Relaxed);
    }

    /// The size limit of the next batch. Half of the batches hold one operation, as with large bodies.
    fn batch_bytes(&self) -> usize {
        let is_slow = matches!(self.fault(), Some(DiskFault::SlowSync(_)));
        if !is_slow && self.random.permille(500) { 1 } else { usize::MAX }
    }

    fn sync_time(&self) -> Duration {
        let stall = match self.fault() {
            Some(DiskFault::SlowSync(time)) => time,
            _ => Duration::from_micros(self.stall_micros.load(Ordering::Relaxed)),
        };
        stall + self.random.micros(100, 4000)
    }
}

/// Drives the writer of each log that one simulated process opens.
#[derive(Clone)]
pub(crate) struct LogDriver {
    process: Process,
    device: Arc<Device>,
    /// The number of open logs.
    open: Arc<AtomicU64>,
}

impl LogDriver {
    pub(super) fn new(process: Process, device: Arc<Device>) -> LogDriver {
        let driver = LogDriver { process, device, open: Arc::default() };
        DRIVERS.with_borrow_mut(|all| all.push(driver.clone()));
        driver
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
                    run_writer(by_hand, woken, driver.process, driver.device).await;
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
    device: Arc<Device>,
) {
    let mut mark_due: Option<Instant> = None;
    while process.is_alive() {
        if mark_due.is_some_and(|due| due <= Instant::now()) {
            log.sync_mark();
            mark_due = None;
        }
        if let Some(batch) = log.take(device.batch_bytes()) {
            tokio::time::sleep(device.sync_time()).await;
            device.hang(DiskFault::HungSync, &process).await;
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

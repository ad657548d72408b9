//! Collects evidence that the log's disk works: it completes writes and reads, and has free space.
//!
//! An idle log gets a probe write. Waits are counted in ticks, so that a pause of the whole process
//! does not look like a stalled disk.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use super::disk_space::DiskSpace;
use super::store::LogStore;
use crate::instrument::fault_injection::{Bug, bug};
use crate::peers::{DISK_TIMEOUT, MONITOR_INTERVAL, PROBE_INTERVAL};
use crate::quorum::Fault;
use crate::runtime::{Ticks, blocking};
use crate::storage::{DataDir, RaftLog};

/// The slowest fsync that a failover tolerates.
const LATENCY_MAX: Duration = Duration::from_millis(2500);
/// How long a caller of [`DiskMonitor::try_read`] waits.
const OPTIONAL_READ_TIMEOUT: Duration = Duration::from_millis(500);

/// The health of the local disk. Clones share their state.
#[derive(Clone, Default)]
pub(crate) struct DiskMonitor(Arc<Mutex<Waits>>);

#[derive(Debug, Default)]
struct Waits {
    /// The result of [`RaftLog::write_progress`] at the last tick.
    progress: (u64, bool),
    /// How long the current write has taken so far.
    write: Duration,
    /// How long the write before it took.
    last_write: Duration,
    /// How long the log has had nothing to write.
    idle: Duration,
    /// The time since the last successful probe read.
    read: Duration,
}

impl Waits {
    /// Counts one tick. Returns whether a probe write is due.
    fn tick(&mut self, (steps, is_busy): (u64, bool)) -> bool {
        if steps != self.progress.0 {
            self.last_write = std::mem::take(&mut self.write);
            self.idle = Duration::ZERO;
        } else if self.progress.1 {
            self.write += MONITOR_INTERVAL;
        }
        self.idle += MONITOR_INTERVAL;
        self.read += MONITOR_INTERVAL;
        // A slow disk gets fewer probes, because entries and votes queue behind them.
        let is_due = self.idle >= PROBE_INTERVAL + self.latency() || self.is_write_stalled();
        self.progress = (steps, is_busy || is_due);
        is_due && !is_busy
    }

    fn latency(&self) -> Duration {
        self.write.max(self.last_write).min(LATENCY_MAX)
    }

    /// A stall ends only with a write that completes in time.
    fn is_write_stalled(&self) -> bool {
        self.write.max(self.last_write) >= DISK_TIMEOUT
    }
}

impl DiskMonitor {
    /// Probes the disk and samples its free space.
    pub(crate) async fn run(self, store: LogStore, space: Arc<DiskSpace>, ticks: Ticks) {
        let LogStore { log, owner: (data_dir, _), .. } = store;
        let writes = self.probe_writes(&log, ticks);
        let reads = self.probe_reads(&log, ticks);
        tokio::join!(biased; writes, reads, sample_space(&log, &data_dir, &space, ticks));
    }

    /// The stall of this disk, if it has one.
    pub(crate) fn fault(&self) -> Option<Fault> {
        let waits = self.0.lock();
        let reads = (waits.read >= PROBE_INTERVAL + DISK_TIMEOUT).then_some(Fault::DiskReads);
        let fault = waits.is_write_stalled().then_some(Fault::DiskWrites).or(reads);
        fault.filter(|_| !bug(Bug::DiskStallIgnored))
    }

    /// The approximate duration of an fsync, to extend timeouts by. Zero on a fast disk.
    pub(crate) fn latency(&self) -> Duration {
        self.0.lock().latency()
    }

    /// Whether an fsync takes longer than the timeouts of a failover are extended for.
    pub(crate) fn is_too_slow(&self) -> bool {
        self.latency() >= LATENCY_MAX && !self.0.lock().is_write_stalled()
    }

    /// Whether an optional read is worth trying. On a hung disk, each one would block another thread.
    pub(crate) fn is_readable(&self) -> bool {
        self.0.lock().read <= 2 * PROBE_INTERVAL
    }

    /// Runs an optional read without waiting long for it. `None`: the disk did not respond in time.
    pub(crate) async fn try_read<T: Send + 'static>(
        &self,
        read: impl FnOnce() -> T + Send + 'static,
    ) -> Option<T> {
        let read = self.is_readable().then(|| blocking::spawn_blocking(read))?;
        tokio::time::timeout(OPTIONAL_READ_TIMEOUT, read).await.ok()?.ok()
    }

    async fn probe_writes(&self, log: &RaftLog, ticks: Ticks) {
        let mut ticks = ticks.every(MONITOR_INTERVAL);
        loop {
            ticks.tick().await;
            if self.0.lock().tick(log.write_progress()) {
                log.probe_write();
            }
        }
    }

    async fn probe_reads(&self, log: &Arc<RaftLog>, ticks: Ticks) {
        let mut ticks = ticks.every(PROBE_INTERVAL);
        loop {
            ticks.tick().await;
            let log = Arc::clone(log);
            #[cfg(test)]
            crate::simulator::until_readable(&log).await;
            if blocking::spawn_blocking(move || log.probe_read()).await.unwrap_or(false) {
                self.0.lock().read = Duration::ZERO;
            }
        }
    }
}

/// Samples the free space while the log writes. An idle log does so with each probe.
async fn sample_space(
    log: &Arc<RaftLog>,
    data_dir: &Arc<DataDir>,
    space: &DiskSpace,
    ticks: Ticks,
) {
    let mut ticks = ticks.every(MONITOR_INTERVAL);
    let mut is_unknown = false;
    let (mut sampled_at, mut volume) = (None, Volume::default());
    loop {
        ticks.tick().await;
        let (steps, is_busy) = log.write_progress();
        if sampled_at.replace(steps) == Some(steps) && !is_busy {
            continue;
        }
        #[cfg(test)]
        if let Some(free) = crate::simulator::free_bytes(log) {
            space.set_free(free);
            continue;
        }
        let log = Arc::clone(log);
        let free = blocking::spawn_blocking(move || log.free_bytes()).await.flatten();
        match (std::mem::replace(&mut is_unknown, free.is_err()), &free) {
            (true, Ok(free)) => tracing::info!(free, "free disk space can be determined again"),
            (false, Err(err)) => {
                tracing::warn!(err = %err, "cannot determine free disk space; retrying");
            }
            _ => {}
        }
        let Ok(free) = free else { continue };
        space.set_free(free);
        if volume.is_due(free) {
            let data_dir = Arc::clone(data_dir);
            if let Ok(Ok(bytes)) = blocking::spawn_blocking(move || data_dir.volume_bytes()).await {
                space.set_volume(volume.record(free, bytes));
            }
        }
    }
}

/// The last measurements of the volume. A deleted file that is still open lowers them for some seconds, and
/// one that is deleted meanwhile can raise a single one.
#[derive(Default)]
struct Volume {
    sizes: Vec<u64>,
    /// The time of the last one, and the free space then.
    last: Option<(Instant, u64)>,
}

impl Volume {
    const KEPT: usize = 12;
    const NOISE_BYTES: u64 = 1 << 20;

    /// Measuring reads directories, so an idle replica stops once the sizes agree.
    fn is_due(&self, free: u64) -> bool {
        let differs = |a: u64, b| a.abs_diff(b) > Self::NOISE_BYTES;
        let varies = self.sizes.iter().zip(self.sizes.iter().skip(1)).any(|(a, b)| differs(*a, *b));
        self.last.is_none_or(|(at, was)| {
            at.elapsed() >= PROBE_INTERVAL && (varies || differs(was, free))
        })
    }

    /// Returns the second largest size.
    fn record(&mut self, free: u64, bytes: u64) -> u64 {
        self.last = Some((Instant::now(), free));
        self.sizes.insert(0, bytes);
        self.sizes.truncate(Self::KEPT);
        let mut sorted = self.sizes.clone();
        sorted.sort_unstable();
        sorted.into_iter().nth_back(1).unwrap_or(bytes)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_idle_log_is_probed_and_a_stall_lasts_until_a_timely_write() {
        let mut waits = Waits::default();
        assert_eq!([(); 4].map(|()| waits.tick((0, false))), [false, false, false, true]);
        for _ in 0..20 {
            assert!(!waits.is_write_stalled() && !waits.tick((0, true)));
        }
        assert!(waits.is_write_stalled());
        assert!(waits.tick((1, false)) && waits.is_write_stalled());
        assert!(!waits.tick((2, false)) && !waits.is_write_stalled());
    }

    #[test]
    fn a_busy_log_that_makes_progress_is_neither_slow_nor_probed() {
        let mut waits = Waits::default();
        assert!((1..100).all(|steps| !waits.tick((steps, true))));
        assert_eq!(waits.latency(), Duration::ZERO);
    }

    #[test]
    fn only_a_lasting_change_of_the_volume_counts() {
        let mut volume = Volume::default();
        let mut record =
            |sizes: &[u64]| sizes.iter().map(|it| volume.record(0, *it)).collect::<Vec<_>>();
        assert_eq!(record(&[50, 50, 70, 50, 30, 30, 30, 30, 50, 50]), [50; 10]);
        assert_eq!(record(&[20; 11])[9..], [50, 20]);
        assert_eq!(record(&[90, 90]), [20, 90]);
    }
}

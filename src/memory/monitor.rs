//! Follows the limit, and frees memory while it is short.

use std::path::Path;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep, timeout};

use super::budget::{
    HAS_CACHED, LIMIT, STATE, Use, WAKE_MONITOR, is_short, kept_free, leased, limit, resident,
};
use super::levels::Limit;
use super::overhead::Overhead;
use crate::os::allocator;
use crate::os::memory::LimitFiles;

/// How often the limit is read, and for how long a high use must last to lower the capacity.
const PERIOD: Duration = Duration::from_secs(2);
/// How often memory is checked from half of the limit on.
const INTERVAL: Duration = Duration::from_millis(100);

static SHORTAGE: Notify = Notify::const_new();
/// The state's estimate at the last measurement, and by how much it could grow.
static MEASURED: Mutex<Option<(u64, u64)>> = Mutex::new(None);

/// Completes about ten times a second while memory is short.
pub(crate) async fn next_shortage() {
    SHORTAGE.notified().await;
}

/// How large the state's estimate may get, if memory stays short even without caches. The estimate
/// knows nothing of a fragmented heap.
pub(crate) fn measured_capacity() -> Option<u64> {
    // What has been deleted since is not known to be free.
    MEASURED.lock().map(|(state, free)| (state.min(STATE.load(Relaxed)) + free).max(1))
}

/// Where the limit comes from.
enum Source {
    Flag(u64),
    Files(LimitFiles),
}

impl Source {
    fn new(flag: Option<u64>) -> Source {
        flag.map_or_else(|| Source::Files(LimitFiles::new(Path::new("/"))), Source::Flag)
    }

    /// `None` if the limit is turned off or unknown.
    fn read(&self) -> Option<u64> {
        let bytes = match self {
            Source::Flag(bytes) => *bytes,
            Source::Files(files) => files.limit()?,
        };
        (1..Limit::NONE.0).contains(&bytes).then_some(bytes)
    }
}

pub(crate) struct Monitor {
    source: Source,
}

impl Monitor {
    /// Sets the limit of this process to `--limits.memory`.
    pub(crate) fn new(flag: Option<u64>) -> Monitor {
        allocator::configure();
        let source = Source::new(flag);
        set_limit(source.read());
        Monitor { source }
    }

    /// Never returns. `drop_caches` may block, and its argument is whether scrapes have cached anything new.
    pub(crate) async fn run(self, drop_caches: impl Fn(bool) + Clone + Send + 'static) {
        let (mut period, mut trimmed) = (Instant::now(), None);
        // Unlike the lowest use, the lowest overhead stays valid while the state grows.
        let mut overhead = Overhead::new();
        loop {
            let (start, used, state) = (Instant::now(), resident(), STATE.load(Relaxed));
            // Parsers and writes lease for their worst case, which would hide real overhead.
            let held = leased().saturating_sub(Use::Parsing.leased() + Use::Writing.leased());
            let lowest = used.min(state + overhead.record(used.saturating_sub(held), state));
            let stays_short =
                lowest + kept_free() > limit().for_caches() && !HAS_CACHED.load(Relaxed);
            let free = limit().for_requests().saturating_sub(lowest);
            *MEASURED.lock() = stays_short.then_some((state, free));
            if period.elapsed() >= PERIOD {
                set_limit(self.source.read());
                overhead.start_period();
                (period, trimmed) = (start, None);
            }
            if !is_short() {
                let pause = if used > limit().0 / 2 { INTERVAL } else { PERIOD };
                let _elapsed = timeout(pause, WAKE_MONITOR.notified()).await;
                continue;
            }
            SHORTAGE.notify_waiters();
            let has_cached = HAS_CACHED.swap(false, Relaxed);
            // Trimming stalls other threads, so it is not repeated at once if nothing has changed.
            let is_new = trimmed.replace(used >> 20) != Some(used >> 20) || has_cached;
            let drop_caches = drop_caches.clone();
            let _stopped = tokio::task::spawn_blocking(move || {
                drop_caches(has_cached);
                if is_new {
                    allocator::trim();
                }
            })
            .await;
            sleep(INTERVAL.max(start.elapsed())).await;
        }
    }
}

/// Trades CPU time for less fragmentation, if `--limits.memory` is low enough to be reached.
pub(crate) fn limit_arenas(flag: Option<u64>) {
    /// With more memory, most loads reach another default limit first.
    const LIMIT_BYTES_MAX: u64 = 8 << 30;
    if Source::new(flag).read().is_some_and(|bytes| bytes <= LIMIT_BYTES_MAX) {
        allocator::use_one_arena();
    }
}

fn set_limit(bytes: Option<u64>) {
    if let Some(bytes) = bytes
        && LIMIT.swap(bytes, Relaxed) != bytes
    {
        tracing::info!(bytes, "memory limit set");
    }
}

//! Grants memory to connections, requests, caches and log entries.

use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::Instant;

use super::levels::Limit;
use crate::os::{self, allocator};

/// Nothing signals that the allocator has returned memory, so a waiter looks this often.
const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// How long it takes until caches are dropped and their memory is returned.
pub(super) const RELIEF_TIME: Duration = Duration::from_secs(2);

pub(super) static LIMIT: AtomicU64 = AtomicU64::new(Limit::NONE.0);
/// The estimated memory of the state.
pub(super) static STATE: AtomicU64 = AtomicU64::new(0);
/// What deleting or replacing its groups would take for a moment.
static WORK: AtomicU64 = AtomicU64::new(0);
/// Whether a cache has grown since the caches were last dropped.
pub(super) static HAS_CACHED: AtomicBool = AtomicBool::new(false);
/// How many writes wait for all readers to finish.
pub(super) static AWAITS_READERS: AtomicU64 = AtomicU64::new(0);
pub(super) static WAKE_MONITOR: Notify = Notify::const_new();
/// The last measurement, plus all that [`is_plentiful`] has been asked for since.
pub(super) static ASSUMED: AtomicU64 = AtomicU64::new(0);
/// The number of [`EagerRelease`] guards.
static EAGER_GUARDS: AtomicU64 = AtomicU64::new(0);
const USES: usize = Use::Writing as usize + 1;
/// By [`Use`]: the leased bytes, and the number of waiters.
static LEASED: [AtomicU64; USES] = [const { AtomicU64::new(0) }; USES];
static WAITERS: [AtomicU64; USES] = [const { AtomicU64::new(0) }; USES];

pub(crate) fn limit() -> Limit {
    Limit(LIMIT.load(Relaxed))
}

pub(crate) fn set_state(bytes: u64, work: u64) {
    STATE.store(bytes, Relaxed);
    WORK.store(work, Relaxed);
}

/// What that work needs beyond the reserve. Neither caches nor fragmentation may take it.
pub(super) fn kept_free() -> u64 {
    WORK.load(Relaxed).saturating_sub(limit().work())
}

/// Measures the memory in use. Near the limit, it also keeps the allocator from holding free pages, which
/// can be tens of MiB. That costs CPU time, so it ends when the use has fallen.
pub(super) fn resident() -> u64 {
    static IS_EAGER: Mutex<bool> = Mutex::new(false);
    let used = os::memory::resident();
    ASSUMED.store(used, Relaxed);
    if let Some(mut is_eager) = IS_EAGER.try_lock() {
        let is_near =
            used + leased() + kept_free() + limit().reserve() / if *is_eager { 2 } else { 3 }
                > limit().for_new_caches();
        let is_wanted = is_near || EAGER_GUARDS.load(Relaxed) > 0;
        if std::mem::replace(&mut *is_eager, is_wanted) != is_wanted {
            allocator::set_eager(is_wanted);
        }
    }
    used
}

/// Held during work that frees memory so fast that the allocator's free pages would be much of the peak.
pub(crate) struct EagerRelease(());

impl EagerRelease {
    pub(crate) fn begin() -> EagerRelease {
        EAGER_GUARDS.fetch_add(1, Relaxed);
        resident();
        EagerRelease(())
    }
}

impl Drop for EagerRelease {
    fn drop(&mut self) {
        EAGER_GUARDS.fetch_sub(1, Relaxed);
        resident();
    }
}

/// The memory that may be about to be allocated. Connections last long and have mostly allocated theirs,
/// so their leases limit only further connections.
pub(super) fn leased() -> u64 {
    LEASED.iter().skip(Use::Connection as usize + 1).map(|bytes| bytes.load(Relaxed)).sum()
}

/// Whether the process stays within a level if it takes `bytes` beyond all leases.
pub(crate) fn fits(bytes: u64, level: fn(Limit) -> u64) -> bool {
    limit() == Limit::NONE || resident() + leased() + bytes <= level(limit())
}

/// Whether `bytes` more fit without dropping caches. If not, the monitor checks the memory.
pub(crate) fn is_plentiful(bytes: u64) -> bool {
    // A measurement is a system call, which every log entry would pay for.
    let assumed = ASSUMED.fetch_add(bytes, Relaxed).saturating_add(bytes + leased());
    let is_plentiful = assumed < limit().for_new_caches() / 2 || fits(bytes, Limit::for_caches);
    if !is_plentiful {
        WAKE_MONITOR.notify_one();
    }
    is_plentiful
}

/// Whether caches should be dropped.
pub(crate) fn is_short() -> bool {
    resident() + kept_free() > limit().for_caches()
        || WAITERS.iter().any(|count| count.load(Relaxed) > 0)
}

/// What memory is leased for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Use {
    Connection,
    /// A small body, until its change is committed.
    SmallPush,
    /// A large body, or its change, while it waits for the client, a parser or the commit.
    LargePush,
    Parsing,
    Reading,
    /// A deletion by selector. It is the remedy for a full store, so it has its own turn.
    Deleting,
    /// A log entry or a write to the state database.
    Writing,
}

impl Use {
    pub(super) fn leased(self) -> u64 {
        self.of(&LEASED).load(Relaxed)
    }

    #[expect(clippy::indexing_slicing, reason = "there is a counter for each use")]
    fn of(self, counters: &[AtomicU64; USES]) -> &AtomicU64 {
        &counters[self as usize]
    }
}

/// Whether a lease for this use is waiting.
pub(crate) fn is_waiting(used_for: Use) -> bool {
    used_for.of(&WAITERS).load(Relaxed) > 0
}

/// Makes the monitor free memory, until it is dropped.
struct Waiter(Use);

impl Waiter {
    fn new(used_for: Use) -> Waiter {
        used_for.of(&WAITERS).fetch_add(1, Relaxed);
        WAKE_MONITOR.notify_one();
        Waiter(used_for)
    }
}

impl Drop for Waiter {
    fn drop(&mut self) {
        self.0.of(&WAITERS).fetch_sub(1, Relaxed);
    }
}

/// Why a lease cannot grow.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Shortage {
    /// Other requests use the memory.
    Busy,
    /// The state leaves less than these bytes.
    Full(u64),
    /// An empty replica would not have enough.
    TooLarge,
}

/// Memory that its holder may be about to allocate. Dropping the lease releases it.
#[derive(Debug)]
pub(crate) struct Lease {
    used_for: Use,
    bytes: u64,
}

impl Lease {
    /// Leases `bytes` whether or not they fit.
    pub(crate) fn new(used_for: Use, bytes: usize) -> Lease {
        let mut lease = Lease { used_for, bytes: 0 };
        lease.set(bytes as u64);
        lease
    }

    fn set(&mut self, bytes: u64) {
        if bytes != self.bytes {
            self.used_for.of(&LEASED).fetch_add(bytes.wrapping_sub(self.bytes), Relaxed);
            self.bytes = bytes;
        }
    }

    /// Grows the lease to `bytes` if they fit now. What it had so far counts as allocated.
    pub(crate) fn try_grow(&mut self, bytes: usize) -> Result<(), Shortage> {
        let (limit, before, bytes) = (limit(), self.bytes, (bytes as u64).min(Limit::NONE.0));
        if bytes <= before {
            return Ok(());
        }
        if self.used_for == Use::Reading && before == 0 && AWAITS_READERS.load(Relaxed) > 0 {
            return Err(Shortage::Busy);
        }
        // First, so that two leases cannot both get the last bytes.
        self.set(bytes);
        let others = self.used_for.leased() - bytes;
        // Whatever is stored can be read, deleted and pushed again, by one request at a time.
        let is_alone = others == 0 && !HAS_CACHED.load(Relaxed);
        let level = match self.used_for {
            Use::Reading | Use::Deleting if is_alone => u64::MAX,
            Use::LargePush | Use::Parsing if is_alone => limit.for_entries(),
            _ => limit.for_requests(),
        };
        let more = match self.used_for {
            Use::Connection => others + bytes,
            // Bodies must leave room to parse them.
            Use::LargePush => 4 * others,
            _ => 0,
        };
        if others + bytes <= limit.guaranteed() || resident() + leased() + more - before <= level {
            return Ok(());
        }
        self.set(before);
        Err(if bytes > limit.for_caches() {
            Shortage::TooLarge
        } else if bytes > limit.guaranteed() && STATE.load(Relaxed) + bytes > limit.for_requests() {
            Shortage::Full(bytes)
        } else {
            Shortage::Busy
        })
    }

    /// Like [`Lease::try_grow`], but waits for other requests up to `timeout`. Returns the time waited.
    pub(crate) async fn grow(
        &mut self,
        bytes: usize,
        timeout: Duration,
    ) -> Result<Duration, Shortage> {
        let mut waiting: Option<(Instant, Waiter)> = None;
        loop {
            let waited = waiting.as_ref().map_or(Duration::ZERO, |(since, _)| since.elapsed());
            match self.try_grow(bytes) {
                Err(Shortage::Busy) if waited < timeout => {}
                Err(_)
                    if waited < timeout
                        && !matches!(self.used_for, Use::LargePush | Use::Parsing) => {}
                result => return result.map(|()| waited),
            }
            waiting.get_or_insert_with(|| (Instant::now(), Waiter::new(self.used_for)));
            Box::pin(tokio::time::sleep(POLL_INTERVAL)).await;
        }
    }

    /// Like [`Lease::grow`], in the middle of blocking work. Only one such lease waits at a time, because
    /// two might wait for each other.
    pub(crate) fn grow_blocking(
        &mut self,
        bytes: usize,
        deadline: Instant,
    ) -> Result<(), Shortage> {
        static TURN: Mutex<()> = Mutex::new(());
        let mut result = self.try_grow(bytes);
        if result == Err(Shortage::Busy)
            && let Some(_turn) = TURN.try_lock_for(RELIEF_TIME)
        {
            wait_until(self.used_for, deadline, || {
                result = self.try_grow(bytes);
                result != Err(Shortage::Busy)
            });
        }
        result
    }
}

impl Drop for Lease {
    fn drop(&mut self) {
        self.set(0);
    }
}

pub(super) fn wait_until(
    used_for: Use,
    deadline: Instant,
    mut is_done: impl FnMut() -> bool,
) -> bool {
    let _waiter = Waiter::new(used_for);
    while Instant::now() < deadline {
        if is_done() {
            return true;
        }
        std::thread::sleep(POLL_INTERVAL);
    }
    false
}

/// Grants a cache the memory that nothing else needs.
#[derive(Debug, Default)]
pub(crate) struct Spare {
    /// What is left of the last grant.
    granted: usize,
}

impl Spare {
    /// Whether the caller may allocate `bytes` more.
    pub(crate) fn take(&mut self, bytes: usize) -> bool {
        const STEP_BYTES: usize = 128 << 10;
        if self.granted < bytes
            && !is_waiting(Use::Parsing)
            && fits(bytes as u64 + kept_free(), Limit::for_new_caches)
        {
            self.granted = bytes + STEP_BYTES;
            HAS_CACHED.store(true, Relaxed);
        }
        self.granted.checked_sub(bytes).map(|left| self.granted = left).is_some()
    }
}

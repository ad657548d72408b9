//! Makes room for log entries and writes to the state database, which can be delayed but not rejected.

use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use tokio::time::Instant;

use super::budget::{
    ASSUMED, AWAITS_READERS, Lease, RELIEF_TIME, Use, is_waiting, limit, resident, wait_until,
};
use super::levels::Limit;

/// Unlike `fits`, this omits the leases of requests: a reader keeps its lease after it has allocated.
fn writes_fit(level: fn(Limit) -> u64) -> bool {
    resident() + Use::Writing.leased() <= level(limit())
}

/// Whether a write waits because the memory is near its limit.
pub(crate) fn is_running_out() -> bool {
    is_waiting(Use::Writing) && !writes_fit(Limit::for_entries)
}

/// Waits for the caches to make room for all writes, but no longer. Returns whether there is room.
pub(crate) fn wait_for_room(level: fn(Limit) -> u64) -> bool {
    let has_room = || writes_fit(level);
    has_room() || wait_until(Use::Writing, Instant::now() + RELIEF_TIME, has_room)
}

/// Leases memory for work that must be done. Near the limit it first blocks, so that the process grows
/// only slowly while caches are dropped, and readers release their copies of the state.
pub(crate) fn make_room(bytes: u64) -> Lease {
    /// The use at which waiting last failed to help, plus what may be added before the next try.
    /// It follows the use down.
    static TOLERATED: AtomicU64 = AtomicU64::new(0);
    let lease = Lease::new(Use::Writing, usize::try_from(bytes).unwrap_or(usize::MAX));
    let used = resident();
    let tolerated = TOLERATED.fetch_min(used + limit().reserve() / 4, Relaxed);
    let has_room = || resident() + bytes <= limit().for_entries();
    // A process above its limit is evidently not held to it.
    if used > tolerated
        && used < limit().0
        && !has_room()
        && !wait_until(Use::Writing, Instant::now() + RELIEF_TIME, has_room)
    {
        TOLERATED.store(resident() + limit().reserve() / 32, Relaxed);
    }
    lease
}

/// If readers keep so much of older states that large jobs should copy no more of them: the state bytes from
/// which a job is large. That falls with the memory that is left, so that many smaller jobs cannot take it
/// all, and is 0 before entries would have to wait for the readers.
pub(crate) fn large_job_bytes(has_readers: impl FnOnce() -> bool) -> Option<u64> {
    let is_held = ASSUMED.load(Relaxed) > limit().for_large_jobs() && resident() < limit().0;
    limit().large_job_bytes(resident()).filter(|_| is_held && has_readers())
}

/// Waits until there is room for what is leased, or no reader keeps a copy of the state. New reads wait
/// meanwhile.
pub(crate) fn wait_for_readers(has_readers: impl Fn() -> bool) {
    /// Responses fail sooner, but a large snapshot must be finished.
    const TIMEOUT: Duration = Duration::from_secs(30);
    let is_done = || writes_fit(Limit::for_readers) || !has_readers();
    if !is_done() && resident() < limit().0 {
        AWAITS_READERS.fetch_add(1, Relaxed);
        wait_until(Use::Writing, Instant::now() + TIMEOUT, is_done);
        AWAITS_READERS.fetch_sub(1, Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::instrument::testing::ran_in_own_process;

    #[test]
    fn no_read_starts_while_an_entry_waits_for_readers() {
        if ran_in_own_process() {
            return;
        }
        let _entry = Lease::new(Use::Writing, usize::try_from(limit().0).unwrap());
        let can_read = || Lease::new(Use::Reading, 0).try_grow(1).is_ok();
        let was_rejected = std::cell::Cell::new(false);
        wait_for_readers(|| {
            was_rejected.set(!can_read());
            !was_rejected.get()
        });
        assert!(was_rejected.get() && can_read());
    }

    #[test]
    fn memory_is_running_out_only_if_writes_alone_have_no_room() {
        if ran_in_own_process() {
            return;
        }
        for used_for in [Use::Reading, Use::Writing] {
            let _lease = Lease::new(used_for, usize::try_from(limit().0).unwrap());
            assert!(!is_running_out(), "no write waits");
            let is_right = || is_running_out() == (used_for == Use::Writing);
            assert!(
                wait_until(Use::Writing, Instant::now() + RELIEF_TIME, is_right),
                "{used_for:?}"
            );
        }
    }
}

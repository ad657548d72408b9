//! Tracks free disk space, and how much of it is reserved for pushes in flight.
//!
//! Free space is only sampled periodically. Without reservations, all pushes between two samples would
//! be admitted against the same figure, and the log could fill the disk.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use crate::limits::LOG_FILE_BYTES;
use crate::raft::error::Unavailable;
use crate::runtime::LogThrottle;
use crate::storage::BALLAST_BYTES;

/// The value of `free` before the first sample.
const UNKNOWN: u64 = u64::MAX;

/// The free disk space, shared by the task that samples it and the writers that reserve it.
#[derive(Debug)]
pub(crate) struct DiskSpace {
    free: AtomicU64,
    reserved: AtomicU64,
    /// See `DataDir::volume_bytes`.
    volume: AtomicU64,
    /// Free space below which pushes are rejected (`--limits.disk-free-bytes`); 0 disables the check.
    reserve: u64,
    log_throttle: LogThrottle,
}

/// Disk space reserved for a write. When dropped, it counts as used until the next sample.
#[derive(Debug)]
pub(crate) struct Reservation {
    space: Arc<DiskSpace>,
    bytes: u64,
}

impl DiskSpace {
    pub(crate) fn new(reserve: u64) -> DiskSpace {
        DiskSpace {
            free: AtomicU64::new(UNKNOWN),
            reserved: AtomicU64::new(0),
            volume: AtomicU64::new(UNKNOWN),
            reserve,
            log_throttle: LogThrottle::default(),
        }
    }

    /// Stores a new sample of the free space.
    pub(crate) fn set_free(&self, bytes: u64) {
        self.free.store(bytes, Ordering::Relaxed);
    }

    /// The free bytes; `None` before the first sample.
    pub(crate) fn free(&self) -> Option<u64> {
        Some(self.free.load(Ordering::Relaxed)).filter(|free| *free != UNKNOWN)
    }

    pub(crate) fn set_volume(&self, bytes: u64) {
        self.volume.store(bytes, Ordering::Relaxed);
    }

    /// How many state bytes the volume holds, and what it keeps for the log. The state needs its size four
    /// times: for two snapshots, for the next one, and for the log that grows meanwhile.
    fn shares(&self) -> Option<(u64, u64)> {
        let volume = self.volume.load(Ordering::Relaxed);
        let usable = volume.saturating_sub(self.reserve);
        let log = (usable / 3).min(6 * LOG_FILE_BYTES);
        (volume != UNKNOWN && self.reserve > 0).then_some((((usable - log) / 4).max(1), log))
    }

    /// How many state bytes the volume holds; `None` if that is unknown, or the check is disabled.
    pub(crate) fn capacity(&self) -> Option<u64> {
        Some(self.shares()?.0)
    }

    /// Whether compacting the log will free space for `bytes` beside a state of this size. The file that the
    /// log writes to is never freed.
    pub(crate) fn recovers(&self, state_bytes: u64, bytes: u64) -> bool {
        self.shares()
            .is_some_and(|(most, log)| state_bytes <= most && log > bytes.max(LOG_FILE_BYTES / 2))
    }

    /// The free space that pushes must leave untouched.
    pub(crate) fn reserve(&self) -> u64 {
        self.reserve
    }

    /// Fails if less than the reserve is free.
    pub(crate) fn check(&self) -> Result<(), Unavailable> {
        self.check_free(self.reserve)
    }

    /// Whether less than 1.25 times the reserve is free: pushes are rejected, or soon will be.
    pub(crate) fn is_low(&self) -> bool {
        self.free.load(Ordering::Relaxed) < self.reserve.saturating_add(self.reserve / 4)
    }

    /// Whether at least 1.5 times the reserve is free, so that this replica may take over leadership.
    /// The gap to `is_low` keeps leadership from circling among disks that fill up together.
    pub(crate) fn has_headroom(&self) -> bool {
        self.free.load(Ordering::Relaxed) >= self.reserve.saturating_add(self.reserve / 2)
    }

    /// Checks that `bytes` of replicated entries fit. They may use half of the reserve, since rejecting
    /// them stalls replication.
    pub(crate) fn check_replicated(&self, bytes: u64) -> Result<(), Unavailable> {
        self.check_free((self.reserve / 2).saturating_add(bytes))
    }

    /// Like [`DiskSpace::check_replicated`], and logs when replication stops and resumes. If the quorum
    /// needs this replica, entries may use the rest of the reserve and the ballast: the leader then
    /// appends no pushes.
    pub(crate) fn accepts_replicated(&self, bytes: u64, is_needed: impl FnOnce() -> bool) -> bool {
        const BLOCKED: &str = "cannot follow the leader";
        let result = self.check_replicated(bytes).or_else(|full| {
            if is_needed() {
                self.check_free(bytes.saturating_sub(BALLAST_BYTES / 2))
            } else {
                Err(full)
            }
        });
        match &result {
            Err(full) if self.log_throttle.is_due(BLOCKED) => {
                tracing::warn!(err = %full, "{BLOCKED}");
            }
            Ok(()) if self.log_throttle.clear(BLOCKED) => {
                tracing::info!("disk space is available again; replication resumes");
            }
            _ => {}
        }
        result.is_ok()
    }

    /// Reserves `bytes`, if that leaves the reserve and `spare` bytes untouched.
    pub(crate) fn try_reserve(
        self: &Arc<Self>,
        bytes: u64,
        spare: u64,
    ) -> Result<Reservation, Unavailable> {
        let others = self.reserved.fetch_add(bytes, Ordering::Relaxed);
        if let Err(err) = self.check_free((self.reserve + others + spare).saturating_add(bytes)) {
            self.reserved.fetch_sub(bytes, Ordering::Relaxed);
            return Err(err);
        }
        Ok(Reservation { space: Arc::clone(self), bytes })
    }

    /// Fails if fewer than `needed` bytes are free, unless a zero reserve disables the check.
    fn check_free(&self, needed: u64) -> Result<(), Unavailable> {
        let free = self.free.load(Ordering::Relaxed);
        let is_full = self.reserve > 0 && free < needed;
        if is_full { Err(Unavailable::DiskFull { free, needed }) } else { Ok(()) }
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        // The space counts as used until the next sample.
        let used = |free: u64| (free != UNKNOWN).then(|| free.saturating_sub(self.bytes));
        // An error means that the free space is not known.
        let _unknown = self.space.free.fetch_update(Ordering::Relaxed, Ordering::Relaxed, used);
        self.space.reserved.fetch_sub(self.bytes, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reserves_no_more_than_is_free() {
        let space = Arc::new(DiskSpace::new(100));
        drop(space.try_reserve(u64::MAX, 0).unwrap());
        space.set_free(150);
        let first = space.try_reserve(30, 0).unwrap();
        let err = Unavailable::DiskFull { free: 150, needed: 160 };
        assert_eq!(space.try_reserve(30, 0).unwrap_err(), err);
        let second = space.try_reserve(20, 0).unwrap();
        assert_eq!(space.check(), Ok(()));
        // A dropped reservation counts as used until the next sample.
        drop(first);
        assert_eq!(space.free(), Some(120));
        assert!(space.try_reserve(1, 0).is_err());
        drop(second);
        space.set_free(140);
        assert!(space.try_reserve(40, 0).is_ok());
        assert!(space.try_reserve(1, 0).is_err());
        space.set_free(99);
        assert!(space.check().is_err());
        assert!(space.check_replicated(49).is_ok());
        assert!(space.check_replicated(50).is_err());
    }

    #[test]
    fn is_low_before_it_rejects() {
        let space = Arc::new(DiskSpace::new(100));
        assert!(!space.is_low(), "no sample yet");
        assert!(space.has_headroom());
        for (free, has_headroom, is_low, rejects) in [
            (150, true, false, false),
            (149, false, false, false),
            (125, false, false, false),
            (124, false, true, false),
            (100, false, true, false),
            (99, false, true, true),
        ] {
            space.set_free(free);
            let actual = (space.has_headroom(), space.is_low(), space.check().is_err());
            assert_eq!(actual, (has_headroom, is_low, rejects), "{free}");
        }
    }

    #[test]
    fn a_zero_reserve_disables_the_check() {
        let space = Arc::new(DiskSpace::new(0));
        space.set_free(0);
        assert!(space.try_reserve(1000, 0).is_ok());
        assert_eq!(space.check(), Ok(()));
        assert!(space.has_headroom() && !space.is_low());
    }
}

//! How a memory limit is divided. Pure.

use std::fmt;

const MIB: u64 = 1 << 20;

/// A memory limit in bytes. Its methods are the levels of use at which something gives way.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Limit(pub(crate) u64);

impl Limit {
    /// No limit: far above any machine, and far below an overflow.
    pub(crate) const NONE: Limit = Limit(1 << 56);

    /// The part of the limit within which caches, requests and log entries give way.
    pub(crate) fn reserve(self) -> u64 {
        (32 * MIB + self.0 / 16).clamp(self.0 / 8, self.0 / 2)
    }

    /// Caches may grow up to this.
    pub(crate) fn for_new_caches(self) -> u64 {
        self.0 - self.reserve()
    }

    /// The state's estimate may grow up to this, if the measured use stays below [`Limit::for_requests`].
    pub(crate) fn for_state(self) -> u64 {
        self.0 - (22 * MIB + self.0 / 16).min(self.reserve())
    }

    /// Above this, caches are dropped.
    pub(crate) fn for_caches(self) -> u64 {
        self.0 - self.reserve() / 4 * 3
    }

    /// Above this, requests wait.
    pub(crate) fn for_requests(self) -> u64 {
        self.0 - self.reserve() / 2
    }

    /// Above this, the pushes of large jobs wait for readers to finish.
    pub(crate) fn for_large_jobs(self) -> u64 {
        self.0 - self.reserve() / 8 * 3
    }

    /// The state bytes above which a job counts as large at this use, if it is above that level. Only jobs of
    /// up to 8 KiB may take memory beyond [`Limit::for_entries`].
    pub(crate) fn large_job_bytes(self, used: u64) -> Option<u64> {
        let percent_left =
            |start: u64, end: u64| (100 * end.saturating_sub(used) / (end - start).max(1)).min(100);
        let (level, end) = (self.for_large_jobs(), self.for_entries());
        let large = end.saturating_sub(used) / 200 * percent_left(level, end);
        let tiny = (8 << 10) * percent_left(end, end.midpoint(self.for_readers())) / 100;
        (used >= level).then_some(large.max(tiny))
    }

    /// Above this, even committed entries wait for a while.
    pub(crate) fn for_entries(self) -> u64 {
        self.0 - self.reserve() / 4
    }

    /// An entry that would exceed this waits for readers to finish.
    pub(crate) fn for_readers(self) -> u64 {
        self.0 - self.reserve() / 6
    }

    /// The part of the reserve for writing and deleting, which can overlap.
    pub(crate) fn work(self) -> u64 {
        self.reserve() / 4
    }

    /// What each use of memory always gets, so that none can lock out another.
    pub(crate) fn guaranteed(self) -> u64 {
        self.reserve() / 16
    }

    /// The error for a push for which the stored groups leave no memory. It starts with the limit, because
    /// a 503 after a leader change quotes only its beginning.
    pub(crate) fn describe_full(self) -> String {
        format!(
            "the memory limit of {self} leaves no room for this push; delete groups of the largest \
             jobs (`quorumgate ctl usage`), or raise the limit"
        )
    }

    /// A size for a queue or a table: `max`, or one of this many parts of a small limit.
    pub(crate) fn share<T: TryFrom<u64> + Ord + Copy>(self, parts: u64, max: T) -> T {
        T::try_from(self.0 / parts).map_or(max, |share| share.min(max))
    }
}

impl fmt::Display for Limit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} MiB (--limits.memory)", self.0 / MIB)
    }
}

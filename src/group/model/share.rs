//! The rule for every limit that all jobs share: the job that fills the gateway is the one that stops.
//!
//! The end of each limit is a margin. The more a job holds, the more of the margin it must leave free.
//! Applying an entry of format 7 depends on this rule.

/// A limit that all jobs share.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Shared {
    Memory,
    /// The state bytes for which the data volume also holds the snapshots and the log.
    Volume,
    Groups,
    Series,
    StateBytes,
}

impl Shared {
    /// Its name in the API and the self-metrics. Except for the volume, its flag is `--limits.NAME`.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Shared::Memory => "memory",
            Shared::Volume => "volume",
            Shared::Groups => "groups",
            Shared::Series => "series",
            Shared::StateBytes => "state-bytes",
        }
    }
}

/// What a change takes of one limit.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Claim {
    /// What its job has of that limit; `None` for a new job name.
    pub(crate) held: Option<u64>,
    pub(crate) growth: u64,
    /// Whether it only makes stored series slightly larger, as rising counts do.
    pub(crate) is_update: bool,
}

impl Claim {
    /// How much of `margin` must be free afterwards. In this order, these stop: the growth of a large job,
    /// the updates of a job with most of the `capacity`, new job names, and the updates of other large jobs.
    pub(crate) fn leaves(self, capacity: u64, margin: u64) -> u64 {
        let own = self.held.unwrap_or(0) + self.growth;
        let most = match self.is_update {
            false => margin,
            true if own > capacity / 2 => margin / 3 * 2,
            true => margin / 6,
        };
        let least = if self.held.is_none() { margin / 3 } else { 0 };
        most.min(own / 2).max(least)
    }

    /// What does not grow fits even into a store that is above its capacity.
    pub(crate) fn fits(self, used: u64, capacity: u64, margin: u64) -> bool {
        self.growth == 0 || used + self.growth + self.leaves(capacity, margin) <= capacity
    }
}

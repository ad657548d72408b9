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
    /// Those of cumulative writers. At this limit, writers are forgotten, and no push is rejected.
    Baselines,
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
            Shared::Baselines => "writer-series",
        }
    }
}

/// What a push changes that adds no series, and makes the stored ones at most a quarter larger.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Update {
    /// Counts get longer as they rise, which no client can avoid.
    Values,
    Labels,
}

/// Job names that may come from one script. A crowd that fills a limit counts as one job.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Crowd<'j> {
    /// The first word with its separator. It is empty if that word has an id, or is the entire name.
    pub(crate) prefix: &'j str,
    /// Without a prefix, the length of the first word; otherwise 0.
    pub(crate) length: usize,
    /// Whether the names have an evident run id. That keeps `ci-main` out of the crowd of `ci-4711`.
    pub(crate) has_id: bool,
}

impl Crowd<'_> {
    /// An id is a word of digits, or one with two of them. The first word needs three, unless it is
    /// hexadecimal, because it often names a product or a host.
    pub(crate) fn of(job: &str) -> Crowd<'_> {
        let digits = |word: &str| word.bytes().filter(u8::is_ascii_digit).count();
        let is_id = |word: &str| digits(word) >= word.len().clamp(1, 2);
        let is_separator = |it: char| !it.is_ascii_alphanumeric();
        let first = job.split(is_separator).next().unwrap_or(job);
        let is_hex = first.bytes().all(|it| it.is_ascii_hexdigit());
        let starts_with_id = digits(first) >= 3 || is_hex && is_id(first);
        let prefix = job.split_inclusive(is_separator).next();
        let prefix = prefix.filter(|it| *it != job && !starts_with_id).unwrap_or("");
        let length = if prefix.is_empty() { first.len() } else { 0 };
        Crowd { prefix, length, has_id: job.split(is_separator).any(is_id) }
    }

    /// Whether they differ at most in `has_id`. Only some random ids are evident.
    pub(crate) fn is_akin(self, other: Crowd<'_>) -> bool {
        (self.prefix, self.length) == (other.prefix, other.length)
    }

    /// Fewer names are more likely the jobs of one team.
    pub(crate) fn names_min(self) -> usize {
        if self.has_id { 4 } else { 16 }
    }
}

/// What a change takes of one limit.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Claim {
    /// What its job has of that limit; `None` for a new job name, or for one of a crowd that fills the limit.
    pub(crate) held: Option<u64>,
    pub(crate) growth: u64,
    pub(crate) update: Option<Update>,
}

impl Claim {
    /// How much of `margin` must be free afterwards. In this order, these stop: the growth of a large job; its
    /// longer labels, and its values if it has most of the `capacity`; new job names; its values otherwise.
    pub(crate) fn leaves(self, capacity: u64, margin: u64) -> u64 {
        let own = self.held.unwrap_or(0) + self.growth;
        let most = match self.update {
            None => margin,
            Some(Update::Values) if own <= capacity / 2 => margin / 6,
            Some(_) => margin / 3 * 2,
        };
        let least = if self.held.is_none() { margin / 3 } else { 0 };
        most.min(own / 2).max(least)
    }

    /// What does not grow fits even into a store that is above its capacity.
    pub(crate) fn fits(self, used: u64, capacity: u64, margin: u64) -> bool {
        self.growth == 0 || used + self.growth + self.leaves(capacity, margin) <= capacity
    }
}

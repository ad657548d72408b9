//! The workloads, each designed to expose one class of bug.

pub(super) const SECOND: u64 = 1_000_000_000;
/// W7 writes during one second out of this many.
const READS_PERIOD: u64 = 4;

/// A workload.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Kind {
    /// W1: PUTs of unique values to five hot groups, and scrapes.
    Puts,
    /// W2: PUT, POST and DELETE of two families.
    Mix,
    /// W3: many groups, each pushed once and never deleted, to detect lost writes.
    Set,
    /// W4: bodies of one to five megabytes.
    Large,
    /// W5: inconsistent pushes mixed with valid ones.
    Inconsistent,
    /// W6: requests retried with the same key at other replicas.
    Retries,
    /// W7: mostly scrapes, so that a new leader has nothing new to commit.
    Reads,
    /// W8: ten thousand groups that are created and deleted.
    Churn,
    /// W9: W1, plus groups that expire or are deleted by selector.
    Expiry,
}

/// Each workload's number and name.
const NAMES: [(&str, Kind, &str); 9] = [
    ("W1", Kind::Puts, "puts"),
    ("W2", Kind::Mix, "mix"),
    ("W3", Kind::Set, "set"),
    ("W4", Kind::Large, "large"),
    ("W5", Kind::Inconsistent, "inconsistent"),
    ("W6", Kind::Retries, "retries"),
    ("W7", Kind::Reads, "reads"),
    ("W8", Kind::Churn, "churn"),
    ("W9", Kind::Expiry, "expiry"),
];

impl Kind {
    /// All kinds, in order.
    pub(crate) fn all() -> impl Iterator<Item = Kind> {
        NAMES.iter().map(|(_, kind, _)| *kind)
    }

    /// Looks up a workload by number or name, such as `W6` or `retries`.
    pub(crate) fn from_name(name: &str) -> Option<Kind> {
        let is_match = |(number, _, word): &&(&str, Kind, &str)| {
            number.eq_ignore_ascii_case(name) || *word == name
        };
        NAMES.iter().find(is_match).map(|(_, kind, _)| *kind)
    }

    /// Whether clients may write, `now` nanoseconds after the epoch.
    pub(super) fn writes_at(self, now: u64) -> bool {
        self != Kind::Reads || (now / SECOND).is_multiple_of(READS_PERIOD)
    }

    /// Whether clients write only a few times a second, or in bursts.
    pub(crate) fn writes_rarely(self) -> bool {
        matches!(self, Kind::Large | Kind::Reads)
    }

    /// The workload's name.
    pub(crate) fn name(self) -> &'static str {
        NAMES.iter().find(|(_, kind, _)| *kind == self).map_or("", |(_, _, word)| word)
    }
}

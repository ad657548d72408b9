//! When the parts of a group were pushed, and the rules that merge two gateways' versions of a group.
//!
//! The rules are part of log format 6. `ctl` uses them to report what an import does.

use std::collections::BTreeMap;

use super::{Group, GroupFamily, GroupTimes, PUSH_OVERDUE, is_time_family};
use crate::time::clock::UnixNanos;

/// The times that an imported group has at its source.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct ImportTimes {
    pub(crate) group: GroupTimes,
    /// When each family was pushed, in the order of their names.
    pub(crate) families: Vec<UnixNanos>,
}

impl ImportTimes {
    /// How many of [`ImportTimes::numbers`] precede those of the families.
    pub(crate) const GROUP_NUMBERS: usize = 3;

    pub(crate) fn of(group: &Group) -> ImportTimes {
        let families = group.pushed_families().map(GroupFamily::last_pushed_at);
        ImportTimes { group: group.times, families: families.collect() }
    }

    /// The creation, the last success, the last failure, and each family. 0 stands for never.
    pub(crate) fn numbers(&self) -> impl Iterator<Item = i64> {
        let GroupTimes { created, succeeded, failed } = self.group;
        let group = [created, succeeded.unwrap_or_default(), failed.unwrap_or_default()];
        group.into_iter().chain(self.families.iter().copied()).map(|at| at.0)
    }

    /// The inverse of [`ImportTimes::numbers`]; `None` if there are too few.
    pub(crate) fn from_numbers(numbers: &[i64]) -> Option<ImportTimes> {
        let (&[created, succeeded, failed], families) = numbers.split_first_chunk()?;
        let [succeeded, failed] = [succeeded, failed].map(|at| (at != 0).then_some(UnixNanos(at)));
        let group = GroupTimes { created: UnixNanos(created), succeeded, failed };
        Some(ImportTimes { group, families: families.iter().copied().map(UnixNanos).collect() })
    }
}

/// One gateway's version of a group, without the values and the families that a gateway sets itself.
#[derive(Debug)]
pub(crate) struct Timeline<'a> {
    pub(crate) times: GroupTimes,
    pub(crate) families: BTreeMap<&'a [u8], UnixNanos>,
    /// The oldest successful push of which anything is left.
    oldest: Option<UnixNanos>,
}

impl<'a> Timeline<'a> {
    pub(crate) fn new(
        times: GroupTimes,
        families: impl Iterator<Item = (&'a [u8], UnixNanos)>,
    ) -> Self {
        let is_pushed = |name: &[u8]| !is_time_family(name) && name != PUSH_OVERDUE.as_bytes();
        let families: BTreeMap<_, _> = families.filter(|(name, _)| is_pushed(name)).collect();
        Timeline {
            times,
            oldest: families.values().copied().chain(times.succeeded).min(),
            families,
        }
    }

    pub(crate) fn of(group: &'a Group) -> Self {
        let families = group.families.iter().map(|it| (it.name().as_bytes(), it.last_pushed_at()));
        Timeline::new(group.times, families)
    }

    /// Whether a `PUT` has removed the family that the other gateway has from the time `at`. No gateway
    /// records that. The evidence is that this group existed then, and has been replaced entirely since.
    pub(crate) fn has_removed(&self, name: &[u8], at: UnixNanos) -> bool {
        !self.families.contains_key(name) && self.times.created <= at && Some(at) < self.oldest
    }

    /// Whether a later push has replaced or removed that family.
    pub(crate) fn supersedes(&self, name: &[u8], at: UnixNanos) -> bool {
        self.families.get(name) > Some(&at) || self.has_removed(name, at)
    }

    /// The families that `other` has removed.
    pub(crate) fn removed_by(&self, other: &Timeline<'_>) -> impl Iterator<Item = &'a [u8]> {
        self.families.iter().filter(|(name, at)| other.has_removed(name, **at)).map(|it| *it.0)
    }

    /// Whether `source` has a push that this version lacks.
    pub(crate) fn is_behind(&self, source: &Timeline<'_>) -> bool {
        let is_new = |name, at| self.families.get(name) != Some(&at) && !self.supersedes(name, at);
        self.times.succeeded < source.times.succeeded
            || self.times.failed < source.times.failed
            || source.families.iter().any(|(name, at)| is_new(*name, *at))
            || self.removed_by(source).next().is_some()
    }
}

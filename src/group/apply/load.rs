//! Adds groups and remembered requests that have been stored before, with their recorded times.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::group::change::PushMode;
use crate::group::check::Plan;
use crate::group::model::footprint::kib;
use crate::group::model::{FamilyRef, Group, GroupingKey, SeriesTime, Writer, decode_time};
use crate::group::state::{GroupItem, GroupStore, RecentEntry};
use crate::time::clock::UnixNanos;

/// A group of a persisted state, or of a store with another hash key.
pub(crate) struct LoadedGroup<'a> {
    pub(crate) key: &'a GroupingKey,
    pub(crate) item: GroupItem,
    pub(crate) writers: Vec<Arc<Writer>>,
    pub(crate) failure: Option<Arc<Box<str>>>,
    /// Sorted by name, each with its push time and any series times.
    pub(crate) families: Vec<(FamilyRef<'a>, UnixNanos, &'a [SeriesTime])>,
}

/// Why a group cannot be loaded.
#[derive(Debug)]
pub(crate) enum LoadError {
    Malformed,
    /// Another group has a series of the family with this name, or has the name with another type.
    Conflict(String),
}

impl GroupStore {
    /// Adds a group, or further families and writers of one. Does not update the usage of its job.
    pub(crate) fn load_group(&mut self, loaded: LoadedGroup<'_>) -> Result<(), LoadError> {
        let LoadedGroup { key, item, writers, failure, families } = loaded;
        let plan =
            Plan::new(self, key, PushMode::Merge, families.iter().map(|(it, at, _)| (*it, *at)));
        let is_new = |plan: &Plan<'_>| plan.pushed.iter().all(|it| it.replaced.is_none());
        let mut plan = plan.filter(is_new).ok_or(LoadError::Malformed)?;
        plan.set_series_times(families.iter().map(|(.., times)| *times))
            .ok_or(LoadError::Malformed)?;
        if let Some(name) = self.checker(self.totals.format).first_conflict(&plan) {
            return Err(LoadError::Conflict(name.to_owned()));
        }
        self.write(plan, item.times.created, |group| {
            group.times = item.times;
            group.deadlines = item.deadlines.into_stored();
            group.is_aggregated = item.is_aggregated;
            group.failure = failure;
        });
        self.load_writers(key, writers, item.forgotten_until).ok_or(LoadError::Malformed)
    }

    /// Corrects the largest writes after loading, whose pieces are not the pushes that clients will repeat.
    pub(crate) fn set_largest_writes(&mut self, kib_of: impl Fn(&Group) -> u32) {
        for slot in self.group_memory.slots_with_large_writes() {
            let Some(mut group) = self.groups.take(slot) else { continue };
            self.group_memory.subtract(&group, false);
            Arc::make_mut(&mut group).largest_write_kib = kib_of(&group);
            self.group_memory.add(&group, false);
            self.groups.put(group);
        }
    }

    /// Adds the outcomes of one log entry to the deduplication window, without evicting any.
    pub(crate) fn load_recent(&mut self, recent: RecentEntry) {
        self.totals.digest = self.totals.digest.plus(recent.digest);
        self.recent.add(&self.hashes, recent);
        self.totals.recent_indexes = self.recent.by_index().len() as u64;
    }
}

/// Infers [`Group::largest_write_kib`]: the series of one push share their push time. Of the additions to
/// a family, it considers the oldest and the newest.
pub(crate) fn infer_largest_write(group: &Group) -> u32 {
    let (mut pushes, mut largest) = (BTreeMap::<UnixNanos, u64>::new(), 0);
    for family in group.pushed_families() {
        let whole = family.content.size(&family.shape).work();
        largest = whole.max(largest);
        let times = || family.series_times().iter().copied().map(decode_time);
        let Some(oldest) = times().min() else {
            *pushes.entry(family.pushed_at()).or_default() += whole;
            continue;
        };
        for at in times().max().filter(|at| *at != oldest).into_iter().chain([oldest]) {
            let series = times().filter(|time| *time == at).count() as u64;
            *pushes.entry(at).or_default() += whole.div_ceil(times().len() as u64) * series;
        }
    }
    kib(pushes.into_values().fold(largest, u64::max))
}

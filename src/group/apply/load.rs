//! Adds groups and remembered requests that have been stored before, with their recorded times.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::group::change::PushMode;
use crate::group::check::Plan;
use crate::group::model::footprint::Size;
use crate::group::model::{FamilyRef, GroupingKey, SeriesTime, Writer};
use crate::group::state::{GroupItem, GroupStore, RecentEntry};
use crate::time::clock::UnixNanos;

/// A group of a persisted state, or of a store with another hash key.
pub(crate) struct LoadedGroup<'a> {
    pub(crate) key: &'a GroupingKey,
    pub(crate) item: GroupItem,
    pub(crate) writers: Vec<Arc<Writer>>,
    pub(crate) failure: Option<Arc<str>>,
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
        let is_continued = plan.group.is_some() && !families.is_empty();
        let is_mixed = families.chunk_by(|a, b| a.1 == b.1).nth(1).is_some();
        self.write(plan, item.times.created, |group| {
            group.times = item.times;
            group.deadlines = item.deadlines.into_stored();
            group.is_aggregated = item.is_aggregated;
            group.failure = failure;
        });
        if is_continued || is_mixed {
            self.infer_largest_write(key);
        }
        self.load_writers(key, writers, item.forgotten_until).ok_or(LoadError::Malformed)
    }

    /// A group is not loaded in the pieces that its clients will push again. The families of one push
    /// share their push time.
    fn infer_largest_write(&mut self, key: &GroupingKey) {
        let slot = self.groups.get(key).map(|group| group.slot);
        let Some(mut group) = slot.and_then(|slot| self.groups.take(slot)) else { return };
        let mut pushes = BTreeMap::<UnixNanos, Size>::new();
        for family in group.pushed_families() {
            family.content.add_to(pushes.entry(family.pushed_at()).or_default(), &family.shape);
        }
        self.group_memory.subtract(&group);
        Arc::make_mut(&mut group).largest_write_kib =
            pushes.into_values().map(Size::work_kib).max().unwrap_or(0);
        self.group_memory.add(&group);
        self.groups.put(group);
    }

    /// Adds the outcomes of one log entry to the deduplication window, without evicting any.
    pub(crate) fn load_recent(&mut self, recent: RecentEntry) {
        self.totals.digest = self.totals.digest.plus(recent.digest);
        self.recent.add(&self.hashes, recent);
        self.totals.recent_indexes = self.recent.by_index().len() as u64;
    }
}

//! Adds groups and remembered requests that have been stored before, with their recorded times.

use std::sync::Arc;

use crate::group::change::PushMode;
use crate::group::check::Plan;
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
        // A large push is loaded in pieces, but its client will send it whole again.
        let is_of_last_push = families.iter().all(|(_, at, _)| Some(*at) == item.times.succeeded);
        let work = if is_of_last_push { plan.size().work_kib() } else { 0 };
        self.write(plan, item.times.created, |group| {
            group.largest_write_kib = group.largest_write_kib.saturating_add(work);
            group.times = item.times;
            group.deadlines = item.deadlines.into_stored();
            group.is_aggregated = item.is_aggregated;
            group.failure = failure;
        });
        self.load_writers(key, writers, item.forgotten_until).ok_or(LoadError::Malformed)
    }

    /// Adds the outcomes of one log entry to the deduplication window, without evicting any.
    pub(crate) fn load_recent(&mut self, recent: RecentEntry) {
        self.totals.digest = self.totals.digest.plus(recent.digest);
        self.recent.add(&self.hashes, recent);
        self.totals.recent_indexes = self.recent.by_index().len() as u64;
    }
}

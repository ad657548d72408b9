//! An immutable picture of the state.

use std::sync::Arc;

use crate::group::chunked::Chunked;
use crate::group::model::format::BatchFormat;
use crate::group::model::key::GroupingKey;
use crate::group::model::stored::Group;
use crate::group::model::times::is_time_family;
use crate::group::state::families::Families;
use crate::group::state::items::{
    Item, Totals, family_key, family_value, group_key, group_value, meta_item, recent_key,
    recent_value,
};
use crate::group::state::recent::RecentIndex;
use crate::group::state::usage::JobUsage;
use crate::instrument::fault_injection::{self, Bug};
use crate::time::clock::UnixNanos;

/// The state as it was after some log entry. Copies share everything; writers never wait for those
/// who read one, nor do readers for writers.
#[derive(Debug, Clone)]
pub struct View {
    groups: Chunked<Arc<Group>>,
    jobs: Chunked<JobUsage>,
    families: Families,
    recent: Chunked<Arc<RecentIndex>>,
    totals: Totals,
}

impl View {
    pub(crate) fn new(
        groups: Chunked<Arc<Group>>,
        jobs: Chunked<JobUsage>,
        families: Families,
        recent: Chunked<Arc<RecentIndex>>,
        totals: Totals,
    ) -> Self {
        View { groups, jobs, families, recent, totals }
    }

    /// All groups in order.
    pub fn groups(&self) -> impl Iterator<Item = &Group> {
        self.groups.iter().map(|group| &**group)
    }

    /// The group with this key.
    pub fn group(&self, key: &GroupingKey) -> Option<&Group> {
        self.groups.get(key).map(|group| &**group)
    }

    /// What each job costs, in the order of their names.
    pub fn jobs(&self) -> impl Iterator<Item = &JobUsage> {
        self.jobs.iter()
    }

    /// Number of jobs.
    pub fn job_count(&self) -> u64 {
        self.jobs.len() as u64
    }

    /// Number of groups.
    pub fn group_count(&self) -> u64 {
        self.totals.groups
    }

    /// Number of metric names, the two of push times included.
    pub fn family_count(&self) -> u64 {
        self.families.list().len() as u64
    }

    /// Number of series, those of push times included.
    pub fn series_count(&self) -> u64 {
        self.totals.series
    }

    /// Bytes of what is stored: encoded metrics, names and help texts, and a fixed number for each
    /// family. Indexes, caches and the allocator come on top; compression of metrics takes off.
    pub fn state_bytes(&self) -> u64 {
        self.totals.state_bytes
    }

    /// The index of the newest batch in it, 0 before the first.
    pub fn applied_index(&self) -> u64 {
        self.totals.applied_index
    }

    /// The time of the newest batch in it.
    pub fn last_at(&self) -> UnixNanos {
        self.totals.last_at
    }

    /// The newest format of a batch in it; `None`: there was no batch yet.
    pub fn newest_format(&self) -> Option<BatchFormat> {
        (self.totals.applied_index > 0).then_some(self.totals.format)
    }

    /// Whether its hashes have a key that a batch has brought.
    pub fn has_hash_key(&self) -> bool {
        self.totals.hash_key.is_some()
    }

    /// Proves what it holds: replicas that applied the same entries have the same digest.
    pub fn digest(&self) -> u128 {
        self.totals.digest.to_u128()
    }

    /// Everything there is to persist, for a snapshot.
    pub fn items(&self) -> impl Iterator<Item = Item> + '_ {
        let of_recent =
            |recent: &Arc<RecentIndex>| Item::new(recent_key(recent.index), recent_value(recent));
        std::iter::once_with(|| meta_item(&self.totals))
            .chain(self.groups.iter().flat_map(|group| group_items(group)))
            .chain(
                self.recent
                    .iter()
                    .filter(|_| !fault_injection::bug(Bug::SnapshotForgets))
                    .map(of_recent),
            )
    }

    pub(crate) fn recent(&self) -> &Chunked<Arc<RecentIndex>> {
        &self.recent
    }

    pub(crate) fn totals(&self) -> &Totals {
        &self.totals
    }

    pub(crate) fn families(&self) -> &Families {
        &self.families
    }
}

/// Made one by one: all of a group at once could be a large part of the state.
fn group_items(group: &Group) -> impl Iterator<Item = Item> + '_ {
    let own = std::iter::once_with(|| Item::new(group_key(&group.key), group_value(group)));
    let families = group.families.iter().filter(|f| !is_time_family(&f.name));
    own.chain(families.map(|f| Item::new(family_key(&group.key, &f.name), family_value(f))))
}

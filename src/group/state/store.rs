//! The replicated state and the only way to change it.

use std::sync::Arc;

use crate::group::chunked::Chunked;
use crate::group::model::format::{BatchFormat, HashKey};
use crate::group::model::hash::Hashes;
use crate::group::model::stored::Group;
use crate::group::state::deadline_queue::Agenda;
use crate::group::state::dirty::{Dirty, DirtyNames};
use crate::group::state::families::Families;
use crate::group::state::index::SeriesIndex;
use crate::group::state::items::Totals;
use crate::group::state::recent::Recent;
use crate::group::state::removed::Swept;
use crate::group::state::usage::JobUsage;
use crate::group::state::view::View;

/// All groups, and what it takes to keep them consistent.
#[derive(Debug, Clone)]
pub struct GroupStore {
    pub(crate) hashes: Hashes,
    pub(crate) groups: Chunked<Arc<Group>>,
    pub(crate) jobs: Chunked<JobUsage>,
    pub(crate) families: Families,
    pub(crate) index: SeriesIndex,
    pub(crate) agenda: Agenda,
    pub(crate) swept: Swept,
    pub(crate) recent: Recent,
    pub(crate) totals: Totals,
    /// The slot of the next group. Slots are never reused.
    pub(crate) next_slot: u64,
    pub(crate) dirty: DirtyNames,
}

impl GroupStore {
    /// An empty store. `hash_key` must be the same on all replicas; the first log entries bring one that
    /// is secret from clients, too.
    pub fn new(hash_key: HashKey) -> Self {
        let hashes = Hashes::new(&hash_key);
        let mut totals = Totals::new(BatchFormat::V1, None);
        totals.digest = hashes.base(totals.applied_index, totals.last_at);
        GroupStore {
            hashes,
            groups: Chunked::default(),
            jobs: Chunked::default(),
            families: Families::default(),
            index: SeriesIndex::default(),
            agenda: Agenda::default(),
            swept: Swept::default(),
            recent: Recent::default(),
            totals,
            next_slot: 0,
            dirty: DirtyNames::default(),
        }
    }

    /// As [`View::digest`], without taking a view.
    pub fn digest(&self) -> u128 {
        self.totals.digest.to_u128()
    }

    /// The state as it is now. Costs a few reference counts.
    pub fn view(&self) -> View {
        View::new(
            self.groups.clone(),
            self.jobs.clone(),
            self.families.clone(),
            self.recent.by_index().clone(),
            self.totals,
        )
    }

    /// The items that changed since the last call, as they are now. The caller encodes them, with
    /// [`Dirty::into_items`], where it holds up nobody.
    pub fn take_dirty(&mut self) -> Dirty {
        Dirty::new(std::mem::take(&mut self.dirty), self.view())
    }
}

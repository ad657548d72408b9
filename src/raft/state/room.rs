//! Estimates the memory that applying a log entry takes, and waits for it.

use super::machine::Machine;
use crate::group::change::{Batch, Change, Mutation};
use crate::group::{BatchHeader, Forecast, Size};
use crate::memory::{self, Lease, Limit};
use crate::runtime::blocking;

impl Machine {
    /// See [`crate::group::GroupStore::forecast`] and [`Machine::with_store`].
    pub(crate) fn forecast<'m>(
        &self,
        header: BatchHeader,
        mutations: impl Iterator<Item = &'m Mutation> + Clone,
        room: u64,
    ) -> Vec<Option<Forecast>> {
        self.with_store(|store| {
            mutations.clone().map(|it| store.forecast(header, it, room)).collect()
        })
        .unwrap_or_else(|| mutations.map(|_| None).collect())
    }

    /// See [`crate::group::View::copies`]. Empty if they are evidently negligible under this limit.
    pub(crate) fn copies<'m>(
        &self,
        mutations: impl Iterator<Item = &'m Mutation> + Clone,
        limit: Limit,
    ) -> Vec<u64> {
        let (state, changes) = (self.footprint(), mutations.map(|it| &it.change));
        let most: u64 = changes.clone().map(|it| it.copies_max(&state)).sum();
        if most <= limit.work() / 4 { Vec::new() } else { self.view().copies(changes) }
    }

    fn expiry_copies(&self, change: &Change) -> Option<u64> {
        let Change::Expire { until, most } = *change else { return None };
        blocking::in_place(|| {
            self.with_store(|store| store.expiry_copies(until).take(most as usize).last())?
        })
    }

    /// Leases memory, for which readers may first have to release older states. It blocks.
    pub(crate) fn lease(&self, bytes: u64) -> Lease {
        let lease = memory::make_room(bytes);
        memory::wait_for_readers(bytes, || self.view().has_other_readers());
        lease
    }

    /// Leases the memory for applying a batch, unless that is plentiful.
    pub(super) fn make_room(&self, batch: &Batch) -> Option<Lease> {
        let state = self.footprint();
        let (mut work, mut growth, mut renaming) = (0, 0, 0);
        for Mutation { change, .. } in &batch.mutations {
            let worst = Forecast::worst(change, &state);
            // The copies for replication exist already.
            work = (worst.work / 2 + if change.is_bulk() { state.deletion } else { 0 }).max(work);
            growth += worst.growth;
            renaming += change.size().map_or(0, Size::renaming);
        }
        let large = memory::limit().reserve() / 8;
        let is_large = growth > large;
        if state.deletion > large {
            let view = self.view();
            let families = |Mutation { change, .. }: &Mutation| {
                let group = change.key().and_then(|key| view.group(key));
                group.map_or(0, |it| it.families.len() as u64)
                    + change.size().map_or(0, |it| it.families)
            };
            work = state.copied_for(batch.mutations.iter().map(families).sum()).max(work);
        }
        let copies = self.copies(batch.mutations.iter(), memory::limit()).pop().unwrap_or(0)
            + batch.mutations.iter().filter_map(|it| self.expiry_copies(&it.change)).sum::<u64>();
        work = work.max(copies);
        if memory::is_plentiful(work + growth) {
            return (is_large || copies > large).then(|| memory::make_room(work + growth));
        }
        blocking::in_place(|| {
            if is_large {
                let _lease = self.lease(work);
                let forecasts = self.forecast(batch.terms, batch.mutations.iter(), u64::MAX);
                growth = forecasts.iter().flatten().map(|it| it.growth).sum::<u64>().max(renaming);
            }
            Some(self.lease(work + growth))
        })
    }
}

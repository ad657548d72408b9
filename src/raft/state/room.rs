//! Estimates the memory that applying a log entry takes, and waits for it.

use super::machine::Machine;
use crate::group::{Batch, Forecast, Mutation, Size};
use crate::memory::{self, Lease};
use crate::raft::runtime::blocking;

impl Machine {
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
        let is_large = growth > memory::limit().reserve() / 8;
        if state.deletion > memory::limit().reserve() / 8 {
            let view = self.view();
            let families = |Mutation { change, .. }: &Mutation| {
                let group = change.key().and_then(|key| view.group(key));
                group.map_or(0, |it| it.families().len() as u64)
                    + change.size().map_or(0, |it| it.families)
            };
            work = state.copied_for(batch.mutations.iter().map(families).sum()).max(work);
        }
        if memory::is_plentiful(work + growth) {
            return is_large.then(|| memory::make_room(work + growth));
        }
        blocking::in_place(|| {
            if is_large {
                let _lease = memory::make_room(work);
                let forecasts = self.forecast(batch.terms, batch.mutations.iter());
                growth = forecasts.iter().flatten().map(|it| it.growth).sum::<u64>().max(renaming);
            }
            let lease = memory::make_room(work + growth);
            memory::wait_for_readers(work + growth, || self.view().has_other_readers());
            Some(lease)
        })
    }
}

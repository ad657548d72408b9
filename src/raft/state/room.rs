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

    /// See [`memory::large_job_bytes`].
    pub(crate) fn large_job_bytes(&self) -> Option<u64> {
        memory::large_job_bytes(|| self.view().has_other_readers())
    }

    /// Leases memory, for which readers may first have to release older states. It blocks.
    pub(crate) fn lease(&self, bytes: u64) -> Lease {
        let lease = memory::make_room(bytes);
        memory::wait_for_readers(|| self.view().has_other_readers());
        lease
    }

    /// What applying a batch takes for a moment, how much the state grows at most, and the stored data that
    /// is copied. What is negligible under `limit` is omitted.
    fn estimate(&self, batch: &Batch, limit: Limit) -> [u64; 3] {
        let state = self.footprint();
        let (mut work, mut growth) = (0, 0);
        for Mutation { change, .. } in &batch.mutations {
            let worst = Forecast::worst(change, &state);
            // The copies for replication exist already.
            work = (worst.work / 2 + if change.is_bulk() { state.deletion } else { 0 }).max(work);
            growth += worst.growth;
        }
        if state.deletion > limit.reserve() / 8 {
            let view = self.view();
            let families = |Mutation { change, .. }: &Mutation| {
                let group = change.key().and_then(|key| view.group(key));
                group.map_or(0, |it| it.families.len() as u64)
                    + change.size().map_or(0, |it| it.families)
            };
            work = state.copied_for(batch.mutations.iter().map(families).sum()).max(work);
        }
        let copies = self.copies(batch.mutations.iter(), limit).pop().unwrap_or(0)
            + batch.mutations.iter().filter_map(|it| self.expiry_copies(&it.change)).sum::<u64>();
        [work.max(copies), growth, copies]
    }

    /// Leases the memory for applying a batch, unless that is plentiful.
    pub(super) fn make_room(&self, batch: &Batch) -> Option<Lease> {
        let [work, mut growth, copies] = self.estimate(batch, memory::limit());
        let large = memory::limit().reserve() / 8;
        let is_large = growth > large;
        if memory::is_plentiful(work + growth) {
            return (is_large || copies > large).then(|| memory::make_room(work + growth));
        }
        blocking::in_place(|| {
            if is_large {
                let _lease = self.lease(work);
                let forecasts = self.forecast(batch.terms, batch.mutations.iter(), u64::MAX);
                let sizes = batch.mutations.iter().filter_map(|it| it.change.size());
                let renaming = sizes.map(Size::renaming).sum();
                growth = forecasts.iter().flatten().map(|it| it.growth).sum::<u64>().max(renaming);
            }
            Some(self.lease(work + growth))
        })
    }
}

#[cfg(test)]
mod tests {
    use std::sync::LazyLock;

    use proptest::prelude::*;

    use super::*;
    use crate::group::tests::large::{changes, store};
    use crate::group::{GroupStore, RequestId, StateLimits};
    use crate::instrument::peak_memory::measure;
    use crate::raft::state::last_applied::LastApplied;
    use crate::raft::types::{Command, Entry, Payload, log_id};
    use crate::telemetry::Metrics;
    use crate::time::clock::UnixNanos;

    /// What any entry may take without a lease: a fiftieth of the smallest reserve.
    const UNLEASED_BYTES: u64 = 800 << 10;
    static STORE: LazyLock<GroupStore> = LazyLock::new(store);

    proptest! {
        #![proptest_config(ProptestConfig { max_shrink_iters: 20, ..ProptestConfig::with_cases(24) })]

        #[test]
        #[ignore = "slow"]
        fn an_entry_allocates_at_most_what_is_leased_while_a_reader_keeps_the_state(
            entries in prop::collection::vec(prop::collection::vec(changes(), 1..4), 1..4),
        ) {
            let machine = Machine::new(STORE.clone(), LastApplied::default(), Metrics::new());
            for (entry, index) in entries.iter().zip(1_000_000_u64..) {
                let ids = (0..).map(|n: u128| RequestId((n << 64 | u128::from(index)).to_be_bytes()));
                let mutations = ids.zip(entry).map(|(id, it)| Mutation::new(id, it.build())).collect();
                let batch = Batch::new(UnixNanos(1 << 50), StateLimits::default(), mutations);
                let [work, growth, _] = machine.estimate(&batch, Limit(0));
                let payload = Payload::Normal(Command::from(batch.encode()));
                let (_reader, logged) = (machine.view(), Entry { log_id: log_id(1, 1, index), payload });
                let peak = measure(|| machine.apply(&logged).unwrap()).1.peak as u64;
                prop_assert!(peak <= work + growth + UNLEASED_BYTES, "{entry:?}: {peak} > {work} + {growth}");
            }
        }
    }
}

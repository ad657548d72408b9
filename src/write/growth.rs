//! Applies [the rule for shared limits](Claim) to the memory of the smallest voter. Pure.

use super::capacity::Capacity;
use crate::group::{Claim, Forecast, Update};

/// A third of the margin. New job names stop at the capacity, large jobs two steps below, and small jobs
/// one step above.
pub(super) fn step(capacity: &Capacity) -> u64 {
    capacity.limit.reserve() / 16
}

/// The most stored data that one change may copy. [`admit`] keeps this above the largest copy.
pub(super) fn room_for_copies(capacity: &Capacity) -> u64 {
    let beside_groups =
        (capacity.total() + 2 * step(capacity)).saturating_sub(capacity.state.groups);
    beside_groups + capacity.limit.work()
}

/// Adds a change to `capacity`, if it fits.
pub(super) fn admit(
    capacity: &mut Capacity,
    overdraft: &mut Overdraft,
    forecast: &Forecast,
) -> bool {
    let mut after = *capacity;
    after.state.groups += forecast.growth;
    after.state.largest_copy = after.state.largest_copy.max(forecast.copy);
    let is_repeat = forecast.update == Some(Update::Values)
        && forecast.work <= after.state.largest_write / 4 * 5;
    if !is_repeat {
        after.state.largest_write = after.state.largest_write.max(forecast.work);
    }
    let (used, step) = (capacity.used(), step(capacity));
    let claim = Claim {
        // The memory that is kept free for a large push is its job's, too.
        held: forecast.job_memory.map(|it| it + forecast.work),
        growth: after.used() - used,
        update: forecast.update,
    };
    // Updates are exempt from the measured capacity, so half the margin is enough there.
    let fits = claim.fits(used, capacity.estimated() + step, 3 * step)
        && (claim.update.is_some()
            || claim.fits(used, capacity.usable() + step / 2, 3 * step / 2)
            || overdraft.take(claim, step / 2));
    if fits {
        *capacity = after;
    }
    fits
}

/// What small jobs have taken beyond the measured capacity. A measurement is late and varies, so a large
/// job can use up their margin before it is stopped.
#[derive(Default)]
pub(super) struct Overdraft(u64);

impl Overdraft {
    /// New job names leave half of it.
    fn take(&mut self, Claim { held, growth, .. }: Claim, most: u64) -> bool {
        let fits = self.0 + held.unwrap_or(most / 2) + 2 * growth <= most;
        self.0 += if fits { growth } else { 0 };
        fits
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::group::Footprint;
    use crate::memory::Limit;

    fn capacity(used_mib: u64, measured_mib: u64) -> Capacity {
        Capacity {
            limit: Limit(128 << 20),
            measured: Some(measured_mib << 20),
            state: Footprint { groups: used_mib << 20, ..Footprint::default() },
            members: 3,
        }
    }

    #[test]
    fn an_update_needs_memory_only_beyond_the_largest_stored_push() {
        for (update, work_mib, expected) in [
            (Update::Labels, 20, true),
            (Update::Labels, 22, false),
            (Update::Values, 22, true),
            (Update::Values, 30, false),
        ] {
            let mut full = capacity(100, 100);
            full.state.largest_write = 20 << 20;
            let (work, update) = (work_mib << 20, Some(update));
            let forecast = Forecast { work, update, job_memory: Some(0), ..Forecast::default() };
            assert_eq!(admit(&mut full, &mut Overdraft::default(), &forecast), expected);
        }
    }

    #[test]
    fn small_jobs_have_a_limited_overdraft_on_the_measured_capacity() {
        let admitted_kib = |mut capacity: Capacity, job_memory| {
            let mut overdraft = Overdraft::default();
            let forecast = Forecast { growth: 1 << 10, job_memory, ..Forecast::default() };
            (0..10_000).filter(|_| admit(&mut capacity, &mut overdraft, &forecast)).count()
        };
        assert_eq!(admitted_kib(capacity(50, 40), Some(2 << 20)), 0, "a large job");
        assert_eq!(admitted_kib(capacity(50, 40), None), 639, "new job names");
        assert_eq!(admitted_kib(capacity(100, 40), Some(0)), 0, "beyond the estimate");
        assert_eq!(admitted_kib(capacity(50, 40), Some(0)), 1279);
    }

    proptest! {
        #[test]
        fn a_runaway_stops_before_a_small_job(
            growth in 100_u64..2_000_000,
            kind in 0..3,
            measured_mib in 60_u64..130,
        ) {
            let (mut store, mut overdraft) = (capacity(0, measured_mib), Overdraft::default());
            let mut admits = |store: &mut Capacity, growth, job_memory, update| {
                let forecast = Forecast { growth, update, job_memory, ..Forecast::default() };
                admit(store, &mut overdraft, &forecast)
            };
            let (has_new_names, update) = (kind == 0, (kind == 1).then_some(Update::Values));
            if update.is_some() {
                store.measured = None;
            }
            let job = |store: &Capacity| Some(store.used()).filter(|_| !has_new_names);
            while let held = job(&store) && admits(&mut store, growth, held, update) {}
            prop_assert!(store.is_low(), "the alert comes first");
            prop_assert!(has_new_names || admits(&mut store, 50_000, None, None), "a new job");
            prop_assert!(admits(&mut store, 50_000, Some(50_000), None), "a small job");
        }
    }
}

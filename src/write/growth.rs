//! Which jobs may still grow in a nearly full store. Pure.

use super::capacity::Capacity;
use crate::group::{Forecast, Update};

/// What the largest jobs leave to smaller ones, and what updates may take beyond the capacity.
pub(super) fn margin(capacity: &Capacity) -> u64 {
    capacity.limit.reserve() / 16
}

/// The most stored data that one change may copy. [`admit`] keeps this above the largest copy.
pub(super) fn room_for_copies(capacity: &Capacity) -> u64 {
    let beside_groups =
        (capacity.total() + 2 * margin(capacity)).saturating_sub(capacity.state.groups);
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
    let ceiling = if let Some(update) = forecast.update {
        // Counts get longer as they rise, which no client can avoid.
        let is_unavoidable = update == Update::Values && !forecast.adds_deadlines;
        capacity.total() + margin(capacity) * if is_unavoidable { 2 } else { 1 }
    } else {
        // A job leaves as much free as it takes, so the largest jobs stop growing first.
        capacity.total().saturating_sub(margin(capacity).min(forecast.job_bytes + forecast.growth))
    };
    let fits = after.used() <= ceiling.max(capacity.used())
        || overdraft.take(capacity, &after, forecast.job_bytes);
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
    /// Starts again from zero if the margin is free.
    pub(super) fn settle(&mut self, capacity: &Capacity) {
        if capacity.free() > margin(capacity) {
            self.0 = 0;
        }
    }

    /// Grants half a margin in total, and nothing beyond the estimated capacity.
    fn take(&mut self, before: &Capacity, after: &Capacity, job_bytes: u64) -> bool {
        let growth = after.used() - before.used();
        let left = (margin(before) / 2).saturating_sub(self.0 + growth);
        let fits = job_bytes + growth <= left.min(Capacity { measured: None, ..*after }.free());
        if fits {
            self.0 += growth;
        }
        fits
    }
}

#[cfg(test)]
mod tests {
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
            let forecast =
                Forecast { work: work_mib << 20, update: Some(update), ..Forecast::default() };
            assert_eq!(admit(&mut full, &mut Overdraft::default(), &forecast), expected);
        }
    }

    #[test]
    fn small_jobs_have_a_limited_overdraft_on_the_measured_capacity() {
        let mut overdraft = Overdraft::default();
        let mut admitted_kib = |mut capacity: Capacity, job_bytes| {
            overdraft.settle(&capacity);
            let forecast = Forecast { growth: 1 << 10, job_bytes, ..Forecast::default() };
            (0..10_000).filter(|_| admit(&mut capacity, &mut overdraft, &forecast)).count()
        };
        assert_eq!(admitted_kib(capacity(50, 49), 2 << 20), 0, "a large job");
        assert_eq!(admitted_kib(capacity(100, 49), 0), 0, "beyond the estimate");
        assert_eq!(admitted_kib(capacity(50, 49), 0), 1279);
        assert_eq!(admitted_kib(capacity(40, 39), 0), 0, "a deletion that returned no memory");
        assert_eq!(admitted_kib(capacity(40, 43), 9 << 20), 512);
        assert_eq!(admitted_kib(capacity(50, 49), 0), 1279, "after the margin was free");
    }
}

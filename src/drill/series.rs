//! The fixed set of series that a drill writes, and what the cluster must hold in each. No I/O.
//!
//! Every push has a higher value than the last, and goes to the series `value % SERIES`. The gateway
//! keeps the maximum, so a delayed push overwrites nothing. A later push would hide a loss, so a series
//! is reused only after a scrape has shown its last acknowledged value.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use tokio::time::Instant;

use super::record::Outcome;

pub(super) const SERIES: u64 = 1400;
/// How many pushes may be in flight. The other series are for those that wait for a scrape.
pub(super) const IN_FLIGHT_MAX: usize = 1024;

/// The stored value of each series.
pub(super) type Values = BTreeMap<u64, u64>;

/// Whether the push of `value` has taken effect, or a later one to its series.
pub(super) fn includes(values: &Values, value: u64) -> bool {
    values.get(&(value % SERIES)).is_some_and(|stored| *stored >= value)
}

#[derive(Debug, Default)]
pub(super) struct Pool {
    last: u64,
    in_flight: BTreeSet<u64>,
    unverified: BTreeSet<u64>,
    /// The last acknowledged value of each series, and the time from then until it may expire.
    acknowledged: BTreeMap<u64, (u64, Range<Instant>)>,
    /// The values that a scrape has lacked within that time. No expiry excuses them later.
    missed: BTreeSet<u64>,
    /// The values of failed pushes, and whether a scrape has shown them nevertheless.
    rejected: BTreeMap<u64, bool>,
}

impl Pool {
    pub(super) fn starting_after(last: u64) -> Pool {
        Pool { last, ..Pool::default() }
    }

    /// The value of the next push; `None` while no series is free.
    pub(super) fn take(&mut self) -> Option<u64> {
        let mut reserve = |it| !self.unverified.contains(&it) && self.in_flight.insert(it);
        self.last = (self.last + 1..=self.last + SERIES).find(|value| reserve(value % SERIES))?;
        Some(self.last)
    }

    pub(super) fn finish(&mut self, value: u64, outcome: Outcome, kept: Range<Instant>) {
        self.in_flight.remove(&(value % SERIES));
        if outcome == Outcome::Acknowledged {
            self.acknowledged.insert(value % SERIES, (value, kept));
            self.unverified.insert(value % SERIES);
        } else if outcome == Outcome::Failed {
            self.rejected.insert(value, false);
        }
    }

    /// Records a linearizable scrape. Returns the series whose acknowledged values it lacks.
    pub(super) fn observe(&mut self, values: &Values, time: Range<Instant>) -> &BTreeSet<u64> {
        for value in values.values() {
            self.rejected.entry(*value).and_modify(|is_stored| *is_stored = true);
        }
        self.unverified.clear();
        let lacking = self.acknowledged.values().filter(|(value, _)| !includes(values, *value));
        for (value, kept) in lacking {
            if time.end < kept.end || self.missed.contains(value) {
                self.unverified.insert(value % SERIES);
                self.missed.extend((kept.start < time.start).then_some(value));
            }
        }
        &self.unverified
    }

    /// Whether the pushes may soon have to wait for a scrape.
    pub(super) fn needs_scrape(&self) -> bool {
        self.unverified.len() as u64 > SERIES / 8
    }

    /// Ends a round, so that the next counts no finding again. Returns how many failed pushes were stored.
    pub(super) fn settle(&mut self, lost: &BTreeSet<u64>) -> usize {
        self.acknowledged.retain(|series, _| !lost.contains(series));
        std::mem::take(&mut self.rejected).into_values().filter(|is_stored| *is_stored).count()
    }
}

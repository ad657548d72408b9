//! What cumulative writers push. At each step, a writer adds one increment of [`super::totals`] to
//! its own total.

use serde::{Deserialize, Serialize};

use super::totals::series_and_value;

/// The most steps of a writer. Two writers share the digits of a series.
pub(crate) const STEPS: u64 = 6;
const DIGITS: u64 = 13;

/// A writer's total after a step. Writers are numbered in the order of their start times.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct WriterTotal {
    pub(crate) writer: u64,
    pub(crate) step: u64,
}

impl WriterTotal {
    /// The number of the increment that this step added.
    pub(crate) fn increment(self) -> u64 {
        self.writer / 2 * DIGITS + self.writer % 2 * STEPS + self.step
    }

    pub(crate) fn series_and_value(self) -> (u64, u64) {
        let last = self.increment();
        let values = (last - self.step..=last).map(|number| series_and_value(number).1);
        (series_and_value(last).0, values.sum())
    }
}

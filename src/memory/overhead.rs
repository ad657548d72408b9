//! Tracks the lasting memory use beyond the state's estimate, such as fragmentation. Pure.

/// The lowest overhead in the previous period and in the current one.
#[derive(Debug)]
pub(super) struct Overhead {
    previous: u64,
    current: u64,
    /// The state's estimate at the last measurement.
    state: u64,
}

impl Overhead {
    pub(super) fn new() -> Overhead {
        Overhead { previous: 0, current: u64::MAX, state: 0 }
    }

    /// Records a measurement, and returns the lasting overhead.
    pub(super) fn record(&mut self, used: u64, state: u64) -> u64 {
        // Deleting scattered groups frees few pages, so their memory counts until the use falls.
        let deleted = std::mem::replace(&mut self.state, state).saturating_sub(state);
        self.previous = self.previous.saturating_add(deleted);
        self.current = self.current.saturating_add(deleted).min(used.saturating_sub(state));
        self.current.min(self.previous)
    }

    pub(super) fn start_period(&mut self) {
        self.previous = std::mem::replace(&mut self.current, u64::MAX);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn deleted_memory_counts_until_it_is_freed_and_a_short_peak_does_not() {
        let mut overhead = Overhead::new();
        overhead.record(100, 80);
        overhead.start_period();
        assert_eq!(overhead.record(110, 80), 20);
        assert_eq!(overhead.record(100, 50), 50);
        assert_eq!(overhead.record(75, 50), 25);
    }
}

//! A lock-free histogram of integers: one atomic addition for the bucket, one for the sum.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use super::to_f64;
use crate::pb::client;

const NANOS_PER_SECOND: u64 = 1_000_000_000;

/// Bucket bounds for durations, in microseconds: from 10 µs to the longest request.
const DURATION_BOUNDS: [u64; 19] = [
    10, 25, 50, 100, 250, 500, 1_000, 2_500, 5_000, 10_000, 25_000, 50_000, 100_000, 250_000,
    500_000, 1_000_000, 2_500_000, 5_000_000, 10_000_000,
];

const COUNT_BOUNDS: [u64; 10] = [1, 2, 4, 8, 16, 32, 64, 128, 256, 512];

/// Counts observations in buckets.
#[derive(Debug)]
pub(super) struct Histogram {
    /// Upper bounds, inclusive, ascending.
    bounds: Box<[u64]>,
    /// Observed units per exposed unit, such as nanoseconds per second.
    per_unit: u64,
    /// One non-cumulative count per bound, and one for `+Inf`.
    counts: Box<[AtomicU64]>,
    /// Wraps after 2^64: 584 years of nanoseconds.
    sum: AtomicU64,
}

impl Default for Histogram {
    /// A histogram of durations, exposed in seconds.
    fn default() -> Self {
        Self::new(&DURATION_BOUNDS.map(|micros| micros * 1_000), NANOS_PER_SECOND)
    }
}

impl Histogram {
    /// A histogram of small counts, with buckets from 1 to 512.
    pub(super) fn for_counts() -> Self {
        Self::new(&COUNT_BOUNDS, 1)
    }

    fn new(bounds: &[u64], per_unit: u64) -> Self {
        let counts = (0..=bounds.len()).map(|_| AtomicU64::new(0)).collect();
        Histogram { bounds: bounds.into(), per_unit, counts, sum: AtomicU64::new(0) }
    }

    pub(super) fn observe_duration(&self, elapsed: Duration) {
        self.observe(u64::try_from(elapsed.as_nanos()).unwrap_or(u64::MAX));
    }

    pub(super) fn observe(&self, value: u64) {
        let bucket = self.bounds.partition_point(|bound| *bound < value);
        if let Some(count) = self.counts.get(bucket) {
            count.fetch_add(1, Ordering::Relaxed);
            self.sum.fetch_add(value, Ordering::Relaxed);
        }
    }

    /// A snapshot for exposition. The count is summed from the buckets, so the two always agree.
    pub(super) fn sample(&self) -> client::Histogram {
        let mut cumulative = 0;
        let mut bucket = Vec::with_capacity(self.counts.len());
        let bounds = self.bounds.iter().map(|bound| self.scaled(*bound)).chain([f64::INFINITY]);
        for (count, upper_bound) in self.counts.iter().zip(bounds) {
            cumulative += count.load(Ordering::Relaxed);
            bucket.push(client::Bucket {
                cumulative_count: Some(cumulative),
                upper_bound: Some(upper_bound),
                ..client::Bucket::default()
            });
        }
        client::Histogram {
            sample_count: Some(cumulative),
            sample_sum: Some(self.scaled(self.sum.load(Ordering::Relaxed))),
            bucket,
            ..client::Histogram::default()
        }
    }

    /// Converts an observed value to the exposed unit.
    fn scaled(&self, value: u64) -> f64 {
        to_f64(value) / to_f64(self.per_unit)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn counts_up_to_and_including_the_bound() {
        let histogram = Histogram::for_counts();
        for value in [0, 1, 2, 3, 512, 513] {
            histogram.observe(value);
        }
        let sample = histogram.sample();
        let cumulative: Vec<_> =
            sample.bucket.iter().map(|b| (b.upper_bound(), b.cumulative_count())).collect();
        assert_eq!(cumulative[..3], [(1.0, 2), (2.0, 3), (4.0, 4)]);
        assert_eq!(cumulative[9..], [(512.0, 5), (f64::INFINITY, 6)]);
        assert_eq!((sample.sample_count(), sample.sample_sum()), (6, 1031.0));
    }

    #[test]
    fn durations_are_exposed_in_seconds() {
        let histogram = Histogram::default();
        histogram.observe_duration(Duration::from_micros(2500));
        histogram.observe_duration(Duration::from_hours(1));
        histogram.observe_duration(Duration::MAX);
        let sample = histogram.sample();
        let first = sample.bucket.iter().find(|b| b.cumulative_count() == 1).unwrap();
        assert_eq!(first.upper_bound().to_string(), "0.0025");
        assert_eq!(sample.sample_count(), 3);
        assert!(DURATION_BOUNDS.is_sorted() && COUNT_BOUNDS.is_sorted());
    }
}

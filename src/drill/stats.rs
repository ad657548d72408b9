//! Statistics for the report: availability gaps and latency percentiles. No I/O.

use std::time::Duration;

/// An interval in which no push was acknowledged.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Gap {
    pub(super) from: Duration,
    pub(super) to: Duration,
}

impl Gap {
    pub(super) fn length(self) -> Duration {
        self.to.saturating_sub(self.from)
    }
}

/// The longest interval between `successes`, from time zero to `end`, that ends after `fault`.
pub(super) fn longest_gap(
    successes: impl Iterator<Item = Duration>,
    fault: Duration,
    end: Duration,
) -> Gap {
    let mut times: Vec<Duration> = successes.filter(|at| *at < end).collect();
    times.push(end);
    times.sort_unstable();
    let mut longest = Gap { from: fault, to: fault };
    let mut before = Duration::ZERO;
    for at in times {
        let gap = Gap { from: before, to: at };
        if at > fault && gap.length() > longest.length() {
            longest = gap;
        }
        before = at;
    }
    longest
}

/// A summary of request latencies, or of gaps.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Latency {
    pub(super) count: usize,
    pub(super) p50: Duration,
    pub(super) p99: Duration,
    pub(super) max: Duration,
}

impl Latency {
    /// Summarizes the latencies; `None` if there are none.
    pub(super) fn from_samples(times: impl Iterator<Item = Duration>) -> Option<Latency> {
        let mut times: Vec<Duration> = times.collect();
        times.sort_unstable();
        Some(Latency {
            count: times.len(),
            p50: percentile(&times, 50)?,
            p99: percentile(&times, 99)?,
            max: *times.last()?,
        })
    }
}

/// The nearest-rank percentile of sorted durations.
fn percentile(sorted: &[Duration], percent: usize) -> Option<Duration> {
    let rank = (sorted.len() * percent).div_ceil(100).max(1);
    sorted.get(rank - 1).copied()
}

/// Converts to milliseconds, rounded to one decimal place.
pub(super) fn ms(time: Duration) -> f64 {
    (time.as_secs_f64() * 1e4).round() / 10.0
}

/// Formats a duration as whole milliseconds, such as "506 ms".
pub(super) fn format_ms(time: Duration) -> String {
    format!("{:.0} ms", ms(time))
}

pub(super) fn to_f64(number: usize) -> f64 {
    f64::from(u32::try_from(number).unwrap_or(u32::MAX))
}

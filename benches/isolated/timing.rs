//! The timing loop.

use std::hint::black_box;
use std::time::{Duration, Instant};

use crate::common::Effort;
use crate::common::figure::Figure;

/// Repetitions of each measurement, not counting one warm-up.
const REPETITIONS: usize = 5;

/// Times `work`, excluding the drop of its result.
pub(crate) fn timed<T>(work: impl FnOnce() -> T) -> Duration {
    let started = Instant::now();
    let result = black_box(work());
    let elapsed = started.elapsed();
    drop(result);
    elapsed
}

/// Mean seconds per call of `iteration`, which returns its own measured duration.
pub(crate) fn measure(effort: Effort, mut iteration: impl FnMut() -> Duration) -> Figure {
    let repetition = Duration::from_millis(effort.pick(10, 300));
    let mut figure = Figure::default();
    for at in 0..=REPETITIONS {
        let started = Instant::now();
        let mut elapsed = Duration::ZERO;
        let mut count = 0.0;
        while count < 2.0 || started.elapsed() < repetition {
            elapsed += iteration();
            count += 1.0;
        }
        if at > 0 {
            figure.add(elapsed.as_secs_f64() / count);
        }
    }
    figure
}

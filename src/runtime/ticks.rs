//! Timers for periodic tasks that fire together, because waking up costs more than their work.

use std::time::Duration;

use tokio::time::{Instant, Interval, MissedTickBehavior, interval_at};

/// The common origin of periodic timers. Timers coincide if one's period is a multiple of the other's.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Ticks {
    origin: Instant,
}

impl Ticks {
    pub(crate) fn starting_now() -> Ticks {
        Ticks { origin: Instant::now() }
    }

    /// A timer that fires at once, and then at every multiple of `period` since the origin.
    pub(crate) fn every(self, period: Duration) -> Interval {
        let mut ticks = interval_at(self.origin, period);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Skip);
        ticks
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_late_timer_returns_to_the_common_schedule() {
        let (ticks, start) = (Ticks::starting_now(), Instant::now());
        tokio::time::advance(Duration::from_millis(630)).await;
        let mut timer = ticks.every(Duration::from_millis(250));
        for expected in [630, 750, 1000] {
            timer.tick().await;
            assert_eq!(start.elapsed(), Duration::from_millis(expected));
        }
    }
}

//! Translates deadlines between the monotonic clocks of two replicas.
//!
//! A forwarded batch can be delayed for any time: in a paused follower, in the network, or in the socket
//! of a paused leader. So it carries points in time on the leader's clock, which the follower knows from
//! its probes. Wall clocks play no part.

use std::time::Duration;

use tokio::time::Instant;

/// This process's monotonic clock, as its peers see it: the milliseconds since its start.
pub(crate) struct Uptime(Instant);

impl Default for Uptime {
    fn default() -> Uptime {
        Uptime(Instant::now())
    }
}

impl Uptime {
    pub(crate) fn now_ms(&self) -> u64 {
        millis(self.0.elapsed())
    }

    /// The time at which the uptime is `ms`, but at most `latest`.
    pub(crate) fn instant(&self, ms: u64, latest: Instant) -> Instant {
        self.0 + Duration::from_millis(ms).min(latest - self.0)
    }
}

/// The uptime that a member's process has reported, and when the response arrived.
#[derive(Debug, Clone, Copy)]
pub(super) struct PeerUptime {
    pub(super) process: u64,
    pub(super) ms: u64,
    pub(super) at: Instant,
}

impl PeerUptime {
    /// The member's uptime at `time`. It is too low by the delay of the response, and never too high.
    pub(super) fn ms_at(self, time: Instant) -> u64 {
        self.ms.saturating_add(millis(time - self.at)).saturating_sub(millis(self.at - time))
    }
}

fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    #[tokio::test(start_paused = true)]
    async fn a_deadline_survives_any_delay_and_a_later_probe() {
        let leader = Uptime::default();
        tokio::time::advance(100 * SECOND).await;
        let deadline = Instant::now() + 10 * SECOND;
        for _ in 0..2 {
            let sent =
                PeerUptime { process: 1, ms: leader.now_ms(), at: Instant::now() }.ms_at(deadline);
            tokio::time::advance(12 * SECOND).await;
            assert_eq!(leader.instant(sent, Instant::now() + SECOND), deadline);
        }
        assert_eq!(leader.instant(u64::MAX, deadline), deadline);
    }
}

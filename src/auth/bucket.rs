//! A token bucket.

use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

/// Allows `burst` requests at once, and refills one token per `interval`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Rate {
    pub(super) interval: Duration,
    pub(super) burst: u32,
}

pub(super) struct TokenBucket {
    rate: Rate,
    created: Instant,
    /// When the bucket will be full again, as time since `created`.
    full_at: Mutex<Duration>,
}

impl TokenBucket {
    pub(super) fn full(rate: Rate) -> TokenBucket {
        TokenBucket { rate, created: Instant::now(), full_at: Mutex::default() }
    }

    /// Takes a token; returns false if none is left.
    pub(super) fn try_take(&self) -> bool {
        let Rate { interval, burst } = self.rate;
        let mut full_at = self.full_at.lock();
        let age = self.created.elapsed();
        let owed = full_at.saturating_sub(age).saturating_add(interval);
        let has_token = owed <= interval.saturating_mul(burst);
        if has_token {
            *full_at = age.saturating_add(owed);
        }
        has_token
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn refills_one_token_per_interval_up_to_the_burst() {
        let bucket = TokenBucket::full(Rate { interval: Duration::from_secs(1), burst: 3 });
        for (millis, tokens) in [(0, 3), (999, 0), (1, 1), (2500, 2), (500, 1), (60_000, 3)] {
            tokio::time::advance(Duration::from_millis(millis)).await;
            assert_eq!((0..9).filter(|_| bucket.try_take()).count(), tokens, "after {millis} ms");
        }
    }
}

//! Keeps repeated failures from flooding the log.

use std::collections::BTreeMap;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

const INTERVAL: Duration = Duration::from_mins(1);
/// Limit on distinct messages per interval.
const KEYS_MAX: usize = 32;

/// Limits each distinct message to one log line per minute.
#[derive(Debug, Default)]
pub(crate) struct LogThrottle(Mutex<BTreeMap<String, Instant>>);

impl LogThrottle {
    /// Whether to log the message with this key now. If so, records it as logged.
    pub(crate) fn is_due(&self, key: &str) -> bool {
        let mut logged = self.0.lock();
        logged.retain(|_, at| at.elapsed() < INTERVAL);
        let is_due = logged.len() < KEYS_MAX && !logged.contains_key(key);
        if is_due {
            logged.insert(key.to_owned(), Instant::now());
        }
        is_due
    }

    /// Forgets a key once its condition is resolved. Returns whether it had been logged.
    pub(crate) fn clear(&self, key: &str) -> bool {
        self.0.lock().remove(key).is_some()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn logs_once_per_minute_until_cleared() {
        let throttle = LogThrottle::default();
        assert_eq!(["a", "a", "b"].map(|key| throttle.is_due(key)), [true, false, true]);
        tokio::time::advance(INTERVAL / 2).await;
        assert!(!throttle.is_due("a"));
        tokio::time::advance(INTERVAL / 2).await;
        assert!(throttle.is_due("a"));
        assert_eq!([throttle.clear("a"), throttle.clear("a")], [true, false]);
        assert_eq!((0..1000).filter(|n| throttle.is_due(&n.to_string())).count(), KEYS_MAX);
    }
}

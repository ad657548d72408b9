//! Wall-clock time. Apart from TLS certificate dates, no other module reads the system clock.
//!
//! Time enters the replicated state as a value in the proposed log entry; applying an entry never
//! reads a clock. Timers and timeouts use the runtime's monotonic clock instead.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

/// Nanoseconds since the Unix epoch.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub(crate) struct UnixNanos(pub(crate) i64);

impl From<SystemTime> for UnixNanos {
    fn from(time: SystemTime) -> UnixNanos {
        let since_epoch = time.duration_since(UNIX_EPOCH).unwrap_or_default();
        UnixNanos(i64::try_from(since_epoch.as_nanos()).unwrap_or(i64::MAX))
    }
}

impl UnixNanos {
    /// Seconds since the Unix epoch as Prometheus shows them, rounded to the nearest double.
    #[expect(clippy::cast_precision_loss, reason = "the exposition's unit is a double of seconds")]
    pub(crate) fn as_seconds(self) -> f64 {
        self.0 as f64 / 1e9
    }

    /// Adds a duration, saturating.
    #[must_use]
    pub(crate) fn plus(self, time: Duration) -> UnixNanos {
        UnixNanos(self.0.saturating_add(i64::try_from(time.as_nanos()).unwrap_or(i64::MAX)))
    }

    /// Subtracts a duration, saturating.
    #[must_use]
    pub(crate) fn minus(self, time: Duration) -> UnixNanos {
        UnixNanos(self.0.saturating_sub(UnixNanos(0).plus(time).0))
    }

    /// Returns the time elapsed since `earlier`, or zero if `earlier` is later.
    pub(crate) fn since(self, earlier: UnixNanos) -> Duration {
        Duration::from_nanos(u64::try_from(self.0.saturating_sub(earlier.0)).unwrap_or(0))
    }
}

/// Formats a time as RFC 3339 in UTC, with up to nine fractional digits.
pub(crate) fn rfc3339(at: UnixNanos) -> String {
    timestamp(at).to_string()
}

/// Converts a time for formatting.
pub(crate) fn timestamp(at: UnixNanos) -> jiff::Timestamp {
    jiff::Timestamp::from_nanosecond(at.0.into()).expect("jiff covers every `UnixNanos`")
}

/// A source of wall-clock time.
#[derive(Debug, Clone)]
pub(crate) enum Clock {
    /// The machine's clock.
    System,
    /// A clock that tests set, in nanoseconds since the Unix epoch.
    #[cfg(test)]
    Manual(std::sync::Arc<std::sync::atomic::AtomicI64>),
}

impl Clock {
    /// Returns the current time.
    #[expect(clippy::disallowed_methods, reason = "this is the one reader of wall-clock time")]
    pub(crate) fn now(&self) -> UnixNanos {
        match self {
            Clock::System => SystemTime::now().into(),
            #[cfg(test)]
            Clock::Manual(nanos) => UnixNanos(nanos.load(std::sync::atomic::Ordering::Relaxed)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rfc3339_trims_trailing_zeros() {
        for (nanos, expected) in [
            (0, "1970-01-01T00:00:00Z"),
            (1_700_000_000_120_000_000, "2023-11-14T22:13:20.12Z"),
            (1_700_000_000_000_000_001, "2023-11-14T22:13:20.000000001Z"),
            (-1, "1969-12-31T23:59:59.999999999Z"),
        ] {
            assert_eq!(rfc3339(UnixNanos(nanos)), expected);
        }
    }
}

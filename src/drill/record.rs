//! Records the pushes and scrapes of a round.

use std::collections::BTreeMap;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

/// The maximum number of pushes in a round.
pub(super) const PUSHES_MAX: u64 = 900_000;

/// The outcome of a push, as the client saw it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Outcome {
    Acknowledged,
    /// Definitely not applied.
    Failed,
    /// May have been applied, or may still be.
    Unknown,
}

/// One push. Times are relative to the start of the round.
#[derive(Debug, Clone, Copy)]
pub(super) struct Push {
    pub(super) endpoint: usize,
    pub(super) value: u64,
    /// Its log index, if it was acknowledged.
    pub(super) index: Option<u64>,
    /// The scheduled start. Latency is measured from here, so it includes queueing in the client.
    pub(super) due: Duration,
    pub(super) ended: Duration,
    pub(super) outcome: Outcome,
}

impl Push {
    pub(super) fn is_acknowledged(&self) -> bool {
        self.outcome == Outcome::Acknowledged
    }

    pub(super) fn latency(&self) -> Duration {
        self.ended.saturating_sub(self.due)
    }
}

/// One scrape under load.
#[derive(Debug, Clone, Copy)]
pub(super) struct Scrape {
    pub(super) endpoint: usize,
    pub(super) due: Duration,
    pub(super) ended: Duration,
    pub(super) succeeded: bool,
    /// Whether it lacked a push that was acknowledged before it began, or for a stale read, more than
    /// `--read.max-staleness` before.
    pub(super) is_stale: bool,
}

/// Records the requests of the running round; shared by all client tasks.
#[derive(Debug)]
pub(super) struct Ledger {
    start: Instant,
    pub(super) requests: Mutex<RequestLog>,
}

/// The maximum number of distinct error messages recorded per round.
const REASONS_MAX: usize = 100;

impl Ledger {
    pub(super) fn new() -> Ledger {
        Ledger { start: Instant::now(), requests: Mutex::default() }
    }

    /// The time from the start of the round to `moment`.
    pub(super) fn elapsed_at(&self, moment: Instant) -> Duration {
        moment.saturating_duration_since(self.start)
    }

    /// The time since the start of the round.
    pub(super) fn now(&self) -> Duration {
        self.elapsed_at(Instant::now())
    }

    /// The counts of acknowledged, failed and unknown pushes, and the time of the last acknowledgement.
    pub(super) fn status_line(&self) -> String {
        let pushes = &self.requests.lock().pushes;
        let count = |outcome| pushes.iter().filter(|push| push.outcome == outcome).count();
        let last = pushes.iter().rev().find(|push| push.is_acknowledged());
        let now = self.now();
        format!(
            "  {:4.0} s  acknowledged {}, failed {}, unknown {}; last success {:.1} s ago",
            now.as_secs_f64(),
            count(Outcome::Acknowledged),
            count(Outcome::Failed),
            count(Outcome::Unknown),
            last.map_or(now, |push| now.saturating_sub(push.ended)).as_secs_f64()
        )
    }
}

/// The pushes, scrapes and error counts of a finished round.
#[derive(Debug, Clone, Default)]
pub(super) struct RequestLog {
    pub(super) pushes: Vec<Push>,
    pub(super) scrapes: Vec<Scrape>,
    /// The counts of error messages, by endpoint.
    pub(super) reasons: BTreeMap<(usize, String), usize>,
}

impl RequestLog {
    pub(super) fn count_error(&mut self, endpoint: usize, reason: Option<impl ToString>) {
        let Some(key) = reason.map(|it| (endpoint, it.to_string())) else { return };
        if self.reasons.len() < REASONS_MAX || self.reasons.contains_key(&key) {
            *self.reasons.entry(key).or_default() += 1;
        }
    }

    /// The commonest error at the endpoints that `include` selects.
    pub(super) fn commonest_error(&self, include: impl Fn(usize) -> bool) -> Option<&str> {
        let errors = self.reasons.iter().filter(|((endpoint, _), _)| include(*endpoint));
        errors.max_by_key(|(_, count)| **count).map(|((_, reason), _)| reason.as_str())
    }
}

//! Records the pushes and scrapes of a round, and tracks which values the cluster must hold.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

/// The maximum number of groups in a run, and therefore of pushes in a round.
pub(super) const GROUPS_MAX: u64 = 900_000;
/// The size of each round's range of values.
const VALUES_PER_ROUND: u64 = 1_000_000;
const _: () = assert!(GROUPS_MAX < VALUES_PER_ROUND);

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
    /// The `push` label of its grouping key.
    pub(super) group: u64,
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
    /// How many pushes the scrape lacked that were acknowledged before it began, or for a stale
    /// read, more than `--read.max-staleness` before.
    pub(super) stale: usize,
}

/// The value of each group of a run, by group number.
pub(super) type GroupValues = BTreeMap<u64, u64>;

/// What the cluster must hold after the rounds so far.
#[derive(Debug, Default)]
pub(super) struct ExpectedState {
    /// The last acknowledged value of each group.
    pub(super) stored: GroupValues,
    /// Groups that are no longer used or checked, because a push to them had an unknown outcome.
    pub(super) retired: BTreeSet<u64>,
}

impl ExpectedState {
    /// Updates the expected values with the pushes of a finished round.
    pub(super) fn add(&mut self, round: u64, requests: &RequestLog) {
        let acknowledged = requests.groups_with(Outcome::Acknowledged);
        self.stored.extend(acknowledged.map(|group| (group, value(round, group))));
        for group in requests.groups_with(Outcome::Unknown) {
            self.stored.remove(&group);
            self.retired.insert(group);
        }
    }

    /// The groups that are absent from `values`, or have an unexpected value there.
    pub(super) fn missing_in(&self, values: &GroupValues) -> Vec<u64> {
        let differs = |(group, value): &(&u64, &u64)| values.get(*group) != Some(*value);
        self.stored.iter().filter(differs).map(|(group, _)| *group).collect()
    }
}

/// Records the requests of the running round; shared by all client tasks.
#[derive(Debug)]
pub(super) struct Ledger {
    start: Instant,
    round: u64,
    next_group: AtomicU64,
    retired: BTreeSet<u64>,
    requests: Mutex<RequestLog>,
}

/// The maximum number of distinct error messages recorded per round.
const REASONS_MAX: usize = 20;

impl Ledger {
    /// Starts recording a round. It skips the `retired` groups, where a late push may still land.
    pub(super) fn new(round: u64, retired: BTreeSet<u64>) -> Ledger {
        let next_group = AtomicU64::new(0);
        Ledger { start: Instant::now(), round, next_group, retired, requests: Mutex::default() }
    }

    /// The time from the start of the round to `moment`.
    pub(super) fn elapsed_at(&self, moment: Instant) -> Duration {
        moment.saturating_duration_since(self.start)
    }

    /// The time since the start of the round.
    pub(super) fn now(&self) -> Duration {
        self.elapsed_at(Instant::now())
    }

    /// Allocates the group number for the next push.
    pub(super) fn take_group(&self) -> u64 {
        let mut numbers = std::iter::repeat_with(|| self.next_group.fetch_add(1, Relaxed));
        numbers.find(|group| !self.retired.contains(group)).expect("the numbers do not end")
    }

    /// The value to push to a group in this round.
    pub(super) fn value(&self, group: u64) -> u64 {
        value(self.round, group)
    }

    pub(super) fn record_push(&self, push: Push, reason: Option<String>) {
        let mut requests = self.requests.lock();
        requests.pushes.push(push);
        requests.count_error(reason);
    }

    /// Whether each of the `endpoints` has acknowledged at least one push.
    pub(super) fn has_ack_from_each(&self, endpoints: usize) -> bool {
        let pushes = &self.requests.lock().pushes;
        let at = |at| pushes.iter().any(|push| push.endpoint == at && push.is_acknowledged());
        (0..endpoints).all(at)
    }

    /// How many of the pushes that were acknowledged before `time` are missing from `values`.
    pub(super) fn count_missing(&self, time: Duration, values: &GroupValues) -> usize {
        let pushes = &self.requests.lock().pushes;
        let due = pushes.iter().filter(|push| push.is_acknowledged() && push.ended < time);
        due.filter(|push| values.get(&push.group) != Some(&self.value(push.group))).count()
    }

    pub(super) fn record_scrape(&self, scrape: Scrape, reason: Option<String>) {
        let mut requests = self.requests.lock();
        requests.scrapes.push(scrape);
        requests.count_error(reason);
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

    /// Takes the recorded requests. Call it when none is in flight any more.
    pub(super) fn finish(&self) -> RequestLog {
        std::mem::take(&mut self.requests.lock())
    }
}

/// The value pushed to a group in a round; unique within the run.
pub(super) fn value(round: u64, group: u64) -> u64 {
    round * VALUES_PER_ROUND + group
}

/// The pushes, scrapes and error counts of a finished round.
#[derive(Debug, Clone, Default)]
pub(super) struct RequestLog {
    pub(super) pushes: Vec<Push>,
    pub(super) scrapes: Vec<Scrape>,
    /// Error messages and their counts.
    pub(super) reasons: BTreeMap<String, usize>,
}

impl RequestLog {
    /// The groups whose pushes had this outcome.
    pub(super) fn groups_with(&self, outcome: Outcome) -> impl Iterator<Item = u64> + '_ {
        self.pushes.iter().filter(move |push| push.outcome == outcome).map(|push| push.group)
    }

    fn count_error(&mut self, reason: Option<String>) {
        let Some(reason) = reason else { return };
        if self.reasons.len() < REASONS_MAX || self.reasons.contains_key(&reason) {
            *self.reasons.entry(reason).or_default() += 1;
        }
    }
}

//! What has recently happened to this replica's changes, including those that followers forwarded to it.

use std::collections::BTreeMap;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use super::attempt::Applied;
use crate::group::Outcome;
use crate::raft::Unavailable;

/// A change that takes this long is slow.
pub(crate) const SLOW: Duration = Duration::from_millis(500);
/// How many changes in a row must be slow, and over what time. All that waited for one election end together.
const SLOW_RUN: (u32, Duration) = (3, Duration::from_secs(1));
/// How long a slow change counts, unless a later one is faster.
const MEMORY: Duration = Duration::from_secs(5);
/// How long a timeout counts. A change that begins meanwhile extends that for as long as it waits.
const TIMEOUT_MEMORY: Duration = Duration::from_secs(2);

/// A summary of the outcomes. A rejection for a limit is neither a success nor a failure.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Recent {
    /// Time since a change or a read has shown that a leader has a quorum.
    pub(crate) since_contact: Option<Duration>,
    /// Time since a push was committed. Deletions do not count, because they also succeed on full disks.
    pub(crate) since_push: Option<Duration>,
    /// How long the oldest change has been waiting, but at most `since_push`.
    pub(crate) waiting: Duration,
    /// The longest wait that has just ended in a timeout, with no push succeeding since.
    pub(crate) timed_out: Duration,
    /// Whether several changes in a row were slow, or one is waiting for much longer.
    pub(crate) is_slow: bool,
}

#[derive(Default)]
pub(crate) struct Outcomes(Mutex<Record>);

#[derive(Default)]
struct Record {
    count: u64,
    /// When each waiting request began, by its number.
    waiting: BTreeMap<u64, Instant>,
    contact: Option<Instant>,
    pushed: Option<Instant>,
    /// When a change timed out, and after how long.
    timed_out: Option<(Instant, Duration)>,
    /// The number of slow changes in a row, and when the first and the last of them ended.
    slow: Option<(u32, Instant, Instant)>,
}

/// A request that waits for its outcome. If it is dropped, its client has given up, which shows nothing.
pub(super) struct Waiting<'a> {
    outcomes: &'a Outcomes,
    number: u64,
    since: Instant,
}

impl Outcomes {
    pub(super) fn begin(&self) -> Waiting<'_> {
        let (since, mut record) = (Instant::now(), self.0.lock());
        record.count += 1;
        let number = record.count;
        record.waiting.insert(number, since);
        Waiting { outcomes: self, number, since }
    }

    /// Records that the leader has confirmed a read.
    pub(crate) fn record_read(&self) {
        self.0.lock().contact = Some(Instant::now());
    }

    pub(crate) fn recent(&self) -> Recent {
        let (record, now) = (self.0.lock(), Instant::now());
        let oldest = record.waiting.values().next().map(|at| record.pushed.unwrap_or(*at).max(*at));
        let waiting = oldest.map_or(Duration::ZERO, |at| now - at);
        let timed_out =
            record.timed_out.filter(|(at, _)| oldest.unwrap_or(now) - *at < TIMEOUT_MEMORY);
        Recent {
            since_contact: record.contact.map(|at| now - at),
            since_push: record.pushed.map(|at| now - at),
            waiting,
            timed_out: timed_out.map_or(Duration::ZERO, |(_, waited)| waited),
            is_slow: waiting > 4 * SLOW
                || record.slow.is_some_and(|(count, first, last)| {
                    count >= SLOW_RUN.0 && last - first >= SLOW_RUN.1 && now - last < MEMORY
                }),
        }
    }
}

impl Waiting<'_> {
    pub(super) fn end(self, result: &Result<Applied, Unavailable>, is_push: bool) {
        let (now, mut record) = (Instant::now(), self.outcomes.0.lock());
        let (since, took) = (self.since, now - self.since);
        let run = record.slow.filter(|(.., last)| since - *last < MEMORY);
        let (count, first, _) = run.unwrap_or((0, now, now));
        let slower = (took >= SLOW).then_some((count.saturating_add(1), first, now));
        match result {
            Ok(Applied { outcome: Outcome::Applied | Outcome::Rejected(_), .. }) => {
                (record.contact, record.slow) = (Some(now), slower);
                if is_push {
                    (record.pushed, record.timed_out) = (Some(now), None);
                }
            }
            Err(Unavailable::NoQuorum(_) | Unavailable::Timeout(_)) if slower.is_some() => {
                let waited = now - record.pushed.unwrap_or(since).max(since);
                let longer =
                    record.timed_out.filter(|(at, it)| *it > waited && now - *at < TIMEOUT_MEMORY);
                (record.timed_out, record.slow) = (longer.or(Some((now, waited))), slower);
            }
            _ => {}
        }
    }
}

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        self.outcomes.0.lock().waiting.remove(&self.number);
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::advance;

    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    fn ended(outcome: Outcome) -> Applied {
        Applied { outcome, index: 1, term: 1, repeat: false, remarks: vec![] }
    }

    async fn push(outcomes: &Outcomes, took: Duration, result: Result<Outcome, Unavailable>) {
        let waiting = outcomes.begin();
        advance(took).await;
        waiting.end(&result.map(ended), true);
    }

    #[tokio::test(start_paused = true)]
    async fn only_slow_changes_in_a_row_are_slow() {
        let outcomes = Outcomes::default();
        let election: Vec<_> = (0..9).map(|_| outcomes.begin()).collect();
        advance(SECOND).await;
        for waiting in election {
            waiting.end(&Ok(ended(Outcome::Applied)), true);
        }
        assert!(!outcomes.recent().is_slow);
        for (took, is_slow) in [(0, false), (1, false), (1, false), (1, true), (9, true)] {
            push(&outcomes, SECOND * took, Ok(Outcome::Applied)).await;
            assert_eq!(outcomes.recent().is_slow, is_slow);
        }
        advance(MEMORY).await;
        assert!(!outcomes.recent().is_slow);
    }

    #[tokio::test(start_paused = true)]
    async fn only_a_push_ends_a_wait_or_a_timeout() {
        let outcomes = Outcomes::default();
        let _stuck = outcomes.begin();
        push(&outcomes, 10 * SECOND, Err(Unavailable::Timeout(String::new()))).await;
        outcomes.begin().end(&Ok(ended(Outcome::Applied)), false);
        push(&outcomes, Duration::ZERO, Ok(Outcome::OverLimit(String::new()))).await;
        let Recent { waiting, timed_out, since_contact, .. } = outcomes.recent();
        assert_eq!(
            (waiting, timed_out, since_contact),
            (10 * SECOND, 10 * SECOND, Some(Duration::ZERO))
        );
        push(&outcomes, Duration::ZERO, Ok(Outcome::Applied)).await;
        let Recent { waiting, timed_out, .. } = outcomes.recent();
        assert_eq!((waiting, timed_out), (Duration::ZERO, Duration::ZERO));
    }

    #[tokio::test(start_paused = true)]
    async fn a_timeout_counts_for_a_moment_or_while_its_retry_waits() {
        let outcomes = Outcomes::default();
        push(&outcomes, SECOND, Err(Unavailable::Timeout(String::new()))).await;
        let retry = outcomes.begin();
        advance(TIMEOUT_MEMORY).await;
        assert_eq!(outcomes.recent().timed_out, SECOND);
        drop(retry);
        assert_eq!(outcomes.recent().timed_out, Duration::ZERO);
    }

    #[tokio::test(start_paused = true)]
    async fn limits_short_deadlines_and_clients_that_give_up_show_nothing() {
        let outcomes = Outcomes::default();
        for _ in 0..9 {
            push(&outcomes, SECOND, Err(Unavailable::DiskFull { free: 0, needed: 1 })).await;
            push(&outcomes, SECOND, Ok(Outcome::OverLimit(String::new()))).await;
            push(&outcomes, SLOW / 2, Err(Unavailable::Timeout(String::new()))).await;
            let _abandoned = outcomes.begin();
            advance(SECOND).await;
        }
        assert_eq!(outcomes.recent(), Recent::default());
    }
}

//! Detects consecutive commits that are slow enough for clients to time out. Pure.

use std::time::Duration;

use tokio::time::Instant;

/// An entry that has waited this long is slow.
pub(crate) const SLOW: Duration = Duration::from_millis(500);
/// Slow commits in a row that are reported. A single one may be large, or have waited for an election.
const IN_A_ROW: u32 = 3;
/// How long the report lasts after the last slow commit.
const REPORT_FOR: Duration = Duration::from_secs(5);

/// Measures commit latency by tracking one pending entry at a time.
#[derive(Debug, Default)]
pub(super) struct Latency {
    pending: Option<PendingEntry>,
    slow_in_a_row: u32,
    last_slow: Option<Instant>,
}

#[derive(Debug)]
struct PendingEntry {
    index: u64,
    since: Instant,
    is_slow: bool,
}

impl Latency {
    /// Samples the leader's commit index and last log index.
    pub(super) fn observe(&mut self, committed: u64, last: u64, now: Instant) {
        if let Some(done) = self.pending.take_if(|pending| pending.index <= committed) {
            let before = if self.is_recent(done.since) { self.slow_in_a_row } else { 0 };
            self.slow_in_a_row = if done.is_slow { before.saturating_add(1) } else { 0 };
            self.last_slow = done.is_slow.then_some(now);
        }
        if last > committed {
            let newest = PendingEntry { index: last, since: now, is_slow: false };
            let pending = self.pending.get_or_insert(newest);
            pending.is_slow = now - pending.since >= SLOW;
        }
    }

    pub(super) fn is_slow(&self, now: Instant) -> bool {
        self.slow_in_a_row >= IN_A_ROW && self.is_recent(now)
    }

    /// Whether the last commit was slow, and less than `REPORT_FOR` before `now`.
    fn is_recent(&self, now: Instant) -> bool {
        self.last_slow.is_some_and(|at| now - at < REPORT_FOR)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Whether slowness is reported after commits of these durations (in units of 250 ms), each followed by `pause`.
    fn is_reported(commits: &[u32], pause: Duration) -> bool {
        let (mut latency, mut now) = (Latency::default(), Instant::now());
        for (index, quarters) in (1..).zip(commits) {
            for _ in 0..*quarters {
                latency.observe(index - 1, index, now);
                now += Duration::from_millis(250);
            }
            latency.observe(index, index, now);
            now += pause;
        }
        latency.is_slow(now)
    }

    #[test]
    fn three_slow_commits_are_reported_until_a_fast_one_or_a_pause() {
        assert!(is_reported(&[1, 4, 4, 4], Duration::ZERO));
        for commits in [&[400][..], &[2; 9], &[4, 4, 1, 4], &[4, 4, 4, 1]] {
            assert!(!is_reported(commits, Duration::ZERO), "{commits:?}");
        }
        assert!(!is_reported(&[4; 9], REPORT_FOR));
    }
}

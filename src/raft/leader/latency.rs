//! Whether one commit after the other takes so long that impatient clients give up. Pure.

use std::time::Duration;

use tokio::time::Instant;

/// An entry that has waited this long is slow.
pub(in crate::raft) const SLOW: Duration = Duration::from_millis(500);
/// A single one may have waited for an election, or be large.
const IN_A_ROW: u32 = 3;
/// How long that is told when nothing more is pushed.
const TOLD_FOR: Duration = Duration::from_secs(5);

/// Follows one entry at a time until it is committed.
#[derive(Debug, Default)]
pub(super) struct Latency {
    followed: Option<Followed>,
    slow_in_a_row: u32,
    last_slow: Option<Instant>,
}

#[derive(Debug)]
struct Followed {
    index: u64,
    since: Instant,
    is_slow: bool,
}

impl Latency {
    /// Takes note of how far the leader's log is.
    pub(super) fn look(&mut self, committed: u64, last: u64, now: Instant) {
        if let Some(done) = self.followed.take_if(|followed| followed.index <= committed) {
            let before = if self.is_recent(done.since) { self.slow_in_a_row } else { 0 };
            self.slow_in_a_row = if done.is_slow { before.saturating_add(1) } else { 0 };
            self.last_slow = done.is_slow.then_some(now);
        }
        if last > committed {
            let newest = Followed { index: last, since: now, is_slow: false };
            let followed = self.followed.get_or_insert(newest);
            followed.is_slow = now - followed.since >= SLOW;
        }
    }

    pub(super) fn is_slow(&self, now: Instant) -> bool {
        self.slow_in_a_row >= IN_A_ROW && self.is_recent(now)
    }

    fn is_recent(&self, now: Instant) -> bool {
        self.last_slow.is_some_and(|at| now - at < TOLD_FOR)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Whether it is told after commits that took so many quarters of a second, each with a pause after it.
    fn is_told(commits: &[u32], pause: Duration) -> bool {
        let (mut latency, mut now) = (Latency::default(), Instant::now());
        for (index, quarters) in (1..).zip(commits) {
            for _ in 0..*quarters {
                latency.look(index - 1, index, now);
                now += Duration::from_millis(250);
            }
            latency.look(index, index, now);
            now += pause;
        }
        latency.is_slow(now)
    }

    #[test]
    fn three_slow_commits_in_a_row_are_told_until_a_quick_one_or_a_pause() {
        assert!(is_told(&[1, 4, 4, 4], Duration::ZERO));
        for commits in [&[400][..], &[2; 9], &[4, 4, 1, 4], &[4, 4, 4, 1]] {
            assert!(!is_told(commits, Duration::ZERO), "{commits:?}");
        }
        assert!(!is_told(&[4; 9], TOLD_FOR));
    }
}

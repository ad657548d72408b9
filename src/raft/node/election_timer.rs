//! The election timer: when this replica becomes a candidate.
//!
//! openraft's own timer waits half the election timeout for votes and then starts over, so an election
//! never succeeds if responses take longer. This one waits as long for votes as for the leader, and
//! backs off after two failed attempts.

use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use crate::raft::types::Vote;
use crate::runtime::random::random;

/// Attempts after which the pause between elections doubles. It grows no further, so that a replica
/// recovers quickly from a partition.
const QUICK_ATTEMPTS: u32 = 2;

/// Decides when this replica starts an election.
pub(crate) struct ElectionTimer {
    /// The election timeout: how long contact with a leader suppresses elections.
    timeout: Duration,
    state: Mutex<TimerState>,
}

#[derive(Debug, Clone, Copy)]
struct TimerState {
    /// The start of the randomized pause that precedes the next election.
    until: Instant,
    /// Elections that were due since the last contact with a leader.
    attempts: u32,
    /// The newest leader that has called, and when; `None` once it has begun a transfer.
    leader: Option<(Vote, Option<Instant>)>,
    /// The candidate that has this replica's pre-vote, and since when.
    supported: Option<(u64, Instant)>,
}

impl ElectionTimer {
    pub(crate) fn new(timeout: Duration) -> ElectionTimer {
        let state =
            TimerState { until: Instant::now(), attempts: 0, leader: None, supported: None };
        ElectionTimer { timeout, state: Mutex::new(state) }
    }

    /// How long each follower has for an election after the leader's exit, before the next one starts.
    pub(crate) fn turn(&self) -> Duration {
        self.timeout / 10
    }

    /// Restarts the timeout, because there is a leader.
    pub(crate) fn reset(&self) {
        let mut state = self.state.lock();
        (state.until, state.attempts) = (Instant::now() + self.timeout, 0);
    }

    /// Records a call from a leader. One that is transferring its leadership delays no election.
    pub(crate) fn on_leader_contact(&self, leader: Vote) {
        let mut state = self.state.lock();
        let now = Instant::now();
        if state.leader != Some((leader, None)) {
            *state = TimerState {
                until: now + self.timeout,
                attempts: 0,
                leader: Some((leader, Some(now))),
                supported: None,
            };
        }
    }

    /// The leader that has called within `time`, unless it is transferring its leadership.
    pub(crate) fn leader_within(&self, time: Duration) -> Option<Vote> {
        let (leader, at) = self.state.lock().leader?;
        (at?.elapsed() < time).then_some(leader)
    }

    /// Whether the leader of the term before `term` has begun a transfer.
    pub(crate) fn is_transfer_to(&self, term: u64) -> bool {
        matches!(self.state.lock().leader, Some((from, None)) if from.leader_id.term + 1 == term)
    }

    /// The newest leader that has ever called.
    pub(crate) fn newest_leader(&self) -> Option<Vote> {
        self.state.lock().leader.map(|(leader, _)| leader)
    }

    /// Gives the pre-vote to `candidate`, unless another has just got it. For slow disks, where
    /// repeating a pre-vote is much faster than saving the votes for two candidates.
    pub(crate) fn try_support(&self, candidate: u64) -> bool {
        let supported = &mut self.state.lock().supported;
        supported.take_if(|(_, since)| since.elapsed() >= self.timeout / 4);
        supported.get_or_insert((candidate, Instant::now())).0 == candidate
    }

    /// Restarts the pause, because another candidate may win.
    pub(crate) fn on_other_candidate(&self) {
        self.postpone(Duration::ZERO);
    }

    /// Starts no election for `time`, unless a leader calls and fails meanwhile.
    pub(crate) fn postpone(&self, time: Duration) {
        let mut state = self.state.lock();
        state.until = state.until.max(Instant::now() + time);
    }

    /// Skips the timeout and starts the pause after `delay`, because the leader's successor may fail.
    pub(crate) fn on_leader_transfer(&self, from: Vote, delay: Duration) {
        let mut state = self.state.lock();
        if state.leader.is_none_or(|(leader, _)| leader <= from) {
            (state.until, state.leader) = (Instant::now() + delay, Some((from, None)));
        }
    }

    /// Restarts the pause, and returns how many elections have been due in a row.
    pub(crate) fn on_election_due(&self) -> u32 {
        let mut state = self.state.lock();
        (state.until, state.attempts) = (Instant::now(), state.attempts.saturating_add(1));
        state.attempts
    }

    /// When to start the next election. `jitter`, from 0 to 1, keeps replicas from starting together.
    fn due(&self, jitter: f64) -> Instant {
        let state = *self.state.lock();
        let pause = self.timeout.mul_f64(0.5 + jitter / 2.0);
        state.until + if state.attempts < QUICK_ATTEMPTS { pause } else { 2 * pause }
    }

    /// Waits until the next election is due.
    pub(crate) async fn until_due(&self) {
        let jitter = random();
        while Instant::now() < self.due(jitter) {
            // A call from a leader can end a postponement.
            tokio::time::sleep_until(self.due(jitter).min(Instant::now() + 2 * self.timeout)).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TIMEOUT: Duration = Duration::from_millis(200);

    #[tokio::test(start_paused = true)]
    async fn leader_contact_delays_elections_and_failures_back_off() {
        let timer = ElectionTimer::new(TIMEOUT);
        let due_in = |jitter| timer.due(jitter) - Instant::now();
        assert_eq!((due_in(0.0), due_in(0.5)), (TIMEOUT / 2, TIMEOUT * 3 / 4));
        for pause in [TIMEOUT / 2, TIMEOUT, TIMEOUT] {
            timer.on_election_due();
            assert_eq!(due_in(0.0), pause);
        }
        let leader = Vote::new_committed(2, 1);
        timer.on_leader_contact(leader);
        assert_eq!(due_in(0.0), TIMEOUT + TIMEOUT / 2);
        timer.on_other_candidate();
        assert_eq!(due_in(0.0), TIMEOUT + TIMEOUT / 2, "that does not shorten the wait");
        timer.on_leader_transfer(Vote::new_committed(1, 1), Duration::ZERO);
        assert_eq!(timer.leader_within(TIMEOUT), Some(leader), "that transfer is outdated");
        timer.on_leader_transfer(leader, Duration::ZERO);
        timer.on_leader_contact(leader);
        assert_eq!(due_in(0.0), TIMEOUT / 2);
        tokio::time::advance(TIMEOUT).await;
        timer.on_other_candidate();
        assert_eq!(due_in(0.0), TIMEOUT / 2);
    }
}

//! The election timer: when this replica becomes a candidate.
//!
//! openraft's own timer waits half the election timeout for votes and then starts over, so an election
//! never succeeds if responses take longer. This one waits as long for votes as for the leader, and
//! backs off after two failed attempts.

use std::sync::Arc;
use std::time::Duration;

use openraft::async_runtime::WatchReceiver;
use parking_lot::Mutex;
use tokio::task::AbortHandle;
use tokio::time::Instant;

use crate::raft::runtime::random::random;
use crate::raft::state::store::Raft;

/// Attempts after which the pause between elections doubles. It grows no further, so that a replica
/// recovers quickly from a partition.
const QUICK_ATTEMPTS: u32 = 2;

/// Decides when this replica starts an election. Cheap to clone.
#[derive(Clone)]
pub(in crate::raft) struct ElectionTimer {
    /// The election timeout: how long contact with a leader suppresses elections.
    timeout: Duration,
    state: Arc<Mutex<TimerState>>,
}

#[derive(Debug, Clone, Copy)]
struct TimerState {
    /// The start of the randomized pause that precedes the next election.
    until: Instant,
    /// Elections started since the last contact with a leader.
    attempts: u32,
}

impl ElectionTimer {
    pub(in crate::raft) fn new(timeout: Duration) -> ElectionTimer {
        let state = TimerState { until: Instant::now(), attempts: 0 };
        ElectionTimer { timeout, state: Arc::new(Mutex::new(state)) }
    }

    /// Resets the timer: at `at`, this replica followed a leader or was the leader.
    pub(in crate::raft) fn on_leader_contact(&self, at: Instant) {
        let mut state = self.state.lock();
        *state = TimerState { until: state.until.max(at + self.timeout), attempts: 0 };
    }

    /// Restarts the pause, because another candidate may win.
    pub(in crate::raft) fn on_other_candidate(&self) {
        let mut state = self.state.lock();
        state.until = state.until.max(Instant::now());
    }

    /// Skips the timeout and starts the pause now, because the leader's successor may fail.
    pub(in crate::raft) fn on_leader_transfer(&self) {
        self.state.lock().until = Instant::now();
    }

    /// Records that this replica has started an election.
    fn on_election_started(&self) {
        let mut state = self.state.lock();
        *state = TimerState { until: Instant::now(), attempts: state.attempts + 1 };
    }

    /// When to start the next election. `jitter`, from 0 to 1, keeps replicas from starting together.
    fn due(&self, jitter: f64) -> Instant {
        let state = *self.state.lock();
        let pause = self.timeout.mul_f64(0.5 + jitter / 2.0);
        state.until + if state.attempts < QUICK_ATTEMPTS { pause } else { 2 * pause }
    }

    /// Spawns the task that starts elections when they are due.
    pub(in crate::raft) fn start(&self, raft: Raft) -> AbortHandle {
        tokio::spawn(run(self.clone(), raft)).abort_handle()
    }
}

async fn run(timer: ElectionTimer, raft: Raft) {
    loop {
        let jitter = random();
        while Instant::now() < timer.due(jitter) {
            tokio::time::sleep_until(timer.due(jitter)).await;
        }
        if raft.metrics().borrow_watched().state.is_leader() {
            timer.on_leader_contact(Instant::now());
            continue;
        }
        timer.on_election_started();
        // With pre-vote, no term changes until a majority would vote for this replica.
        if raft.trigger().elect(true).await.is_err() {
            return;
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
            timer.on_election_started();
            assert_eq!(due_in(0.0), pause);
        }
        timer.on_leader_contact(Instant::now());
        assert_eq!(due_in(0.0), TIMEOUT + TIMEOUT / 2);
        timer.on_other_candidate();
        assert_eq!(due_in(0.0), TIMEOUT + TIMEOUT / 2, "that does not shorten the wait");
        timer.on_leader_transfer();
        assert_eq!(due_in(0.0), TIMEOUT / 2);
        tokio::time::advance(TIMEOUT).await;
        timer.on_other_candidate();
        assert_eq!(due_in(0.0), TIMEOUT / 2);
    }
}

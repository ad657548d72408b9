//! When this replica stands for election.
//!
//! openraft has a clock of its own for that. It waits for votes for half of the election timeout and
//! then asks anew, as often as it takes: where answers take longer than that, no vote ever counts. Here
//! a vote is waited for as long as the leader is, and whoever has asked twice in vain takes more time.

use std::sync::Arc;
use std::time::Duration;

use openraft::async_runtime::WatchReceiver;
use parking_lot::Mutex;
use tokio::task::AbortHandle;
use tokio::time::Instant;

use crate::raft::runtime::random::random;
use crate::raft::state::store::Raft;

/// Attempts after which the pause until the next one is twice as long. It does not grow beyond that:
/// whoever was cut off must not wait long once it is back.
const QUICK_ATTEMPTS: u32 = 2;

/// What speaks against standing for election. Cheap to clone.
#[derive(Clone)]
pub(in crate::raft) struct Candidacy {
    /// How long a sign of the leader keeps everybody from it.
    timeout: Duration,
    quiet: Arc<Mutex<Quiet>>,
}

#[derive(Debug, Clone, Copy)]
struct Quiet {
    /// Until then nobody need stand.
    until: Instant,
    /// Attempts since there was a leader.
    attempts: u32,
}

impl Candidacy {
    pub(in crate::raft) fn new(timeout: Duration) -> Candidacy {
        let quiet = Quiet { until: Instant::now(), attempts: 0 };
        Candidacy { timeout, quiet: Arc::new(Mutex::new(quiet)) }
    }

    /// There was a leader then: this replica has followed it or is it.
    pub(in crate::raft) fn led(&self, at: Instant) {
        let mut quiet = self.quiet.lock();
        *quiet = Quiet { until: quiet.until.max(at + self.timeout), attempts: 0 };
    }

    /// Another one stands for election, and may win.
    pub(in crate::raft) fn another_stands(&self) {
        let mut quiet = self.quiet.lock();
        quiet.until = quiet.until.max(Instant::now());
    }

    /// The leader hands over the lead: whoever is to take it may fail.
    pub(in crate::raft) fn leader_leaves(&self) {
        self.quiet.lock().until = Instant::now();
    }

    /// This replica stands for election.
    fn stood(&self) {
        let mut quiet = self.quiet.lock();
        *quiet = Quiet { until: Instant::now(), attempts: quiet.attempts + 1 };
    }

    /// When to stand, where `jitter` is a number below 1, so that not all do it at once.
    fn due(&self, jitter: f64) -> Instant {
        let quiet = *self.quiet.lock();
        let pause = self.timeout.mul_f64(0.5 + jitter / 2.0);
        quiet.until + if quiet.attempts < QUICK_ATTEMPTS { pause } else { 2 * pause }
    }

    /// Stands for election whenever it is due.
    pub(in crate::raft) fn start(&self, raft: Raft) -> AbortHandle {
        tokio::spawn(stand(self.clone(), raft)).abort_handle()
    }
}

async fn stand(candidacy: Candidacy, raft: Raft) {
    loop {
        let jitter = random();
        while Instant::now() < candidacy.due(jitter) {
            tokio::time::sleep_until(candidacy.due(jitter)).await;
        }
        if raft.metrics().borrow_watched().state.is_leader() {
            candidacy.led(Instant::now());
            continue;
        }
        candidacy.stood();
        // Nobody's term changes before a majority has said that it would vote for this replica.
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
    async fn who_hears_a_leader_waits_and_who_fails_waits_longer_each_time() {
        let candidacy = Candidacy::new(TIMEOUT);
        let due_in = |jitter| candidacy.due(jitter) - Instant::now();
        assert_eq!((due_in(0.0), due_in(0.5)), (TIMEOUT / 2, TIMEOUT * 3 / 4));
        for pause in [TIMEOUT / 2, TIMEOUT, TIMEOUT] {
            candidacy.stood();
            assert_eq!(due_in(0.0), pause);
        }
        candidacy.led(Instant::now());
        assert_eq!(due_in(0.0), TIMEOUT + TIMEOUT / 2);
        candidacy.another_stands();
        assert_eq!(due_in(0.0), TIMEOUT + TIMEOUT / 2, "that does not shorten the wait");
        candidacy.leader_leaves();
        assert_eq!(due_in(0.0), TIMEOUT / 2);
        tokio::time::advance(TIMEOUT).await;
        candidacy.another_stands();
        assert_eq!(due_in(0.0), TIMEOUT / 2);
    }
}

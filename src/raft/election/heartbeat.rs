//! The leader's heartbeat timer.
//!
//! Heartbeats are most of the CPU time of an idle cluster, so an idle leader sends only every second one.
//! openraft's own timer cannot do that, and would wake the followers as well.

use std::sync::Arc;
use std::time::Duration;

use openraft::async_runtime::WatchReceiver;
use tokio::time::Instant;

use crate::raft::log::votes::Votes;
use crate::raft::network::followers::quorum_age;
use crate::raft::node::Raft;
use crate::raft::node::contact::{LeaderContact, commit_known_to};

/// A replica is idle once its log has not grown for this long.
const IDLE_AFTER: Duration = Duration::from_secs(1);

/// Sends heartbeats while this replica is the leader.
pub(crate) async fn run(raft: Arc<Raft>, votes: Votes) {
    let Raft { me, inner, timing, ticks, .. } = &*raft;
    let mut pace = Pace::new(timing.heartbeat, timing.election);
    let mut timer = ticks.every(timing.heartbeat);
    loop {
        // A leader has voted for itself, so followers need no timer.
        votes.until_for(*me).await;
        timer.tick().await;
        let (is_leader, last_index) = {
            let metrics = inner.metrics();
            let metrics = metrics.borrow_watched();
            // The last contact with a quorum bounds the staleness once this leadership is lost.
            if let Some(at) = quorum_age(&metrics).and_then(|age| Instant::now().checked_sub(age)) {
                let commit = commit_known_to(&metrics.vote, metrics.local_committed);
                raft.contact.record_as_leader(LeaderContact { at, commit });
            }
            (metrics.state.is_leader(), metrics.last_log_index)
        };
        if is_leader && !raft.send_heartbeat().await {
            return;
        }
        let period = pace.period(last_index, Instant::now());
        if period != timer.period() {
            timer = ticks.every(period);
        }
    }
}

/// Chooses the time between heartbeats.
struct Pace {
    busy: Duration,
    idle: Duration,
    last_index: Option<u64>,
    changed_at: Instant,
}

impl Pace {
    fn new(interval: Duration, election_timeout: Duration) -> Pace {
        // Even when idle, one lost heartbeat must not start an election.
        let idle = if election_timeout >= 4 * interval { 2 * interval } else { interval };
        Pace { busy: interval, idle, last_index: None, changed_at: Instant::now() }
    }

    fn period(&mut self, last_index: Option<u64>, now: Instant) -> Duration {
        if std::mem::replace(&mut self.last_index, last_index) != last_index {
            self.changed_at = now;
        }
        if now < self.changed_at + IDLE_AFTER { self.busy } else { self.idle }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_interval_doubles_while_idle_if_the_election_timeout_allows_it() {
        let (ms, start) = (Duration::from_millis, Instant::now());
        for (election, idle) in [(250, 100), (200, 100), (199, 50)] {
            let mut pace = Pace::new(ms(50), ms(election));
            for (at, index, period) in
                [(0, 7, 50), (999, 7, 50), (1000, 7, idle), (5000, 8, 50), (6000, 8, idle)]
            {
                assert_eq!(pace.period(Some(index), start + ms(at)), ms(period), "{election} {at}");
            }
        }
    }
}

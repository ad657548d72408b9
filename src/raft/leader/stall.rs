//! For how long a leader has committed nothing although something waits, and whether commits are slow.

use std::sync::Arc;
use std::time::Duration;

use openraft::async_runtime::WatchReceiver;
use parking_lot::Mutex;
use tokio::task::AbortHandle;
use tokio::time::{Instant, MissedTickBehavior};

use crate::raft::state::store::Raft;
use crate::raft::types::Metrics;

use super::latency::Latency;

const INTERVAL: Duration = Duration::from_millis(250);

/// What was committed when something began to wait, and when that was.
type Waiting = Option<(u64, Instant)>;

/// Watches over what is committed. Clones share it.
#[derive(Debug, Clone, Default)]
pub(in crate::raft) struct Stall {
    waiting: Arc<Mutex<Waiting>>,
    latency: Arc<Mutex<Latency>>,
}

impl Stall {
    /// Starts to look.
    pub(in crate::raft) fn start(&self, raft: Raft) -> AbortHandle {
        let Stall { waiting, latency } = self.clone();
        let looking = async move {
            let mut ticks = tokio::time::interval(INTERVAL);
            ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
            loop {
                ticks.tick().await;
                let metrics = raft.metrics().borrow_watched().clone();
                let mut waiting = waiting.lock();
                *waiting = next(*waiting, &metrics, Instant::now());
                let mut latency = latency.lock();
                match (metrics.local_committed, metrics.last_log_index) {
                    (Some(committed), Some(last)) if metrics.state.is_leader() => {
                        latency.look(committed.index, last, Instant::now());
                    }
                    _ => *latency = Latency::default(),
                }
            }
        };
        tokio::spawn(looking).abort_handle()
    }

    /// Whether one commit after the other takes long.
    pub(in crate::raft) fn is_slow(&self) -> bool {
        self.latency.lock().is_slow(Instant::now())
    }

    /// How long ago something was committed last, if more waits for it.
    pub(in crate::raft) fn lasts(&self) -> Duration {
        let waiting = self.waiting.lock();
        waiting.map_or(Duration::ZERO, |(_, since)| since.elapsed())
    }
}

fn next(before: Waiting, metrics: &Metrics, now: Instant) -> Waiting {
    let committed = metrics.local_committed.map_or(0, |id| id.index);
    let waits = metrics.state.is_leader() && metrics.last_log_index > Some(committed);
    waits.then(|| before.filter(|(then, _)| *then == committed).unwrap_or((committed, now)))
}

#[cfg(test)]
mod tests {
    use openraft::ServerState;

    use super::*;
    use crate::raft::types::{LeaderId, LogId};

    #[test]
    fn only_a_leader_waits_and_each_commit_begins_anew() {
        let begin = Instant::now();
        let second = |n| begin + Duration::from_secs(n);
        let mut waiting = None;
        let mut at = |n, state, last, committed| {
            let leader_id = LeaderId { term: 1, node_id: 1 };
            let metrics = Metrics {
                state,
                last_log_index: Some(last),
                local_committed: Some(LogId { leader_id, index: committed }),
                ..Metrics::new_initial(1)
            };
            waiting = next(waiting, &metrics, second(n));
            waiting.map(|(_, since)| since)
        };
        assert_eq!(at(0, ServerState::Leader, 5, 5), None);
        assert_eq!(at(1, ServerState::Leader, 6, 5), Some(second(1)));
        assert_eq!(at(2, ServerState::Leader, 9, 5), Some(second(1)));
        assert_eq!(at(3, ServerState::Leader, 9, 7), Some(second(3)));
        assert_eq!(at(4, ServerState::Follower, 9, 7), None);
    }
}

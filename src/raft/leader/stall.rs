//! Detects stalled and slow commits on the leader.

use std::sync::Arc;
use std::time::Duration;

use openraft::async_runtime::WatchReceiver;
use parking_lot::Mutex;
use tokio::time::Instant;

use crate::raft::peers::core::Core;
use crate::raft::types::Metrics;

use super::latency::Latency;

const INTERVAL: Duration = Duration::from_millis(250);

/// While entries are pending: the commit index, and since when it has not advanced.
type Pending = Option<(u64, Instant)>;

/// Monitors the progress of commits. Clones share their state.
#[derive(Debug, Clone, Default)]
pub(in crate::raft) struct StallMonitor {
    pending: Arc<Mutex<Pending>>,
    latency: Arc<Mutex<Latency>>,
}

impl StallMonitor {
    /// Samples the progress of commits.
    pub(in crate::raft) async fn run(self, core: Arc<Core>) {
        let mut ticks = core.ticks.every(INTERVAL);
        loop {
            ticks.tick().await;
            let metrics = core.raft.metrics().borrow_watched().clone();
            let mut pending = self.pending.lock();
            *pending = update_pending(*pending, &metrics, Instant::now());
            let mut latency = self.latency.lock();
            match (metrics.local_committed, metrics.last_log_index) {
                (Some(committed), Some(last)) if metrics.state.is_leader() => {
                    latency.observe(committed.index, last, Instant::now());
                }
                _ => *latency = Latency::default(),
            }
        }
    }

    /// Whether several commits in a row were slow.
    pub(in crate::raft) fn is_slow(&self) -> bool {
        self.latency.lock().is_slow(Instant::now())
    }

    /// How long entries have been pending without any commit; zero if none are pending.
    pub(in crate::raft) fn duration(&self) -> Duration {
        self.pending.lock().map_or(Duration::ZERO, |(_, since)| since.elapsed())
    }
}

fn update_pending(before: Pending, metrics: &Metrics, now: Instant) -> Pending {
    let committed = metrics.local_committed.map_or(0, |id| id.index);
    let has_pending = metrics.state.is_leader() && metrics.last_log_index > Some(committed);
    has_pending.then(|| before.filter(|(then, _)| *then == committed).unwrap_or((committed, now)))
}

#[cfg(test)]
mod tests {
    use openraft::ServerState;

    use super::*;
    use crate::raft::types::{LeaderId, LogId};

    #[test]
    fn only_a_leader_stalls_and_each_commit_resets_the_timer() {
        let start = Instant::now();
        let second = |n| start + Duration::from_secs(n);
        let mut pending = None;
        let mut at = |n, state, last, committed| {
            let leader_id = LeaderId { term: 1, node_id: 1 };
            let metrics = Metrics {
                state,
                last_log_index: Some(last),
                local_committed: Some(LogId { leader_id, index: committed }),
                ..Metrics::new_initial(1)
            };
            pending = update_pending(pending, &metrics, second(n));
            pending.map(|(_, since)| since)
        };
        assert_eq!(at(0, ServerState::Leader, 5, 5), None);
        assert_eq!(at(1, ServerState::Leader, 6, 5), Some(second(1)));
        assert_eq!(at(2, ServerState::Leader, 9, 5), Some(second(1)));
        assert_eq!(at(3, ServerState::Leader, 9, 7), Some(second(3)));
        assert_eq!(at(4, ServerState::Follower, 9, 7), None);
    }
}

//! Detects stalled and slow commits on the leader.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use super::latency::Latency;
use crate::raft::Raft;

const INTERVAL: Duration = Duration::from_millis(250);

/// While entries are pending: the commit index, and since when it has not advanced.
type Pending = Option<(u64, Instant)>;

/// Monitors the progress of commits. Clones share their state.
#[derive(Debug, Clone, Default)]
pub(crate) struct StallMonitor {
    pending: Arc<Mutex<Pending>>,
    latency: Arc<Mutex<Latency>>,
}

impl StallMonitor {
    /// Samples the progress of commits.
    pub(crate) async fn run(self, raft: Arc<Raft>) {
        let mut ticks = raft.ticks.every(INTERVAL);
        loop {
            ticks.tick().await;
            let status = raft.status();
            let mut pending = self.pending.lock();
            let committed = status.commit_index();
            let is_waiting = status.is_leader() && status.last_index > Some(committed);
            *pending = is_waiting.then(|| update_pending(*pending, committed, Instant::now()));
            let mut latency = self.latency.lock();
            match (status.committed, status.last_index) {
                (Some(committed), Some(last)) if status.is_leader() => {
                    latency.observe(committed.index, last, Instant::now());
                }
                _ => *latency = Latency::default(),
            }
        }
    }

    /// Whether several commits in a row were slow.
    pub(crate) fn is_slow(&self) -> bool {
        self.latency.lock().is_slow(Instant::now())
    }

    /// How long entries have been pending without any commit; zero if none are pending.
    pub(crate) fn duration(&self) -> Duration {
        self.pending.lock().map_or(Duration::ZERO, |(_, since)| since.elapsed())
    }
}

fn update_pending(before: Pending, committed: u64, now: Instant) -> (u64, Instant) {
    before.filter(|(then, _)| *then == committed).unwrap_or((committed, now))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_commit_resets_the_timer() {
        let start = Instant::now();
        let later = start + Duration::from_secs(1);
        assert_eq!(update_pending(None, 4, start), (4, start));
        assert_eq!(update_pending(Some((4, start)), 4, later), (4, start));
        assert_eq!(update_pending(Some((4, start)), 5, later), (5, later));
    }
}

//! Delays the shutdown of a voter while the quorum needs it.
//!
//! Voters exit in the order in which they began to stop.

use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::Replica;

/// How often the need is evaluated. The peers' reports change once per probe.
const CHECK_INTERVAL: Duration = Duration::from_millis(100);
/// How long a voter must fail before it counts as down. A pause or a restart must not end the wait.
const DOWN_AFTER: Duration = Duration::from_secs(10);

impl Replica {
    /// Waits until the quorum no longer needs this replica. Call it after [`Replica::drain`].
    pub(crate) async fn until_not_needed(&self) {
        let since = Instant::now();
        self.peer_table().request_probe();
        while self.is_needed(since) {
            sleep(CHECK_INTERVAL).await;
        }
    }

    fn is_needed(&self, since: Instant) -> bool {
        let Ok(running) = self.running() else { return false };
        let (status, table, me) = (running.raft.status(), self.peer_table(), running.raft.me);
        let my_turn = (self.stopping_since().map_or(i64::MAX, |at| at.0), me);
        let (mut quorum, mut lost, mut later) =
            (running.engine.observer.quorum(&status), Vec::new(), Vec::new());
        for peer in quorum.members.iter_mut().filter(|it| it.id != me) {
            let report = table.report(peer.id).unwrap_or_default();
            match report.stopping_since_nanos {
                _ if table.failing_since(peer.id).is_some_and(|at| at.elapsed() >= DOWN_AFTER) => {
                    lost.push(peer.id);
                }
                Some(at) => later.extend(((at, peer.id) > my_turn).then_some(peer.id)),
                None => {
                    peer.is_unsteady |= !report.ready || !table.has_responded_since(peer.id, since);
                }
            }
        }
        !self.is_leaving()
            && quorum.must_wait(me, &lost, &later, running.members.target_voters(status.members()))
    }
}

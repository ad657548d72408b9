//! Support for selecting groups by age, and for deleting them by selector.

use std::time::Duration;

use tokio::time::Instant;

use super::Replica;
use crate::group::{RemovedKeys, RequestId};
use crate::raft::Unavailable;
use crate::time::clock::UnixNanos;

/// Poll interval. A replica that has just started hears from its peers within a second.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

impl Replica {
    /// The cluster's agreed time, for computing ages: one wrong clock must not make all groups look old.
    pub(crate) async fn agreed_time(&self, deadline: Instant) -> Result<UnixNanos, Unavailable> {
        let detail = "too few replicas have reported their time to this one";
        loop {
            let running = self.running()?;
            match running.time.lower_bound() {
                Some(now) => return Ok(now),
                None if Instant::now() < deadline => {
                    running.health.table.request_probe();
                    tokio::time::sleep(POLL_INTERVAL).await;
                }
                None => return Err(Unavailable::NoQuorum(detail.to_owned())),
            }
        }
    }

    /// The groups deleted by the request `id`, which was applied at `index`; `None`: unknown here.
    pub(crate) async fn deleted(
        &self,
        id: RequestId,
        index: u64,
        deadline: Instant,
    ) -> Option<RemovedKeys> {
        let running = self.running().ok()?;
        running.raft.wait_for_applied(index, deadline).await.ok()?;
        running.raft.machine.deleted(id)
    }
}

//! What the edge needs of a replica to select groups, and to delete them.

use std::time::Duration;

use tokio::time::Instant;

use super::error::Unavailable;
use super::replica::Replica;
use crate::group::{BatchFormat, Gone, RequestId};
use crate::time::clock::UnixNanos;

/// A replica that has just started hears the others within a second.
const PAUSE: Duration = Duration::from_millis(50);

impl Replica {
    /// The time from which ages count: one wrong clock must not make all groups look old.
    pub(crate) async fn agreed_time(&self, deadline: Instant) -> Result<UnixNanos, Unavailable> {
        let unheard = "too few replicas have reported their time to this one";
        loop {
            let running = self.running()?;
            match running.time.passed() {
                Some(now) => return Ok(now),
                None if running.peer_table.knows_of_format_below(BatchFormat::V3.number()) => {
                    return Err(Unavailable::NotUpgraded(
                        "members run an older version".to_owned(),
                    ));
                }
                None if Instant::now() < deadline => {
                    running.peer_table.hurry();
                    tokio::time::sleep(PAUSE).await;
                }
                None => return Err(Unavailable::NoQuorum(unheard.to_owned())),
            }
        }
    }

    /// What went by a request that was answered with this index; `None`: this replica does not know.
    pub(crate) async fn deleted(
        &self,
        id: RequestId,
        index: u64,
        deadline: Instant,
    ) -> Option<Gone> {
        let running = self.running().ok()?;
        running.applied(index, deadline).await.ok()?;
        running.machine.deleted(id)
    }
}

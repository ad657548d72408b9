//! The first step of a graceful shutdown: the replica is not ready, but still serves.

use std::time::Duration;

use tokio::time::{sleep, timeout};

use crate::replica::Replica;
use crate::time::period;

/// Limits how long a stopping voter keeps serving while the quorum needs it. Not a flag, so that the
/// Helm chart can set it for an image of any version.
const QUORUM_WAIT: &str = "QUORUMGATE_SHUTDOWN_QUORUM_WAIT";

/// A shorter wait for the quorum is normal, and is not logged.
const LOG_AFTER: Duration = Duration::from_secs(1);

/// How long a stopping replica keeps serving. Both times start together.
pub(super) struct Drain {
    /// The time for the load balancer to notice.
    delay: Duration,
    quorum_wait: Option<Duration>,
}

impl Drain {
    pub(super) fn new(delay: Duration) -> Drain {
        let value = std::env::var(QUORUM_WAIT).ok().filter(|value| !value.is_empty());
        let quorum_wait = value.map(|value| period::parse(&value)).transpose();
        let quorum_wait = quorum_wait.unwrap_or_else(|err| {
            tracing::warn!(variable = QUORUM_WAIT, %err, "ignoring an invalid environment variable");
            None
        });
        Drain { delay, quorum_wait }
    }

    /// Transfers leadership. If other voters exist, waits for the load balancer and for the quorum.
    pub(super) async fn run(&self, replica: &Replica) {
        if !replica.drain().await {
            return;
        }
        if !self.delay.is_zero() {
            tracing::info!(
                seconds = self.delay.as_secs_f64(),
                "no longer ready: waiting for the load balancer to stop sending requests"
            );
        }
        // The delay comes first, since a voter may fail during it.
        sleep(self.delay).await;
        let Some(limit) = self.quorum_wait else { return };
        tokio::select! {
            () = wait_for_quorum(replica, limit.saturating_sub(self.delay)) => {}
            _ = replica.failed() => {}
        }
    }
}

async fn wait_for_quorum(replica: &Replica, limit: Duration) {
    let mut spared = std::pin::pin!(replica.until_not_needed());
    if limit.is_zero() || timeout(limit.min(LOG_AFTER), &mut spared).await.is_ok() {
        return;
    }
    let left = limit.saturating_sub(LOG_AFTER);
    tracing::warn!(
        seconds = left.as_secs_f64(),
        "delaying the shutdown: the quorum needs this replica until another voter is ready"
    );
    if timeout(left, spared).await.is_err() {
        tracing::warn!("stopping although the quorum needs this replica");
    }
    // It may have been elected meanwhile.
    replica.drain().await;
}

//! The leader writes into the log that deadlines have passed: no replica acts on its own clock.

use std::sync::Arc;
use std::time::Duration;

use tokio::task::AbortHandle;
use tokio::time::{Instant, sleep};

use super::committer::Committer;
use super::proposer::Proposer;
use crate::group::Change;
use crate::limits::EXPIRED_AT_ONCE;
use crate::raft::leader::view::Leader;
use crate::time::clock::UnixNanos;

const INTERVAL: Duration = Duration::from_millis(200);
const PATIENCE: Duration = Duration::from_secs(5);

/// Starts to watch over the deadlines.
pub(in crate::raft) fn start(committer: Arc<Committer>, proposer: Proposer) -> AbortHandle {
    let run = async move {
        loop {
            let Some(until) = due(&committer) else {
                sleep(INTERVAL).await;
                continue;
            };
            let change = Change::Expire { until, most: EXPIRED_AT_ONCE };
            let done = proposer.propose_own(change, Instant::now() + PATIENCE).await;
            // A backlog is worked off at once, while a trickle shares its entries.
            if done.is_err() || !is_due(&committer, until) {
                sleep(INTERVAL).await;
            }
        }
    };
    tokio::spawn(run).abort_handle()
}

fn is_due(committer: &Committer, now: UnixNanos) -> bool {
    committer.machine.next_deadline().is_some_and(|at| at <= now)
}

fn due(committer: &Committer) -> Option<UnixNanos> {
    let now = committer.time.passed().filter(|now| is_due(committer, *now))?;
    matches!(committer.leader.current(), Leader::Here(_)).then_some(now)
}

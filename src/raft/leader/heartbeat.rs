//! The leader's heartbeat timer.
//!
//! openraft uses its heartbeat interval as the response timeout too, so a leader with distant followers
//! would consider its quorum lost. openraft is therefore given the timeout, and the interval is kept here.

use std::time::Duration;

use openraft::async_runtime::WatchReceiver;
use tokio::task::AbortHandle;
use tokio::time::MissedTickBehavior;

use crate::raft::state::store::Raft;

/// Spawns the task that sends heartbeats while this replica is the leader.
pub(in crate::raft) fn start(raft: Raft, interval: Duration) -> AbortHandle {
    let task = async move {
        let mut ticks = tokio::time::interval(interval);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            ticks.tick().await;
            let is_leader = raft.metrics().borrow_watched().state.is_leader();
            if is_leader && raft.trigger().heartbeat().await.is_err() {
                return;
            }
        }
    };
    tokio::spawn(task).abort_handle()
}

//! Detects fatal failures of a running replica: Raft has stopped, or the data directory is gone.
//!
//! After the directory is removed, writes go to unlinked files and are lost at the next start.

use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures_util::StreamExt as _;

use crate::api::cluster::{Failover, FailoverCause};
use crate::members::transfer::Cause;
use crate::raft::Error;
use crate::replica::Replica;
use crate::replica::running::Running;
use crate::runtime::{blocking, spawn};
use crate::storage::{self, DataDir};

/// How often to check that the data directory still exists.
const INTERVAL: Duration = Duration::from_secs(1);

/// Spawns a task that fails the replica on a fatal error of its Raft, and logs leader changes.
pub(super) fn spawn_watcher(replica: &Replica) {
    let replica = replica.clone();
    spawn(async move {
        let Ok(running) = replica.running() else { return };
        let why = wait_for_failure(&running, &replica.local().data_dir).await;
        // A rejoining replica stops Raft and moves its data on purpose, which is no failure.
        if replica.is_current(&running) {
            replica.fail(&why);
        }
    });
}

async fn wait_for_failure(running: &Running, data_dir: &Arc<DataDir>) -> Error {
    let mut leaders = pin!(running.raft.leaders());
    let mut ticks = running.raft.ticks.every(INTERVAL);
    let (mut leader, mut previous_term) = (None, None);
    let check_dir = async || {
        let (data_dir, log) = (Arc::clone(data_dir), Arc::clone(&running.log));
        let check = move || storage::check_present(&data_dir, &log);
        blocking::spawn_blocking(check).await.unwrap_or(Ok(()))
    };
    loop {
        let has_exited = tokio::select! {
            biased;
            change = leaders.next() => {
                if let Some((current, term)) = change {
                    if std::mem::replace(&mut leader, current) != current {
                        record_leader_change(running, leader, term, previous_term);
                    }
                    previous_term = leader.map(|_| term).or(previous_term);
                }
                change.is_none()
            }
            _ = ticks.tick() => match check_dir().await {
                Ok(()) => false,
                Err(err) => return Error::Storage(err),
            },
        };
        // Raft does not learn of a failed probe write.
        if let Some(why) = running.raft.status().failure.or_else(|| running.log.failure()) {
            return check_dir().await.map_or_else(Error::Storage, |()| Error::Raft(why));
        }
        if has_exited {
            return Error::Raft("the Raft task has exited".to_owned());
        }
    }
}

/// Logs and counts a leader change. `previous_term` is the previous leader's term, if known.
fn record_leader_change(
    running: &Running,
    leader: Option<u64>,
    term: u64,
    previous_term: Option<u64>,
) {
    let cause = previous_term.and_then(|term| running.members.transfer.cause_since(term));
    let reason =
        previous_term.map(|_| cause.map_or("no heartbeat from the previous leader", Cause::text));
    match leader {
        None if cause.is_some() => tracing::info!(term, reason, "no leader is known"),
        None => tracing::warn!(term, reason, "no leader is known; waiting for an election"),
        Some(id) => {
            running.leader_changes.fetch_add(1, Ordering::Relaxed);
            let leader = running.raft.status().name_of(id);
            let failover = previous_term.map(|term| Failover {
                term,
                cause: match cause {
                    Some(_) => FailoverCause::Handover,
                    None if running.engine.voter.exits.has_seen_exit(term) => FailoverCause::Crash,
                    None => FailoverCause::SilentLoss,
                },
            });
            *running.last_failover.lock() = failover;
            let failover = failover.map(|it| it.cause.text());
            tracing::info!(leader, term, reason, failover, "a leader is known");
        }
    }
}

//! Detects fatal failures of a running replica: Raft has stopped, or the data directory is gone.
//!
//! After the directory is removed, writes go to unlinked files and are lost at the next start.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use crate::api::cluster::{Failover, FailoverCause};
use crate::raft::error::Error;
use crate::raft::members::transfer::Cause;
use crate::raft::node::running::Running;
use crate::raft::replica::Replica;
use crate::raft::runtime::blocking;
use crate::raft::runtime::task::spawn;
use crate::raft::types::name_of;
use crate::storage;

/// How often to check that the data directory still exists.
const INTERVAL: Duration = Duration::from_secs(1);

/// Spawns a task that fails the replica on a fatal error of its Raft, and logs leader changes.
pub(super) fn spawn_watcher(replica: &Replica) {
    let replica = replica.clone();
    spawn(async move {
        let Ok(running) = replica.running() else { return };
        let why = wait_for_failure(&running).await;
        // A rejoining replica stops Raft and moves its data on purpose, which is no failure.
        if replica.is_current(&running) {
            replica.fail(&why);
        }
    });
}

async fn wait_for_failure(running: &Arc<Running>) -> Error {
    // Unlike the metrics, the vote does not change with every entry. Its channel closes when Raft stops.
    let mut votes = running.raft.watch_vote_progress();
    let initial = votes.get();
    let mut has_exited = false;
    let mut ticks = running.ticks.every(INTERVAL);
    let mut leader = None;
    let mut previous_term = None;
    let check_dir = async || {
        let running = Arc::clone(running);
        let check = move || storage::check_present(&running.data_dir, &running.log);
        blocking::spawn_blocking(check).await.unwrap_or(Ok(()))
    };
    loop {
        let vote = votes.get();
        let current = vote.filter(|vote| vote.committed).map(|vote| vote.leader_id.node_id);
        // The stored vote of a restarted leader still names it, although it no longer leads.
        let current =
            current.filter(|_| vote != initial || running.metrics().current_leader == current);
        let term = vote.map_or(0, |vote| vote.leader_id.term);
        if current != leader {
            leader = current;
            record_leader_change(running, leader, term, previous_term);
        }
        previous_term = leader.map(|_| term).or(previous_term);
        let fatal = running.metrics().running_state.err().map(|fatal| fatal.to_string());
        // Raft does not learn of a failed probe write.
        if let Some(why) = fatal.or_else(|| running.log.failure()) {
            return check_dir().await.map_or_else(Error::Storage, |()| Error::Raft(why));
        }
        if has_exited {
            return Error::Raft("the Raft task has exited".to_owned());
        }
        tokio::select! {
            biased;
            _ = ticks.tick() => if let Err(err) = check_dir().await {
                return Error::Storage(err);
            },
            changed = votes.changed() => has_exited = changed.is_err(),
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
            let leader = name_of(&running.metrics(), id);
            let failover = previous_term.map(|term| Failover {
                term,
                cause: match cause {
                    Some(_) => FailoverCause::Handover,
                    None if running.exits.has_seen_exit(term) => FailoverCause::Crash,
                    None => FailoverCause::SilentLoss,
                },
            });
            *running.last_failover.lock() = failover;
            let failover = failover.map(|it| it.cause.text());
            tracing::info!(leader, term, reason, failover, "a leader is known");
        }
    }
}

//! Why a replica that runs has to end: Raft has stopped by itself, or the storage folder is gone.
//!
//! Whoever goes on in a folder that was removed writes into files without a name, and the next start finds
//! nothing.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use openraft::async_runtime::WatchReceiver;

use crate::raft::error::Error;
use crate::raft::members::transfer::Cause;
use crate::raft::node::running::Running;
use crate::raft::replica::Replica;
use crate::raft::runtime::blocking;
use crate::raft::types::name_of;
use crate::storage;

/// How often the folder is looked for.
const INTERVAL: Duration = Duration::from_millis(500);

/// Has the replica end for what runs now, should that have to; also tells who leads.
pub(super) fn watch(replica: &Replica) {
    let replica = replica.clone();
    tokio::spawn(async move {
        let Ok(running) = replica.running() else { return };
        let why = until_it_ends(&running).await;
        // Whoever begins anew moves its folder's content aside once it does not run any more.
        if replica.running().is_ok_and(|current| Arc::ptr_eq(&current, &running)) {
            replica.fail(&why);
        }
    });
}

async fn until_it_ends(running: &Running) -> Error {
    let mut metrics = running.raft.metrics();
    let mut looks = tokio::time::interval(INTERVAL);
    let (mut leader, mut led_in) = (None, None);
    loop {
        let (state, now, term) = {
            let metrics = metrics.borrow_watched();
            (metrics.running_state.clone(), metrics.current_leader, metrics.current_term)
        };
        if now != leader {
            leader = now;
            note_leader(running, leader, term, led_in);
        }
        led_in = leader.map(|_| term).or(led_in);
        let check = || storage::check_in_place(&running.folder, &running.log);
        let folder = || blocking::in_place(check);
        if let Err(fatal) = state {
            return folder().map_or_else(Error::Storage, |()| Error::Raft(fatal.to_string()));
        }
        tokio::select! {
            biased;
            _ = looks.tick() => if let Err(gone) = folder() {
                return Error::Storage(gone);
            },
            changed = metrics.changed() => if changed.is_err() {
                return Error::Raft("its task has ended".to_owned());
            },
        }
    }
}

/// `led_in`: the term of the leader before, if one was known.
fn note_leader(running: &Running, leader: Option<u64>, term: u64, led_in: Option<u64>) {
    let cause = led_in.and_then(|term| running.transfer.cause_since(term));
    let reason =
        led_in.map(|_| cause.map_or("the leader before was not heard in time", Cause::text));
    match leader {
        None if cause.is_some() => tracing::info!(term, reason, "no leader is known"),
        None => tracing::warn!(term, reason, "no leader is known"),
        Some(id) => {
            running.leader_changes.fetch_add(1, Ordering::Relaxed);
            let leader = name_of(&running.metrics(), id);
            tracing::info!(leader, term, reason, "a leader is known");
        }
    }
}

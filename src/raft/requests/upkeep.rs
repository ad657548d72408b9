//! Proposes maintenance entries: the first one of a new log format, and those that set the hash key.

use std::sync::Arc;
use std::sync::Once;
use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::{committer::Committer, proposer::Proposer};
use crate::group::BatchFormat;
use crate::group::change::Change;
use crate::raft::leader::{upgrade::UpgradePhase, view::Leader};
use crate::raft::runtime::{blocking, random::random};

const INTERVAL: Duration = Duration::from_millis(250);
const TIMEOUT: Duration = Duration::from_secs(5);

/// Runs until the state has the newest format and a hash key.
pub(in crate::raft) async fn run(committer: Arc<Committer>, proposer: Proposer) {
    let machine = &committer.core.machine;
    let next_round = async |change: Option<Change>| {
        let is_leader = matches!(committer.core.current(), Leader::Local(_));
        if let Some(change) = change.filter(|_| is_leader) {
            // A proposal that fails is made again in the next round.
            drop(proposer.propose_internal(change, Instant::now() + TIMEOUT).await);
        }
        sleep(INTERVAL).await;
    };
    let mut ticks = committer.core.ticks.every(INTERVAL);
    let newest = Some(BatchFormat::NEWEST);
    while machine.newest_format().is_none() && committer.formats.created_with == newest {
        ticks.tick().await;
    }
    let upgrading = async {
        if machine.newest_format() != newest {
            while machine.newest_format() != newest {
                next_round(upgrade(&committer).await).await;
            }
            tracing::info!(format = BatchFormat::NEWEST.number(), "upgrade finished");
        }
    };
    let rehashing = async {
        while !machine.has_hash_key() {
            next_round(rehash(&committer).await).await;
        }
        machine.rehash.discard();
    };
    futures_util::future::join(upgrading, rehashing).await;
}

/// The entry that switches to the newest log format, once nothing keeps the cluster from it.
async fn upgrade(committer: &Committer) -> Option<Change> {
    let formats = &committer.formats;
    formats.window.store(&committer.core).await;
    let is_due = formats.is_current() && formats.status().phase == UpgradePhase::Finished;
    is_due.then_some(Change::Upgrade)
}

/// The next step of setting the hash key: announce a key, or once prepared, write an entry to carry it.
async fn rehash(committer: &Committer) -> Option<Change> {
    let machine = Arc::clone(&committer.core.machine);
    if !committer.core.capacity().can_rehash() {
        static LOGGED: Once = Once::new();
        LOGGED.call_once(|| {
            tracing::warn!("rehashing is postponed until the memory is less than half full");
        });
        machine.rehash.discard();
        return None;
    }
    if machine.rehash.announced().is_none() {
        // A small state gets its key with the next entry.
        return (!machine.is_small()).then(|| Change::AnnounceHashKey(random()));
    }
    let ready = blocking::spawn_blocking(move || machine.rehash.prepare(|| machine.view()));
    ready.await.ok()?.map(Change::AnnounceHashKey)
}

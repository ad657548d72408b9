//! What an original Pushgateway has left, as the state that a replica starts from.

use std::path::Path;

use openraft::vote::RaftLeaderId as _;

use crate::group::{Batch, GroupStore, Mutation, PushRules, RequestId, StateLimits};
use crate::persistence::{self, Past};
use crate::raft::types::{LeaderId, LogId};
use crate::storage::Identity;
use crate::telemetry;
use crate::time::clock::Clock;

use super::error::Error;
use super::file_kind::FileKind;
use super::rebuild::Start;

/// The term in which it all happened.
const TERM: u64 = 1;

/// Reads a persistence file.
pub(super) fn read(path: &Path) -> Result<Past, Error> {
    FileKind::Pushgateway.check(path)?;
    let unusable = |detail: String| Error::State { path: path.to_path_buf(), detail };
    let file = std::fs::read(path).map_err(|err| unusable(err.to_string()))?;
    // What was accepted once is not held against the limits of today.
    let rules = PushRules { labels_max: usize::MAX, own: telemetry::own_families() };
    let past = persistence::read(&file, &rules).map_err(|err| unusable(err.to_string()))?;
    for what in &past.left_out {
        tracing::warn!(file = %path.display(), detail = what, "left out what cannot be taken over");
    }
    Ok(past)
}

/// Applies the changes as if each had been an entry of the log.
pub(super) fn start(past: Past, identity: &Identity) -> Start {
    let mut store = GroupStore::new(identity.cluster);
    // No push was made in the future.
    let now = Clock::System.now();
    let mut last = 0;
    for ((at, change), index) in past.changes.into_iter().zip(1..) {
        let at = at.min(now);
        if let Some(reason) = store.refusal(at, &change) {
            tracing::warn!(err = reason, "left out what contradicts the rest");
            continue;
        }
        let id = RequestId(u128::from(index).to_be_bytes());
        let mutations = vec![Mutation { id, change }];
        store.apply(index, &Batch::new(at, StateLimits::default(), mutations));
        last = index;
    }
    drop(store.take_dirty());
    let leader = LeaderId::new(TERM, identity.node);
    let applied = LogId::new(leader.to_committed(), last);
    Start { store, applied, term: TERM, sources: None, replaces_sources: false }
}

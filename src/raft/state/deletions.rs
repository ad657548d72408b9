//! Reports the groups that a change removed in bulk: to the audit log, and to the client.
//!
//! Every replica applies a deletion, so each can list the removed groups without that list being sent or
//! stored: on a retry too, and if the replica that served the request has failed.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use crate::group::{Removal, RemovalCause, RemovedKeys, RequestId};
use crate::limits::{DELETED_KEYS_KEPT, DELETIONS_KEPT};
use crate::telemetry::audit::BulkDeletion;
use crate::time::clock::UnixNanos;

/// Names the removed groups in the audit log. `index` and `at` are those of the log entry.
pub(super) fn audit(Removal { id, cause, keys }: &Removal, index: u64, at: UnixNanos) {
    let cause = match cause {
        RemovalCause::Expiry => "expiry",
        RemovalCause::Selector => "selector",
        RemovalCause::Wipe => "wipe",
    };
    BulkDeletion { id: id.0, cause, index, at }.record(keys.iter().map(|key| key.labels()));
}

/// The groups of the latest deletions by selector, newest first. The newest is kept whatever its size.
#[derive(Default)]
pub(super) struct Deletions(VecDeque<(RequestId, RemovedKeys, Instant)>);

impl Deletions {
    pub(super) fn record(&mut self, id: RequestId, removed: RemovedKeys) {
        self.0.truncate(DELETIONS_KEPT - 1);
        let mut keys = 0;
        self.0.retain(|(_, removed, _)| {
            keys += removed.len();
            keys <= DELETED_KEYS_KEPT
        });
        self.0.push_front((id, removed, Instant::now()));
    }

    /// Takes the deletions whose clients have had time to get their response.
    pub(super) fn take_old(&mut self) -> Deletions {
        let recent = self.0.partition_point(|(.., at)| at.elapsed() < Duration::from_secs(1));
        Deletions(self.0.split_off(recent))
    }

    pub(super) fn get(&self, id: RequestId) -> Option<RemovedKeys> {
        let (_, removed, _) = self.0.iter().find(|(known, ..)| *known == id)?;
        Some(removed.clone())
    }
}

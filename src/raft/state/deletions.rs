//! The groups removed by the latest deletions by selector.
//!
//! Every replica applies a deletion, so the one that served the request can list the removed groups, also
//! on a retry, without that list being sent or stored.

use std::collections::VecDeque;

use crate::group::{RemovedKeys, RequestId};
use crate::limits::{DELETED_KEYS_KEPT, DELETIONS_KEPT};

/// Removed groups by request id, newest first. The newest is kept whatever its size.
#[derive(Default)]
pub(super) struct Deletions(VecDeque<(RequestId, RemovedKeys)>);

impl Deletions {
    pub(super) fn record(&mut self, id: RequestId, removed: RemovedKeys) {
        self.0.truncate(DELETIONS_KEPT - 1);
        let mut keys = 0;
        self.0.retain(|(_, removed)| {
            keys += removed.len();
            keys <= DELETED_KEYS_KEPT
        });
        self.0.push_front((id, removed));
    }

    pub(super) fn get(&self, id: RequestId) -> Option<RemovedKeys> {
        self.0
            .iter()
            .find(|(known, _)| *known == id)
            .map(|(_, removed)| RemovedKeys::clone(removed))
    }
}

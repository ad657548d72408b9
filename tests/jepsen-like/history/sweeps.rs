//! The history of the clients that exercise expiry and deletion by selector.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

/// Identifies a group by its batch, which a selector matches, and its position in the batch.
pub(crate) type GroupId = (u64, u64);

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum SweepAction {
    /// Pushes a group with an optional TTL in nanoseconds, the same for all its pushes.
    Push(GroupId, Option<u64>),
    /// Deletes a batch by selector. No batch is deleted twice.
    Delete(u64),
    List,
    /// Lists the groups after the faults, once every TTL has passed.
    LastList,
}

/// One operation of these clients.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SweepOp {
    pub(crate) action: SweepAction,
    pub(crate) called: u64,
    pub(crate) returned: u64,
    /// The log index; `None` if the operation did not succeed and may take effect at any time.
    pub(crate) index: Option<u64>,
    /// The groups that were listed or deleted.
    pub(crate) listed: Option<BTreeSet<GroupId>>,
}

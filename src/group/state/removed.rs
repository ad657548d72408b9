//! What a log entry did beyond its outcomes: the groups that it removed in bulk, and the requests that
//! it skipped. For reporting only: no outcome and no digest depends on it.

use std::sync::Arc;

use crate::group::model::{GroupingKey, Remark, RequestId};

/// The keys of the groups that one change removed.
pub(crate) type RemovedKeys = Arc<[Arc<GroupingKey>]>;

/// The report of one log entry.
#[derive(Debug, Clone, Default)]
pub(crate) struct EntryReport {
    pub(crate) removals: Vec<Removal>,
    /// The positions of the mutations that were skipped because their request id had been applied.
    pub(crate) repeats: Vec<usize>,
    /// The remarks on applied mutations, by ascending position. A retry gets those of the first attempt.
    pub(crate) remarks: Vec<(usize, Vec<Remark>)>,
}

/// The groups that a change removed without naming them.
#[derive(Debug, Clone)]
pub(crate) struct Removal {
    pub(crate) id: RequestId,
    pub(crate) cause: RemovalCause,
    pub(crate) keys: RemovedKeys,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum RemovalCause {
    Expiry,
    Selector,
    Wipe,
}

//! The groups that a log entry removed by expiry or by selector.

use std::sync::Arc;

use crate::group::model::{GroupingKey, RequestId};

/// The keys of the groups that one change removed.
pub type RemovedKeys = Arc<[Arc<GroupingKey>]>;

/// The groups that a log entry removed by expiry or selector. For reporting: no outcome depends on it.
#[derive(Debug, Clone, Default)]
pub struct RemovedGroups {
    /// Groups that expired.
    pub expired: Vec<Arc<GroupingKey>>,
    /// Groups deleted by selector, per request.
    pub selected: Vec<(RequestId, RemovedKeys)>,
}

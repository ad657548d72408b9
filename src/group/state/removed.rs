//! The groups that a log entry removed by expiry or by selector.

use std::sync::Arc;

use crate::group::model::key::GroupingKey;
use crate::group::model::request::RequestId;

/// Groups that went by one change.
pub type Gone = Arc<[Arc<GroupingKey>]>;

/// Which groups a log entry has taken away without naming them. For people: no outcome depends on it.
#[derive(Debug, Clone, Default)]
pub struct Swept {
    /// By their deadlines.
    pub expired: Vec<Arc<GroupingKey>>,
    /// By each request with a selection.
    pub selected: Vec<(RequestId, Gone)>,
}

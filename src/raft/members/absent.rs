//! Since when members do not answer the leader.

use std::collections::BTreeMap;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use crate::raft::peers::followers::alive;
use crate::raft::types::Metrics;

/// Who does not, as far as this replica has seen while it leads.
#[derive(Default)]
pub(super) struct Absent {
    since: Mutex<BTreeMap<u64, Instant>>,
}

impl Absent {
    /// Notes who of the others answers now.
    pub(super) fn observe(&self, metrics: &Metrics, me: u64) {
        let members = metrics.membership_config.membership().nodes().map(|(id, _)| *id);
        let silent = members.filter(|id| *id != me && !alive(metrics, *id));
        let mut since = self.since.lock();
        let now = Instant::now();
        *since = silent.map(|id| (id, since.get(&id).copied().unwrap_or(now))).collect();
    }

    /// For how long a member has been away; `None`: it answers.
    pub(super) fn away(&self, id: u64) -> Option<Duration> {
        self.since.lock().get(&id).map(Instant::elapsed)
    }

    /// Another one leads: what was seen before says nothing of its followers.
    pub(super) fn forget(&self) {
        self.since.lock().clear();
    }
}

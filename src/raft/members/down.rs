//! Tracks how long members have not responded to the leader.

use std::collections::BTreeMap;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use crate::raft::peers::followers::is_member_alive;
use crate::raft::types::Metrics;

/// The unresponsive members, as observed while this replica is the leader.
#[derive(Default)]
pub(super) struct DownTracker {
    since: Mutex<BTreeMap<u64, Instant>>,
}

impl DownTracker {
    /// Updates which of the other members are unresponsive.
    pub(super) fn observe(&self, metrics: &Metrics) {
        let members = metrics.membership_config.membership().nodes().map(|(id, _)| *id);
        let silent = members.filter(|id| *id != metrics.id && !is_member_alive(metrics, *id));
        let mut since = self.since.lock();
        let now = Instant::now();
        *since = silent.map(|id| (id, since.get(&id).copied().unwrap_or(now))).collect();
    }

    /// How long a member has been unresponsive; `None`: it responds.
    pub(super) fn down_for(&self, id: u64) -> Option<Duration> {
        self.since.lock().get(&id).map(Instant::elapsed)
    }

    /// Clears all observations. They do not apply once another replica is the leader.
    pub(super) fn clear(&self) {
        self.since.lock().clear();
    }
}

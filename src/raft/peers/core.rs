//! What the components and tasks of a running replica share.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use openraft::async_runtime::WatchReceiver;
use parking_lot::Mutex;

use super::connections::PeerPool;
use super::election_timer::ElectionTimer;
use super::followers::Followers;
use super::table::PeerTable;
use crate::quorum::History;
use crate::raft::log::{disk_monitor::DiskMonitor, disk_space::DiskSpace};
use crate::raft::runtime::ticks::Ticks;
use crate::raft::state::{machine::Machine, store::Raft};
use crate::raft::timings::Timing;
use crate::raft::types::{LogId, Metrics};
use crate::time::clock::Clock;

/// One run of Raft, and what it knows of its disk and its peers. `time.rs` adds the agreed time, and
/// `leader/view.rs` the leader. It holds no open file, because a request may outlive the run.
pub(in crate::raft) struct Core {
    /// The node id of this replica.
    pub(in crate::raft) me: u64,
    pub(in crate::raft) raft: Raft,
    pub(in crate::raft) machine: Arc<Machine>,
    pub(in crate::raft) peers: Arc<PeerPool>,
    pub(in crate::raft) peer_table: Arc<PeerTable>,
    pub(in crate::raft) followers: Arc<Followers>,
    pub(in crate::raft) election_timer: ElectionTimer,
    pub(in crate::raft) disk: DiskMonitor,
    pub(in crate::raft) disk_space: Arc<DiskSpace>,
    pub(in crate::raft) clock: Clock,
    pub(in crate::raft) timing: Timing,
    pub(in crate::raft) ticks: Ticks,
    pub(in crate::raft) history: Mutex<History>,
    pub(in crate::raft) is_stopping: AtomicBool,
}

impl Core {
    /// Raft's metrics, with the newest leader that has called: a stalled disk keeps Raft from noticing it.
    pub(in crate::raft) fn metrics(&self) -> Metrics {
        // Clone, because a borrow of the watch channel must not be held across an await.
        let mut metrics = self.raft.metrics().borrow_watched().clone();
        let newer = self.election_timer.newest_leader().map(|vote| vote.leader_id);
        if let Some(newer) = newer.filter(|it| it.term > metrics.current_term) {
            (metrics.current_leader, metrics.current_term) = (Some(newer.node_id), newer.term);
        }
        metrics
    }

    /// The id of the last entry in the log or the applied state.
    pub(in crate::raft) fn last_log(&self) -> Option<LogId> {
        self.raft.data_metrics().borrow_watched().last_log
    }
}

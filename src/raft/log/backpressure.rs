//! Backpressure: a follower accepts entries no faster than its disk writes them.
//!
//! openraft reads 64 requests ahead of the disk, which with large pushes is hundreds of MiB.

use std::time::Duration;

use crate::pb::v1::AppendRequest;
use crate::storage::RaftLog;

/// Unwritten bytes at which the follower stops reading entries from the leader.
const WAITING_BYTES_MAX: usize = 16 << 20;
/// How often the backlog is checked.
const INTERVAL: Duration = Duration::from_millis(5);

/// Waits until the log's write backlog is below the limit. Heartbeats do not wait.
pub(in crate::raft) async fn wait_for_capacity(log: &RaftLog, request: &AppendRequest) {
    while !request.entries.is_empty() && log.queued_bytes() >= WAITING_BYTES_MAX {
        tokio::time::sleep(INTERVAL).await;
    }
}

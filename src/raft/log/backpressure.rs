//! Backpressure: a replica accepts entries no faster than its disk writes them. A full write queue
//! would take hundreds of MiB, and block openraft with its heartbeats.

use std::time::Duration;

use crate::storage::RaftLog;

/// Unwritten bytes at which a replica stops accepting entries.
const WAITING_BYTES_MAX: usize = 16 << 20;
/// The same limit as a number of appends.
pub(in crate::raft) const WAITING_APPENDS_MAX: usize = 4096;
/// How often the backlog is checked.
const INTERVAL: Duration = Duration::from_millis(5);

/// Waits until the log's write backlog is below the limits.
pub(in crate::raft) async fn wait_for_capacity(log: &RaftLog) {
    let is_full = |(len, bytes)| len >= WAITING_APPENDS_MAX || bytes >= WAITING_BYTES_MAX;
    while is_full(log.backlog()) {
        tokio::time::sleep(INTERVAL).await;
    }
}

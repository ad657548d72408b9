//! Backpressure: a replica accepts entries no faster than its disk writes them. A full write queue
//! would take hundreds of MiB, and block openraft with its heartbeats.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::memory::{self, Lease};
use crate::runtime::blocking;
use crate::storage::RaftLog;

/// Unwritten bytes at which a replica stops accepting entries.
fn waiting_bytes_max() -> usize {
    memory::limit().share(128, 16 << 20)
}

/// The same limit as a number of appends.
pub(crate) const WAITING_APPENDS_MAX: usize = 4096;
/// How many copies of an entry the log and the network may hold at once.
const COPIES: u64 = 6;
/// How often the backlog is checked.
const INTERVAL: Duration = Duration::from_millis(5);

/// Waits until the log's write backlog is below the limits.
pub(crate) async fn wait_for_capacity(log: &RaftLog) {
    let is_full = |(len, bytes)| len >= WAITING_APPENDS_MAX || bytes >= waiting_bytes_max();
    while is_full(log.backlog()) {
        tokio::time::sleep(INTERVAL).await;
    }
}

/// Limits the unacknowledged entries of one stream. The log's backlog omits those that wait in openraft.
pub(crate) struct Unacknowledged {
    free: Arc<Semaphore>,
    max: usize,
}

impl Unacknowledged {
    pub(crate) fn new() -> Unacknowledged {
        let max = 2 * waiting_bytes_max();
        Unacknowledged { free: Arc::new(Semaphore::new(max)), max }
    }

    pub(crate) async fn admit(&self, bytes: usize) -> Option<OwnedSemaphorePermit> {
        Arc::clone(&self.free).acquire_many_owned(bytes.min(self.max).try_into().ok()?).await.ok()
    }
}

/// Makes room for the copies of a large entry that the log and the network need.
pub(crate) async fn make_room(bytes: usize) -> Option<Lease> {
    let copies = Some(COPIES * bytes as u64).filter(|it| *it > memory::limit().reserve() / 8)?;
    blocking::spawn_blocking(move || memory::make_room(copies)).await.ok()
}

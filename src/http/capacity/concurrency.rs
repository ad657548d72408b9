//! Limits on concurrent requests, and on connections per client address.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::http::response::error::{ApiError, ApiResult};
use crate::limits::Limits;
use crate::telemetry::client_log::Peer;

/// A pool of `--limits.concurrent-requests` slots for one kind of request.
#[derive(Debug)]
pub(in crate::http) struct ConcurrencyLimit {
    free: Arc<Semaphore>,
    count: usize,
    /// Counts waiters by its reference count, so that a cancelled waiter is not counted.
    waiting: Arc<()>,
}

impl ConcurrencyLimit {
    pub(in crate::http) fn new(limits: &Limits) -> ConcurrencyLimit {
        let count = limits.concurrent_requests.min(Semaphore::MAX_PERMITS);
        let free = Arc::new(Semaphore::new(count));
        ConcurrencyLimit { free, count, waiting: Arc::default() }
    }

    /// Waits for a slot up to `timeout`. Returns it with the time spent waiting.
    pub(in crate::http) async fn acquire(
        &self,
        timeout: Duration,
    ) -> ApiResult<(OwnedSemaphorePermit, Duration)> {
        if let Ok(permit) = Arc::clone(&self.free).try_acquire_owned() {
            return Ok((permit, Duration::ZERO));
        }
        let _counted = Arc::clone(&self.waiting);
        let start = tokio::time::Instant::now();
        match tokio::time::timeout(timeout, Arc::clone(&self.free).acquire_owned()).await {
            Ok(Ok(permit)) => Ok((permit, start.elapsed())),
            _ => Err(ApiError::Overload(self.count)),
        }
    }

    pub(in crate::http) fn has_waiters(&self) -> bool {
        Arc::strong_count(&self.waiting) > 1
    }
}

/// The number of open connections per client IP address.
#[derive(Debug, Clone, Default)]
pub(in crate::http) struct ConnectionCounts(Arc<Mutex<BTreeMap<IpAddr, usize>>>);

/// Counts one connection against its address until dropped.
#[derive(Debug)]
pub(in crate::http) struct CountedConnection(Option<(ConnectionCounts, IpAddr)>);

impl ConnectionCounts {
    /// Counts a new connection; `None` if its address already has `max`. A `max` of 0 means no limit.
    pub(in crate::http) fn admit(&self, peer: Peer, max: usize) -> Option<CountedConnection> {
        let Some(address) = peer.address().filter(|_| max > 0) else {
            return Some(CountedConnection(None));
        };
        let address = address.ip();
        let mut counts = self.0.lock();
        let open = Some(counts.entry(address).or_default()).filter(|open| **open < max)?;
        *open += 1;
        Some(CountedConnection(Some((self.clone(), address))))
    }
}

impl Drop for CountedConnection {
    fn drop(&mut self) {
        let Some((ConnectionCounts(counts), address)) = &self.0 else { return };
        let mut counts = counts.lock();
        if let Entry::Occupied(mut open) = counts.entry(*address) {
            *open.get_mut() -= 1;
            if *open.get() == 0 {
                open.remove();
            }
        }
    }
}

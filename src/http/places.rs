//! Places for requests that are served at once, and for the connections of one address.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use super::answer::error::ApiError;
use super::listener::Peer;
use crate::limits::Limits;

/// `--limits.concurrent-requests` places, for one kind of request.
#[derive(Debug)]
pub(super) struct Places {
    free: Arc<Semaphore>,
    count: usize,
    patience: Duration,
    /// Each who waits holds a copy, so that one who is cancelled stops counting.
    waiting: Arc<()>,
}

impl Places {
    pub(super) fn new(limits: &Limits) -> Places {
        let count = limits.concurrent_requests.min(Semaphore::MAX_PERMITS);
        let free = Arc::new(Semaphore::new(count));
        Places { free, count, patience: limits.request_timeout, waiting: Arc::default() }
    }

    /// A place, if one becomes free in time, and how long that took.
    pub(super) async fn take(&self) -> Result<(OwnedSemaphorePermit, Duration), ApiError> {
        if let Ok(place) = Arc::clone(&self.free).try_acquire_owned() {
            return Ok((place, Duration::ZERO));
        }
        let (_counted, begun) = (Arc::clone(&self.waiting), tokio::time::Instant::now());
        match tokio::time::timeout(self.patience, Arc::clone(&self.free).acquire_owned()).await {
            Ok(Ok(place)) => Ok((place, begun.elapsed())),
            _ => Err(ApiError::Overload(self.count)),
        }
    }

    /// Whether somebody waits for one.
    pub(super) fn are_wanted(&self) -> bool {
        Arc::strong_count(&self.waiting) > 1
    }
}

/// How many connections each address has open.
#[derive(Debug, Clone, Default)]
pub(super) struct Addresses(Arc<Mutex<BTreeMap<IpAddr, usize>>>);

/// A connection that counts for its address until this is dropped.
#[derive(Debug)]
pub(super) struct Visit(Option<(Addresses, IpAddr)>);

impl Addresses {
    /// Counts a connection unless its address has `max` already; with 0 nothing is counted.
    pub(super) fn admit(&self, peer: Peer, max: usize) -> Option<Visit> {
        let Some(address) = peer.address().filter(|_| max > 0) else { return Some(Visit(None)) };
        let address = address.ip();
        let mut all = self.0.lock();
        let open = Some(all.entry(address).or_default()).filter(|open| **open < max)?;
        *open += 1;
        Some(Visit(Some((self.clone(), address))))
    }
}

impl Drop for Visit {
    fn drop(&mut self) {
        let Some((Addresses(all), address)) = &self.0 else { return };
        let mut all = all.lock();
        if let Entry::Occupied(mut open) = all.entry(*address) {
            *open.get_mut() -= 1;
            if *open.get() == 0 {
                open.remove();
            }
        }
    }
}

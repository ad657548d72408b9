//! Keeps the subsets of recent filtered and sharded scrapes, within a memory limit.

#![expect(clippy::disallowed_types, reason = "nothing depends on the order of the entries")]

use std::collections::HashMap;
use std::sync::{Arc, Once, Weak};

use parking_lot::Mutex;
use tokio::sync::Semaphore;
use tokio::time::{Instant, timeout_at};

use super::request::scrape_filter::ScrapeFilter;
use super::response::error::{ApiError, ApiResult};
use super::scrape_history::ScrapeHistory;
use crate::group::Subset;
use crate::limits::{FILTERED_SCRAPES_MAX, SCRAPER_RETURNS};

/// What an entry counts besides its subset. It covers the filter, and limits the number of entries.
const ENTRY_BYTES: usize = 64 << 10;

/// Scrapers take turns, so evicting the least recently used subset would evict the next one needed.
/// Instead, a subset that does not fit is dropped, and unused ones expire.
pub(super) struct SubsetCache {
    entries: Mutex<HashMap<ScrapeFilter, Entry>>,
    bytes_max: usize,
    slots: Arc<Semaphore>,
    expiry: Once,
}

type Shared = Arc<tokio::sync::Mutex<(Subset, ScrapeHistory)>>;

struct Entry {
    shared: Shared,
    bytes: usize,
    used: Instant,
}

impl SubsetCache {
    pub(super) fn new(bytes_max: usize) -> Arc<SubsetCache> {
        let slots = Arc::new(Semaphore::new(FILTERED_SCRAPES_MAX));
        Arc::new(SubsetCache { entries: Mutex::default(), bytes_max, slots, expiry: Once::new() })
    }

    pub(super) fn bytes(&self) -> u64 {
        self.entries.lock().values().map(|entry| entry.bytes as u64).sum()
    }

    /// Drops all subsets. Blocks.
    pub(super) fn clear(&self) {
        let all = std::mem::take(&mut *self.entries.lock());
        drop(all);
    }

    /// Runs `scrape` with the subset of `filter` on a blocking thread. Also returns whether the subset
    /// stays cached. Scrapes of one subset take turns, so they occupy only one slot.
    pub(super) async fn with<T: Send + 'static>(
        self: Arc<Self>,
        filter: ScrapeFilter,
        deadline: Instant,
        scrape: impl FnOnce(&mut Subset, &ScrapeHistory) -> ApiResult<T> + Send + 'static,
    ) -> ApiResult<(T, bool)> {
        self.expiry.call_once(|| drop(tokio::spawn(expire(Arc::downgrade(&self)))));
        let cached = self.entries.lock().get(&filter).map(|entry| Arc::clone(&entry.shared));
        let shared = cached.unwrap_or_else(|| {
            let empty = Shared::default();
            self.keep(filter.clone(), &empty, 0);
            empty
        });
        let turn = async {
            (Arc::clone(&shared).lock_owned().await, Arc::clone(&self.slots).acquire_owned().await)
        };
        let turn = timeout_at(deadline, turn).await.map_err(|_| ApiError::ScrapesBusy)?;
        let work = move || {
            let (mut guard, _slot) = turn;
            let (subset, history) = &mut *guard;
            let result = scrape(subset, history);
            let is_cached = self.keep(filter, &shared, subset.bytes());
            result.map(|result| (result, is_cached))
        };
        let done = tokio::task::spawn_blocking(work).await;
        done.map_err(|error| ApiError::Internal(error.to_string()))?
    }

    /// Caches a subset of this size, or drops it if it does not fit.
    fn keep(&self, filter: ScrapeFilter, shared: &Shared, subset_bytes: usize) -> bool {
        let bytes = ENTRY_BYTES + subset_bytes;
        let mut entries = self.entries.lock();
        entries.remove(&filter);
        let fits = bytes + entries.values().map(|it| it.bytes).sum::<usize>() <= self.bytes_max;
        if fits {
            entries
                .insert(filter, Entry { shared: Arc::clone(shared), bytes, used: Instant::now() });
        }
        fits
    }
}

async fn expire(cache: Weak<SubsetCache>) {
    loop {
        tokio::time::sleep(SCRAPER_RETURNS / 10).await;
        let Some(cache) = cache.upgrade() else { return };
        let is_unused = |entry: &Entry| entry.used.elapsed() > SCRAPER_RETURNS;
        let unused: Vec<_> = cache.entries.lock().extract_if(|_, it| is_unused(it)).collect();
        // Freeing a large subset takes too long for an async worker.
        tokio::task::spawn_blocking(move || drop(unused));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn an_unused_subset_makes_space_for_another() {
        let cache = SubsetCache::new(ENTRY_BYTES);
        let is_kept = async |query: &str| {
            let filter = ScrapeFilter::new(Some(query), None).unwrap();
            Arc::clone(&cache).with(filter, Instant::now(), |_, _| Ok(())).await.unwrap().1
        };
        for _ in 0..4 {
            assert!(is_kept("shard=0&shards=2").await);
            tokio::time::sleep(SCRAPER_RETURNS / 2).await;
            assert!(!is_kept("shard=1&shards=2").await);
        }
        tokio::time::sleep(SCRAPER_RETURNS).await;
        assert_eq!(cache.bytes(), 0);
        assert!(is_kept("shard=1&shards=2").await);
    }
}

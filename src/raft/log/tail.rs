//! A cache of the newest log entries, so that replicating and applying them needs neither decoding nor
//! a blocking read.

use std::collections::VecDeque;

use parking_lot::Mutex;

use crate::memory;
use crate::raft::types::Entry;

/// The cache size in encoded bytes. The newest entry is kept whatever its size.
const BYTES_MAX: usize = 4 << 20;
/// The memory that an entry takes in addition to its encoded bytes.
const ENTRY_OVERHEAD: usize = 128;

/// A cache of consecutive entries that ends where the log ends. May be empty.
#[derive(Default)]
pub(crate) struct LogTail {
    cache: Mutex<Cache>,
}

#[derive(Default)]
struct Cache {
    entries: VecDeque<(Entry, usize)>,
    bytes: usize,
    /// The last index at the previous [`LogTail::evict_old`].
    evict_up_to: Option<u64>,
}

impl LogTail {
    /// Caches appended entries, each given with its encoded length.
    pub(super) fn append(&self, entries: Vec<(Entry, usize)>) {
        let mut cache = self.cache.lock();
        for (entry, bytes) in entries {
            let index = entry.log_id.index;
            if cache.last_index().is_some_and(|last| last + 1 != index) {
                *cache = Cache::default();
            }
            cache.bytes += bytes + ENTRY_OVERHEAD;
            cache.entries.push_back((entry, bytes));
        }
        while cache.bytes > memory::limit().share(64, BYTES_MAX) && cache.entries.len() > 1 {
            cache.drop_oldest();
        }
    }

    /// Drops the entries after `last_kept`.
    pub(super) fn truncate_after(&self, last_kept: Option<u64>) {
        let mut cache = self.cache.lock();
        while cache.last_index() > last_kept {
            if let Some((_, bytes)) = cache.entries.pop_back() {
                cache.bytes -= bytes + ENTRY_OVERHEAD;
            }
        }
    }

    /// Drops the entries up to and including `upto`.
    pub(super) fn purge(&self, upto: u64) {
        self.cache.lock().drop_up_to(upto);
    }

    /// Drops the entries that were already cached at the previous call. They have been replicated and
    /// applied by now, and a lagging follower gets them from disk.
    pub(crate) fn evict_old(&self) {
        let mut cache = self.cache.lock();
        if let Some(upto) = cache.evict_up_to {
            cache.drop_up_to(upto);
        }
        cache.evict_up_to = cache.last_index();
        if cache.entries.is_empty() {
            cache.entries = VecDeque::new();
        }
    }

    /// The entries from `start` up to `end`, or as many as fit into `bytes_max` but at least one.
    /// `None`: a cache miss.
    pub(super) fn read(&self, start: u64, end: u64, bytes_max: usize) -> Option<Vec<Entry>> {
        let cache = self.cache.lock();
        let first = cache.entries.front()?.0.log_id.index;
        let skip = usize::try_from(start.checked_sub(first)?).ok()?;
        if skip >= cache.entries.len() {
            return None;
        }
        let mut left = bytes_max;
        let within = cache.entries.iter().skip(skip).take_while(|(entry, bytes)| {
            let fits = *bytes <= left || entry.log_id.index == start;
            left = left.saturating_sub(*bytes);
            fits && entry.log_id.index < end
        });
        Some(within.map(|(entry, _)| entry.clone()).collect())
    }
}

impl Cache {
    fn last_index(&self) -> Option<u64> {
        self.entries.back().map(|(last, _)| last.log_id.index)
    }

    fn drop_up_to(&mut self, upto: u64) {
        while self.entries.front().is_some_and(|(first, _)| first.log_id.index <= upto) {
            self.drop_oldest();
        }
    }

    fn drop_oldest(&mut self) {
        if let Some((_, bytes)) = self.entries.pop_front() {
            self.bytes -= bytes + ENTRY_OVERHEAD;
        }
    }
}

#[cfg(test)]
mod tests {
    use openraft::EntryPayload;
    use openraft::vote::RaftLeaderId;

    use super::*;
    use crate::raft::types::{LeaderId, LogId};

    fn entries(indexes: std::ops::Range<u64>, bytes: usize) -> Vec<(Entry, usize)> {
        let id = |index| LogId::new(LeaderId::new(1, 1).to_committed(), index);
        let entry = |index| Entry { log_id: id(index), payload: EntryPayload::Blank };
        indexes.map(|index| (entry(index), bytes)).collect()
    }

    fn read(tail: &LogTail, start: u64, end: u64, bytes_max: usize) -> Option<Vec<u64>> {
        let entries = tail.read(start, end, bytes_max)?;
        Some(entries.iter().map(|entry| entry.log_id.index).collect())
    }

    #[test]
    fn reads_outside_the_cache_miss() {
        let tail = LogTail::default();
        assert_eq!(read(&tail, 0, 9, 999), None);
        tail.append(entries(5..9, 10));
        assert_eq!(read(&tail, 4, 9, 999), None);
        assert_eq!(read(&tail, 5, u64::MAX, usize::MAX), Some(vec![5, 6, 7, 8]));
        assert_eq!(read(&tail, 6, 8, 999), Some(vec![6, 7]));
        assert_eq!(read(&tail, 9, 12, 999), None);
        // As many as fit, but at least one.
        assert_eq!(read(&tail, 5, 9, 25), Some(vec![5, 6]));
        assert_eq!(read(&tail, 5, 9, 0), Some(vec![5]));
    }

    #[test]
    fn it_ends_where_the_log_ends() {
        let tail = LogTail::default();
        tail.append(entries(5..9, 10));
        tail.truncate_after(Some(6));
        tail.append(entries(7..8, 10));
        assert_eq!(read(&tail, 5, 99, 999), Some(vec![5, 6, 7]));
        tail.purge(5);
        assert_eq!((read(&tail, 5, 99, 999), read(&tail, 6, 99, 999)), (None, Some(vec![6, 7])));
        // The log continues after a gap.
        tail.append(entries(20..22, 10));
        assert_eq!((read(&tail, 7, 99, 999), read(&tail, 20, 99, 999)), (None, Some(vec![20, 21])));
        tail.truncate_after(None);
        assert_eq!(read(&tail, 20, 99, 999), None);
        assert_eq!(tail.cache.lock().bytes, 0);
    }

    #[test]
    fn old_entries_are_evicted() {
        let tail = LogTail::default();
        tail.append(entries(5..9, 10));
        tail.evict_old();
        tail.append(entries(9..11, 10));
        assert_eq!(read(&tail, 5, 6, 999), Some(vec![5]));
        tail.evict_old();
        assert_eq!((read(&tail, 8, 99, 999), read(&tail, 9, 99, 999)), (None, Some(vec![9, 10])));
        // The log continues at a lower index.
        tail.truncate_after(None);
        tail.append(entries(3..4, 10));
        tail.evict_old();
        tail.evict_old();
        assert_eq!(read(&tail, 3, 99, 999), None);
        assert_eq!(tail.cache.lock().bytes, 0);
    }

    #[test]
    fn it_is_bounded() {
        let tail = LogTail::default();
        tail.append(entries(0..9, 1 << 20));
        assert_eq!(read(&tail, 0, 99, usize::MAX), None);
        assert_eq!(read(&tail, 6, 99, usize::MAX), Some(vec![6, 7, 8]));
        tail.append(entries(9..10, 64 << 20));
        assert_eq!(read(&tail, 9, 99, usize::MAX), Some(vec![9]), "the newest is kept, alone");
        assert_eq!(read(&tail, 8, 99, usize::MAX), None);
        tail.append(entries(10..11, 10));
        assert_eq!(read(&tail, 9, 99, usize::MAX), None);
        assert_eq!(tail.cache.lock().bytes, 10 + ENTRY_OVERHEAD);
    }
}

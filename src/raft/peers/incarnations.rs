//! Incarnation numbers. Each start of Raft on a disk picks a higher one, so a process on a copy of
//! the disk supersedes the process that ran on it before.

use std::collections::BTreeMap;

use parking_lot::Mutex;

/// Random low bits, so that two copies of a disk that start together get different incarnations.
const RANDOM_BITS: u32 = 20;

/// Limit on tracked node ids: those of members, and their former ids from before a disk loss.
const NODES_MAX: usize = 1024;

/// The highest incarnation seen of each node id.
#[derive(Debug, Default)]
pub(in crate::raft) struct Incarnations {
    seen: Mutex<BTreeMap<u64, u64>>,
}

impl Incarnations {
    /// Records a caller's incarnation, and returns whether it is the highest. 0 (unset) is admitted.
    pub(in crate::raft) fn admits(&self, node: u64, incarnation: u64) -> bool {
        // Forwarded operator requests have no node id.
        if node == 0 || incarnation == 0 {
            return true;
        }
        let mut seen = self.seen.lock();
        if seen.len() >= NODES_MAX && !seen.contains_key(&node) {
            // The next call from each member restores its entry.
            seen.clear();
        }
        let newest = seen.entry(node).or_insert(incarnation);
        *newest = (*newest).max(incarnation);
        *newest == incarnation
    }

    /// Forgets a process that has turned out to belong to a cloned cluster.
    pub(in crate::raft) fn forget(&self, node: u64, incarnation: u64) {
        self.seen.lock().retain(|id, newest| (*id, *newest) != (node, incarnation));
    }

    /// The highest incarnation seen of a node, or 0 if none.
    pub(in crate::raft) fn highest(&self, node: u64) -> u64 {
        self.seen.lock().get(&node).copied().unwrap_or(0)
    }
}

/// Returns an incarnation above `previous`, with its low bits taken from `random`.
pub(in crate::raft) fn next(previous: u64, random: u64) -> u64 {
    (((previous >> RANDOM_BITS) + 1) << RANDOM_BITS) | (random & ((1 << RANDOM_BITS) - 1))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_highest_incarnation_is_admitted() {
        let (first, seen) = (next(0, 7), Incarnations::default());
        assert!(seen.admits(1, first) && seen.admits(1, first));
        // Both copies start from the same stored incarnation.
        let (one, other) = (next(first, 3), next(first, u64::MAX));
        assert!(first < one && one < other);
        assert!(seen.admits(1, one) && !seen.admits(1, first));
        assert!(seen.admits(1, other) && !seen.admits(1, one));
        assert!(seen.admits(2, first), "each node has its own incarnations");
        assert!(seen.admits(1, 0), "older versions send no incarnation");
        assert!(
            seen.admits(0, other) && seen.admits(0, one),
            "any replica forwards operator requests"
        );
        assert_eq!((seen.highest(1), seen.highest(3)), (other, 0));
        seen.forget(1, one);
        assert!(!seen.admits(1, one));
        seen.forget(1, other);
        assert!(seen.admits(1, one) && seen.highest(2) == first);
    }
}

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
pub(crate) struct Incarnations(Mutex<BTreeMap<u64, u64>>);

impl Incarnations {
    /// Records a caller's incarnation, and returns whether it is the highest. 0 (unset) is admitted.
    pub(crate) fn admits(&self, node: u64, incarnation: u64) -> bool {
        // Forwarded operator requests have no node id.
        if node == 0 || incarnation == 0 {
            return true;
        }
        let mut known = self.0.lock();
        if known.len() >= NODES_MAX && !known.contains_key(&node) {
            // The next call from each member restores its entry.
            known.clear();
        }
        let newest = known.entry(node).or_insert(incarnation);
        *newest = (*newest).max(incarnation);
        *newest == incarnation
    }

    /// Forgets a process that has turned out to belong to a cloned cluster.
    pub(crate) fn forget(&self, node: u64, incarnation: u64) {
        self.0.lock().retain(|id, newest| (*id, *newest) != (node, incarnation));
    }

    /// The highest incarnation seen of a node, or 0 if none.
    pub(crate) fn highest(&self, node: u64) -> u64 {
        self.0.lock().get(&node).copied().unwrap_or(0)
    }
}

/// Returns an incarnation above `previous`, with its low bits taken from `random`.
pub(crate) fn next(previous: u64, random: u64) -> u64 {
    (((previous >> RANDOM_BITS) + 1) << RANDOM_BITS) | (random & ((1 << RANDOM_BITS) - 1))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_highest_incarnation_is_admitted() {
        let (first, known) = (next(0, 7), Incarnations::default());
        assert!(known.admits(1, first) && known.admits(1, first));
        // Both copies start from the same stored incarnation.
        let (one, other) = (next(first, 3), next(first, u64::MAX));
        assert!(first < one && one < other);
        assert!(known.admits(1, one) && !known.admits(1, first));
        assert!(known.admits(1, other) && !known.admits(1, one));
        assert!(known.admits(2, first), "each node has its own incarnations");
        assert!(known.admits(1, 0), "tools send no incarnation");
        assert!(
            known.admits(0, other) && known.admits(0, one),
            "any replica forwards operator requests"
        );
        assert_eq!((known.highest(1), known.highest(3)), (other, 0));
        known.forget(1, one);
        assert!(!known.admits(1, one));
        known.forget(1, other);
        assert!(known.admits(1, one) && known.highest(2) == first);
    }
}

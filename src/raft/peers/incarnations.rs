//! Which life of a node's disk is the newest: whoever starts a copy of a disk takes the place of the
//! process that worked on it before.

use std::collections::BTreeMap;

use parking_lot::Mutex;

/// Bits that two copies draw by lot, so that they are not the same when they start at once.
const LOT_BITS: u32 = 20;

/// Nodes that are remembered: members, and those that they were before they lost a disk.
const NODES_MAX: usize = 1024;

/// The newest incarnation that was met, by node id.
#[derive(Debug, Default)]
pub(in crate::raft) struct Incarnations {
    met: Mutex<BTreeMap<u64, u64>>,
}

impl Incarnations {
    /// Whether whoever calls is still the one that its node is. One that does not say is.
    pub(in crate::raft) fn admits(&self, node: u64, incarnation: u64) -> bool {
        // What operators ask for is passed on without a node.
        if node == 0 || incarnation == 0 {
            return true;
        }
        let mut met = self.met.lock();
        if met.len() >= NODES_MAX && !met.contains_key(&node) {
            // Members are met again at once.
            met.clear();
        }
        let newest = met.entry(node).or_insert(incarnation);
        *newest = (*newest).max(incarnation);
        *newest == incarnation
    }

    /// Forgets a process that has turned out to belong to a cloned cluster.
    pub(in crate::raft) fn forget(&self, node: u64, incarnation: u64) {
        self.met.lock().retain(|id, newest| (*id, *newest) != (node, incarnation));
    }

    /// The newest of a node; 0: none was met.
    pub(in crate::raft) fn of(&self, node: u64) -> u64 {
        self.met.lock().get(&node).copied().unwrap_or(0)
    }
}

/// The one that follows on these.
pub(in crate::raft) fn next(before: u64, lot: u64) -> u64 {
    (((before >> LOT_BITS) + 1) << LOT_BITS) | (lot & ((1 << LOT_BITS) - 1))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_newest_copy_of_a_disk_is_the_one() {
        let (first, met) = (next(0, 7), Incarnations::default());
        assert!(met.admits(1, first) && met.admits(1, first));
        // Both copies start from the same notes.
        let (one, other) = (next(first, 3), next(first, u64::MAX));
        assert!(first < one && one < other);
        assert!(met.admits(1, one) && !met.admits(1, first));
        assert!(met.admits(1, other) && !met.admits(1, one));
        assert!(met.admits(2, first), "another node's are its own");
        assert!(met.admits(1, 0), "a released version says nothing");
        assert!(met.admits(0, other) && met.admits(0, one), "operators ask through any replica");
        assert_eq!((met.of(1), met.of(3)), (other, 0));
        met.forget(1, one);
        assert!(!met.admits(1, one));
        met.forget(1, other);
        assert!(met.admits(1, one) && met.of(2) == first);
    }
}

//! Learners that an operator has added with `ctl member add`. A voter slot is reserved for each.

use std::collections::BTreeSet;

use parking_lot::Mutex;

use crate::raft::types::Membership;

/// The node ids of the learners that an operator added through this replica.
#[derive(Default)]
pub(super) struct Invited {
    nodes: Mutex<BTreeSet<u64>>,
}

impl Invited {
    pub(super) fn add(&self, id: u64) {
        self.nodes.lock().insert(id);
    }

    /// The invited nodes that are still learners.
    pub(super) fn among(&self, membership: &Membership) -> BTreeSet<u64> {
        let nodes = self.nodes.lock();
        membership.non_write_voter_ids().filter(|id| nodes.contains(id)).collect()
    }
}

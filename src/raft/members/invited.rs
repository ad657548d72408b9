//! Whom an operator has taken in and who does not vote yet: a place is kept for each.

use std::collections::BTreeSet;

use parking_lot::Mutex;

use crate::raft::types::Membership;

/// Their node ids, as far as this replica took them in.
#[derive(Default)]
pub(super) struct Invited {
    nodes: Mutex<BTreeSet<u64>>,
}

impl Invited {
    pub(super) fn add(&self, id: u64) {
        self.nodes.lock().insert(id);
    }

    /// Those that are still learners.
    pub(super) fn among(&self, membership: &Membership) -> BTreeSet<u64> {
        let nodes = self.nodes.lock();
        membership.learner_ids().filter(|id| nodes.contains(id)).collect()
    }
}

//! The votes to which replicas have bound themselves in their responses.

use std::collections::BTreeMap;

use parking_lot::Mutex;

use crate::pb::v1;
use crate::raft::convert;

/// A vote as (term, node id), which is also its sort order.
pub(super) type Promise = (u64, u64);

#[derive(Default)]
pub(super) struct Promises {
    highest: Mutex<BTreeMap<u64, Promise>>,
    violation: Mutex<Option<String>>,
}

impl Promises {
    /// The highest vote that a node has granted, or under which it has acknowledged an entry.
    pub(super) fn highest(&self, node: u64) -> Option<Promise> {
        self.highest.lock().get(&node).copied()
    }

    /// Records that this vote, or a higher one, must be durable on a node.
    pub(super) fn record(&self, node: u64, vote: v1::Vote) {
        let mut highest = self.highest.lock();
        let known = highest.entry(node).or_default();
        *known = (vote.term, vote.node_id).max(*known);
    }

    /// Checks the response to an append. `before` is the node's highest vote when that was sent.
    ///
    /// An acknowledgement without a log position needs no durable vote: it commits nothing, and only
    /// confirms that the node has granted no higher vote.
    pub(super) fn check_append(
        &self,
        node: u64,
        (vote, before): (v1::Vote, Option<Promise>),
        response: &v1::AppendResponse,
    ) {
        let Ok(Ok(matched)) = convert::append_result_from_pb(response) else { return };
        if Some((vote.term, vote.node_id)) < before {
            *self.violation.lock() =
                Some(format!("node {node} acknowledged {vote:?} after the vote {before:?}"));
        }
        if matched.is_some() {
            self.record(node, vote);
        }
    }

    pub(super) fn take_violation(&self) -> Option<String> {
        self.violation.lock().take()
    }
}

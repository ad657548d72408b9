//! A requested membership change, and its origin.

use crate::pb::v1::change_members_request::Change;

/// A requested membership change. An operator's join may raise the target voter count; a replica's not.
#[derive(Debug, Clone, PartialEq)]
pub(in crate::raft) struct Wish {
    pub(super) change: Change,
    pub(super) by_operator: bool,
    /// With a new target voter count: the names of the members to keep, if the operator gave them.
    pub(super) keep: Vec<String>,
}

impl Wish {
    /// A request from this node id; 0 means an operator's tool.
    pub(in crate::raft) fn from_node(node: u64, change: Change) -> Wish {
        Wish { change, by_operator: node == 0, keep: Vec::new() }
    }

    pub(in crate::raft) fn keeping(self, keep: Vec<String>) -> Wish {
        Wish { keep, ..self }
    }

    /// A request from an operator.
    pub(in crate::raft) fn of_operator(change: Change) -> Wish {
        Wish::from_node(0, change)
    }
}

impl From<Change> for Wish {
    fn from(change: Change) -> Wish {
        Wish { change, by_operator: false, keep: Vec::new() }
    }
}

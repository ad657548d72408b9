//! A change of the members, and who asked for it.

use crate::pb::v1::change_members_request::Change;

/// What an operator asks for has room made for it; a replica that joins takes what there is.
#[derive(Debug, Clone, PartialEq)]
pub(in crate::raft) struct Wish {
    pub(super) change: Change,
    pub(super) by_operator: bool,
    /// With a wanted number of voters: their names, if the operator gave them.
    pub(super) keep: Vec<String>,
}

impl Wish {
    /// As a call says that comes from this node; 0: from none, so from an operator's tool.
    pub(in crate::raft) fn from_node(node: u64, change: Change) -> Wish {
        Wish { change, by_operator: node == 0, keep: Vec::new() }
    }

    pub(in crate::raft) fn keeping(self, keep: Vec<String>) -> Wish {
        Wish { keep, ..self }
    }

    /// As an operator asks for it.
    pub(in crate::raft) fn of_operator(change: Change) -> Wish {
        Wish::from_node(0, change)
    }
}

impl From<Change> for Wish {
    fn from(change: Change) -> Wish {
        Wish { change, by_operator: false, keep: Vec::new() }
    }
}

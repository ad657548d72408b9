//! A requested membership change, and its origin.

use crate::pb::v1::change_members_request::Change;

/// A requested membership change. An operator's join may raise the target voter count.
#[derive(Debug, Clone, PartialEq)]
pub(in crate::raft) struct MembershipRequest {
    pub(super) change: Change,
    /// False for a replica's own join and for the autopilot.
    pub(super) by_operator: bool,
    /// With a new target voter count: the names of the members to keep, if the operator gave them.
    pub(super) keep: Vec<String>,
}

impl MembershipRequest {
    /// A request from this node id; 0 means an operator's tool.
    pub(in crate::raft) fn from_node(node: u64, change: Change) -> MembershipRequest {
        MembershipRequest { change, by_operator: node == 0, keep: Vec::new() }
    }

    pub(in crate::raft) fn with_kept_names(self, keep: Vec<String>) -> MembershipRequest {
        MembershipRequest { keep, ..self }
    }

    /// A request from an operator.
    pub(in crate::raft) fn from_operator(change: Change) -> MembershipRequest {
        MembershipRequest::from_node(0, change)
    }
}

impl From<Change> for MembershipRequest {
    fn from(change: Change) -> MembershipRequest {
        MembershipRequest { change, by_operator: false, keep: Vec::new() }
    }
}

//! The changes that `ctl` can request of a cluster.

/// The kind of a cluster change.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::ctl) enum ChangeKind {
    Add,
    Remove,
    Promote,
    TransferLeader,
    FinishUpgrade,
    Unfence,
}

/// A change to the cluster, with its admin API request and its success message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::ctl) struct ClusterChange {
    pub(in crate::ctl) kind: ChangeKind,
    pub(in crate::ctl) path: &'static str,
    /// The query parameter that carries the operand.
    pub(super) parameter: &'static str,
    /// The success message; `{}` stands for the operand.
    pub(in crate::ctl) message: &'static str,
    /// The success message if there is no operand.
    pub(super) message_without_operand: &'static str,
}

pub(in crate::ctl) const ADD: ClusterChange = ClusterChange {
    kind: ChangeKind::Add,
    path: "/api/v1/admin/member/add",
    parameter: "address",
    message: "added {}: it becomes a voter once it has caught up",
    message_without_operand: "",
};

pub(in crate::ctl) const PROMOTE: ClusterChange = ClusterChange {
    kind: ChangeKind::Promote,
    path: "/api/v1/admin/member/promote",
    parameter: "member",
    message: "{} is a voter",
    message_without_operand: "",
};

pub(in crate::ctl) const TRANSFER_LEADER: ClusterChange = ClusterChange {
    kind: ChangeKind::TransferLeader,
    path: "/api/v1/admin/leader/transfer",
    parameter: "member",
    message: "{} leads",
    message_without_operand: "another voter leads",
};

pub(super) const REMOVE: ClusterChange = ClusterChange {
    kind: ChangeKind::Remove,
    path: "/api/v1/admin/member/remove",
    parameter: "member",
    message: "removed {}",
    message_without_operand: "",
};

pub(super) const FINISH_UPGRADE: ClusterChange = ClusterChange {
    kind: ChangeKind::FinishUpgrade,
    path: "/api/v1/admin/upgrade/finish",
    parameter: "",
    message: "",
    message_without_operand: "the upgrade has finished",
};

pub(super) const UNFENCE: ClusterChange = ClusterChange {
    kind: ChangeKind::Unfence,
    path: "/api/v1/admin/unfence",
    parameter: "",
    message: "",
    message_without_operand: "",
};

//! The faults that a drill can inject.

use std::fmt;

use clap::ValueEnum;
use serde::Serialize;

/// A kind of fault, as selected by `--fault`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, ValueEnum)]
pub(super) enum Fault {
    /// A leadership transfer.
    #[default]
    Transfer,
    /// The operator injects the fault by hand.
    Manual,
    /// `--fault-command` injects the fault.
    Command,
    /// SIGKILL, or a live replica exits on request.
    Kill,
    /// SIGSTOP, and SIGCONT to heal, or a live replica falls silent on request.
    Stop,
    /// SIGTERM.
    Term,
    /// The replica is cut off from its peers, but clients still reach it.
    Partition,
    /// The replica is killed and loses all writes that were not fsynced.
    PowerCut,
}

impl Fault {
    /// The faults that the drill injects itself into local replicas (`--fault all`).
    pub(super) const LOCAL: [Fault; 6] =
        [Fault::Kill, Fault::Stop, Fault::Term, Fault::Partition, Fault::PowerCut, Fault::Transfer];

    /// Whether the drill itself takes the replica of `--target` down.
    pub(super) fn has_target(self) -> bool {
        Fault::LOCAL.contains(&self) && self != Fault::Transfer
    }

    /// Whether the operator or a command injects it, so the drill must detect which replica is down.
    pub(super) fn is_external(self) -> bool {
        matches!(self, Fault::Manual | Fault::Command)
    }

    /// Whether the fault lasts until it is healed.
    pub(super) fn needs_healing(self) -> bool {
        self != Fault::Transfer
    }
}

/// Formats the value of `--fault`.
impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.to_possible_value().ok_or(fmt::Error)?.get_name())
    }
}

/// The replica that a fault hits.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum, Serialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Target {
    Leader,
    Follower,
}

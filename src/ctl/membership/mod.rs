//! The subcommands that change the members or the leader, and the checks around a rollout.

pub(super) mod change;
pub(super) mod keep;
pub(crate) mod members;
pub(super) mod migration;
pub(super) mod removal;
pub(super) mod rollout;
pub(super) mod unfence;
pub(super) mod upgrade;

//! The subcommands that change the members or the leader, and the checks around a rollout.

pub(crate) mod change;
pub(super) mod keep;
pub(super) mod members;
pub(super) mod migration;
pub(super) mod removal;
pub(super) mod rollout;
pub(super) mod unfence;
pub(super) mod upgrade;

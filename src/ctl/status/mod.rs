//! The subcommands that report on a cluster.

pub(super) mod cluster;
pub(crate) mod digest;
pub(super) mod probes;
pub(super) mod survey;

//! The subcommands that save and restore snapshots, and `recover`.

pub(super) mod overwrite;
pub(super) mod recover;
pub(super) mod report;
pub(super) mod save;
pub(super) mod snapshot;
pub(super) mod target;
pub(super) mod timestamped;

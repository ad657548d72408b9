//! Operations on the data of a stopped replica: inspect or restore a snapshot, import the
//! Pushgateway's persistence file, and recover a cluster from a surviving disk.
//!
//! The result always has a new cluster id and node id, so old members that return are rejected. New
//! content is built next to the old, swapped in last, and owned by the owner of the data directory.
//! Old content is moved to a set-aside directory, never deleted.

mod error;
mod facts;
mod file_kind;
mod heritage;
mod owner;
mod rebuild;
mod recover;
mod sight;
mod snapshot;
mod stored;
#[cfg(test)]
mod tests;

pub(crate) use error::Error;
pub(crate) use facts::{Facts, Made};
pub(crate) use file_kind::is_pushgateway_file;
pub(crate) use recover::Remains;
pub(crate) use sight::Sight;
pub(crate) use snapshot::{
    Inspected, RestoreOptions, inherit, inspect, is_used, restore, would_set_aside,
};
pub(crate) use stored::Stored;

pub(crate) use crate::storage::{SNAPSHOT_END_BYTES, drop_scratch, ends_snapshot, is_stored};

//! What operators do to a disk that no replica works on: look into a snapshot file, make a replica
//! out of one, and make a cluster out of what is left of a replica's.
//!
//! Promises: whatever is made here belongs to a new cluster under a new node id, so that nothing that
//! remembers the old one takes it for the same; a replica that comes back is refused by its cluster id.
//! It is made beside what is there and takes its place at the end, and belongs to whoever owns the
//! folder. Never: is the old content deleted; it is set aside.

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

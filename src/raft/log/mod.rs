//! openraft's log storage, with a cache of the newest entries and disk space accounting.
//!
//! Promises: an entry is read back as it was appended, and a push is admitted only if the disk has space
//! for it. Never: a read skips an entry that the log has.

pub(crate) mod backpressure;
pub(crate) mod disk_monitor;
pub(crate) mod disk_space;
pub(crate) mod guard;
pub(crate) mod sample;
pub(crate) mod store;
pub(crate) mod tail;
mod traced;
pub(crate) mod votes;

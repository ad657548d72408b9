//! openraft's log storage, with a cache of the newest entries and disk space accounting.
//!
//! Promises: an entry is read back as it was appended, and a push is admitted only if the disk has space
//! for it. Never: a read skips an entry that the log has.

pub(super) mod backpressure;
pub(super) mod disk_monitor;
pub(super) mod disk_space;
pub(super) mod sample;
pub(super) mod store;
pub(super) mod tail;
mod traced;
pub(super) mod votes;

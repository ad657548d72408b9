//! The Raft log as openraft sees it, and what it takes: memory for the newest entries, bytes, disk space.
//!
//! Promises: an entry is read back as it was appended, and a push is let in only where the disk has room
//! for it. Never: does the log leave out an entry that it has.

pub(super) mod disk_space;
pub(super) mod meter;
pub(super) mod pace;
pub(super) mod sample;
pub(super) mod store;
pub(super) mod tail;
mod traced;

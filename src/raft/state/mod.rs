//! The state machine: in memory, in the state database and in snapshots.
//!
//! Promises: entries are applied in order, once each, and every view has a known log position. Never: a
//! read or disk I/O blocks applying, or an invalid entry is skipped.

mod deletions;
mod digests;
pub(super) mod history;
pub(super) mod last_applied;
pub(super) mod machine;
pub(super) mod pieces;
mod rehash;
mod room;
pub(super) mod snapshots;
pub(super) mod store;
pub(super) mod writer;

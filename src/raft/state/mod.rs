//! The state machine: in memory, in the state database and in snapshots.
//!
//! Promises: entries are applied in order, once each, and every view has a known log position. Applying
//! waits for a read only if memory is about to run out. Never: an invalid entry is skipped.

mod deletions;
mod digests;
pub(crate) mod export;
pub(crate) mod history;
pub(crate) mod last_applied;
pub(crate) mod machine;
mod pacing;
pub(crate) mod pieces;
mod rehash;
mod room;
pub(crate) mod snapshots;
pub(crate) mod store;
pub(crate) mod writer;

//! What the log adds up to, in memory, in the state database and in snapshots.
//!
//! Promises: entries are applied in their order, each once, and every picture says which entry it ends
//! with. Never: does a read or a disk hold up applying, or is an entry skipped that makes no sense.

mod deletions;
mod digests;
pub(super) mod history;
pub(super) mod last_applied;
pub(super) mod machine;
mod rehash;
pub(super) mod snapshots;
pub(super) mod store;
pub(super) mod writer;

//! This replica from within: its state from start to stop, and all that runs once it has a cluster.
//!
//! Promises: what peers hear of this replica's log is on its disk; a stop leaves a disk that needs no
//! repair. Never: does it answer for a cluster that it does not belong to.

mod describe;
pub(super) mod engine;
pub(super) mod housekeeping;
pub(super) mod messages;
pub(super) mod reason;
pub(super) mod running;
pub(super) mod state;

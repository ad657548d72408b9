//! The local node: its state from start to stop, and the components that run once it has a cluster.
//!
//! What the node reports to peers about its log is on its disk. A clean stop leaves a disk that needs
//! no repair. The node never serves a cluster that it does not belong to.

mod describe;
pub(super) mod engine;
pub(super) mod housekeeping;
pub(super) mod messages;
pub(super) mod reason;
pub(super) mod running;
pub(super) mod state;

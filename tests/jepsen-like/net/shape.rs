//! Traffic shaping for the packets that a replica sends to its peers.

use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Shape {
    pub(crate) delay_ms: u64,
    /// Random deviation from the delay, which also reorders packets.
    pub(crate) jitter_ms: u64,
    pub(crate) loss_percent: u64,
    /// The share of packets that are delayed behind later ones.
    pub(crate) reorder_percent: u64,
    pub(crate) duplicate_percent: u64,
    pub(crate) kilobits: Option<u64>,
    /// Whether packets over that rate wait for seconds instead of being dropped.
    pub(crate) deep_queue: bool,
    /// Flips a bit in each packet that starts a snapshot file.
    pub(crate) corrupt_snapshots: bool,
}

impl Shape {
    /// Whether packets go through user space.
    pub(crate) fn needs_queue(&self) -> bool {
        self.delay_ms > 0
            || self.jitter_ms > 0
            || self.loss_percent > 0
            || self.reorder_percent > 0
            || self.corrupt_snapshots
    }
}

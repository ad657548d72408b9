//! Leadership: heartbeats, elections, calls to the leader, and the log format that it writes.
//!
//! Promises: a leader is elected whatever the latency between replicas. Never: a replica starts an
//! election while it hears a leader, or a format is written that a member cannot read.

pub(super) mod campaign;
pub(super) mod contact;
pub(super) mod exit;
pub(super) mod format;
pub(super) mod heartbeat;
pub(super) mod latency;
pub(super) mod stall;
pub(super) mod upgrade;
pub(super) mod view;
pub(super) mod window;

//! What replaces openraft's timers: heartbeats, elections, votes, and the detection of a leader's exit.
//!
//! Promises: a leader is elected whatever the latency between replicas. Never: a replica starts an
//! election while it hears a leader.

pub(super) mod campaign;
pub(super) mod exit;
pub(super) mod heartbeat;
pub(super) mod voter;

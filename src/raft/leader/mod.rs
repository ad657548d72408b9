//! Who leads: how the others hear of it, what they do in the silence, the way to the leader, and which
//! format of the log it writes.
//!
//! Promises: without a leader one is elected, however far apart the replicas are. Never: does a replica
//! stand for election that has just heard from a leader, or is a format written that a member does not
//! know.

pub(super) mod candidacy;
pub(super) mod contact;
pub(super) mod format;
pub(super) mod heartbeat;
pub(super) mod latency;
pub(super) mod stall;
pub(super) mod view;
pub(super) mod window;

//! Membership: joins, removals, promotion to voter, and leadership transfer.
//!
//! Promises: only the leader makes changes, one at a time, and the resulting voters have a live quorum.
//! Never: a learner is promoted before it has caught up.

pub(super) mod autopilot;
pub(super) mod changes;
pub(super) mod error;
mod faults;
mod joins;
pub(super) mod lag;
pub(super) mod step_down;
pub(super) mod target;
pub(super) mod transfer;
mod votes;

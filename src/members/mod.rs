//! Membership: joins, removals, promotion to voter, and leadership transfer.
//!
//! Promises: only the leader makes changes, one at a time, and the resulting voters have a live quorum.
//! Never: a learner is promoted before it has caught up.

pub(crate) mod autopilot;
pub(crate) mod changes;
pub(crate) mod error;
mod faults;
mod joins;
pub(crate) mod lag;
pub(crate) mod step_down;
pub(crate) mod target;
pub(crate) mod transfer;
mod votes;

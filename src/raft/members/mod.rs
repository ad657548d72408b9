//! Membership: joins, removals, promotion to voter, and leadership transfer.
//!
//! Promises: only the leader makes changes, one at a time, and the resulting voters have a live quorum.
//! Never: a learner is promoted before it has caught up.

mod absent;
pub(super) mod autopilot;
pub(super) mod changes;
mod invited;
mod joins;
pub(super) mod lag;
pub(super) mod places;
pub(super) mod refused;
pub(super) mod step_down;
pub(super) mod transfer;
mod votes;
pub(super) mod wanted;
pub(super) mod wish;

//! Membership: joins, removals, promotion to voter, and leadership transfer.
//!
//! Promises: only the leader makes changes, one at a time, and the resulting voters have a live quorum.
//! Never: a learner is promoted before it has caught up.

pub(crate) mod autopilot;
mod changes;
pub(crate) mod error;
mod faults;
mod joins;
pub(crate) mod lag;
pub(crate) mod step_down;
mod target;
pub(crate) mod transfer;
mod votes;

pub(crate) use autopilot::CleanUp;
pub(crate) use changes::{FaultHook, Members, MembershipRequest};
pub(crate) use error::MembershipError;
pub(crate) use target::{effective_target, may_be_promoted, members_with_target};
pub(crate) use transfer::LeaderTransfer;

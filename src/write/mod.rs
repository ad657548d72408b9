//! The way of a change into the log: batching, forwarding to the leader, admission, time and log format.
//! The leader also proposes expiries and upgrades here.
//!
//! Promises: a change is acknowledged once it is applied, and takes effect once however often it is
//! retried. Never: an unknown outcome is reported as a failure, or a format is written that a member
//! cannot read.

pub(crate) mod admission;
pub(crate) mod attempt;
mod batch;
pub(crate) mod capacity;
pub(crate) mod committer;
pub(crate) mod expiry;
pub(crate) mod format;
mod growth;
pub(crate) mod outcomes;
mod pending;
pub(crate) mod proposer;
mod spans;
pub(crate) mod time;
pub(crate) mod upgrade;
pub(crate) mod upkeep;
mod verdict;
pub(crate) mod window;

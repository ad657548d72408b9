//! What clients ask for, on its way to a quorum: changes to the log, reads to a read index.
//!
//! Promises: a change is answered once it is applied, and takes effect once however often it is tried;
//! a read index is not below anything acknowledged before it was asked for. Never: does one that waits
//! delay another for company, or is "unknown" told as "failed".

pub(super) mod attempt;
pub(super) mod committer;
pub(super) mod expiry;
mod older_format;
pub(super) mod proposer;
pub(super) mod reader;
mod trail;
pub(super) mod upkeep;
pub(super) mod waiting;

//! The other replicas: who is there, how they are reached, what they are sent and what they answer.
//!
//! Promises: every call says for whom it is and has an end; an answer counts for the request that it
//! belongs to. Never: is a peer taken for another one that had its address.

mod appends;
pub(super) mod connections;
mod elections;
mod failures;
pub(super) mod followers;
mod health;
pub(super) mod incarnations;
pub(super) mod info;
mod member;
pub(super) mod network;
pub(super) mod prober;
mod resolve;
pub(super) mod round;
pub(super) mod snapshot_transfer;
pub(super) mod table;
pub(super) mod time;

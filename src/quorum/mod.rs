//! What a set of voters can do, given the evidence about each member. Pure.
//!
//! The server collects a [`Quorum`] from its probes, and the tools build the same value from the API.
//! No other code decides whether a voter counts, or how many are a majority.

mod api;
mod fault;
mod history;
mod link;
mod model;
mod operations;
pub(crate) mod slots;
#[cfg(test)]
mod tests;

pub(crate) use fault::{Ability, Fault};
pub(crate) use history::{History, STEADY_AFTER};
pub(crate) use link::{LinkHealth, Progress};
pub(crate) use model::{Evidence, Quorum, majority};
pub(crate) use operations::Objection;

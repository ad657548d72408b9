//! The health of this replica and its cluster.
//!
//! `collector` samples what has happened to requests, and what is known of the members. One pure function,
//! [`verdict::Verdict::new`], turns a sample into all conditions and readiness. Probes, the status, the
//! self-metrics, the log and the errors that clients get only format that verdict.
//!
//! The outcomes of requests say whether a replica works, and `quorum` says why not. Without recent requests,
//! `quorum` also predicts whether the next one would succeed.

mod collector;
mod conditions;
mod finding;
mod logger;
mod members;
mod outage;
mod placement;
mod ready;
mod sample;
#[cfg(test)]
mod tests;
mod verdict;

pub(crate) use collector::Collector;
pub(crate) use conditions::OPEN_PORT_REMEDY;
pub(crate) use finding::Finding;
pub(crate) use logger::HealthLogger;
pub(crate) use members::{MemberStatus, Role};
pub(crate) use placement::shared_nodes;
pub(crate) use ready::{Check, Health};
pub(crate) use verdict::Verdict;

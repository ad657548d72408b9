//! The health of this replica and its cluster.
//!
//! `sample` collects what has happened to requests, and what is known of the members. One pure function,
//! [`verdict::Verdict::new`], turns a sample into all conditions and readiness. Probes, the status, the
//! self-metrics, the log and the errors that clients get only format that verdict.
//!
//! The outcomes of requests say whether a replica works, and `quorum` says why not. Without recent requests,
//! `quorum` also predicts whether the next one would succeed.

pub(crate) mod conditions;
pub(crate) mod finding;
pub(crate) mod logger;
pub(crate) mod members;
mod outage;
pub(crate) mod placement;
pub(crate) mod ready;
pub(crate) mod sample;
#[cfg(test)]
mod tests;
pub(crate) mod verdict;

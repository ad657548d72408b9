//! The integration tests: one binary, real processes, real sockets.
//!
//! `compat` compares quorumgate with the Pushgateway, and `migration` starts it on a Pushgateway's
//! data. `clients` uses real client libraries. `cluster` runs several replicas, `durability` injects
//! crashes and disk faults, and `diagnostics` checks the messages for operators. `harness` has the
//! helpers of this binary, `support` those shared with other suites.

#![expect(
    clippy::unwrap_used,
    clippy::panic,
    clippy::indexing_slicing,
    clippy::string_slice,
    clippy::format_push_string,
    clippy::format_collect,
    reason = "a test fails by panicking and may build strings simply"
)]

mod access;
mod answers;
mod audit;
#[path = "../support/certs.rs"]
mod certs;
mod clients;
mod cluster;
mod compat;
mod completion;
mod credentials;
mod ctl;
mod drill;
mod durability;
mod edge;
mod error_codes;
mod expiry;
mod flags;
mod harness;
mod import;
mod life;
mod lifecycle;
mod limits;
mod listeners;
mod own_metrics;
mod push_cost;
mod readers;
mod released;
mod revision;
mod safety;
#[path = "../support/mod.rs"]
mod support;
mod surroundings;
mod takeover;
mod tidy;
mod told;
mod traces;
#[cfg(feature = "trials")]
mod trials;
mod upgrade;
mod usage;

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
mod adding;
mod audit;
#[path = "../support/certs.rs"]
mod certs;
mod clients;
mod cluster;
mod command_lines;
mod compat;
mod completion;
mod connections;
mod credentials;
mod ctl;
mod diagnostics;
mod drill;
mod durability;
mod environment;
mod error_codes;
mod escaping;
mod expiry;
mod file_modes;
mod flags;
mod harness;
mod http_server;
mod import;
mod isolation;
mod job;
mod job_limits;
mod lifecycle;
mod limits;
mod listeners;
mod man;
mod memory;
mod migration;
mod otlp;
mod progress;
mod push_cost;
mod released;
mod response_memory;
mod revision;
mod safety;
mod scrapers;
mod self_metrics;
mod slow_readers;
mod split_brain;
#[path = "../support/mod.rs"]
mod support;
mod tidy;
mod traces;
#[cfg(feature = "trials")]
mod trials;
mod upgrade;
mod usage;
mod variables;

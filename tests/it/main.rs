//! The integration tests: one binary, real processes, real sockets.
//!
//! `compat` holds quorumgate against the original Pushgateway, `clients` lets real clients use it,
//! `flags`, `lifecycle`, `limits`, `answers` and `own_metrics` test the process itself, `takeover`
//! its start in the place of a Pushgateway, `surroundings` what is around it, `cluster` several of them
//! together.
//! `harness` is what they share, and `support` what other suites need as well.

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

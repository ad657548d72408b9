//! The HTTP server for clients, scrapers and browsers: HTTP/1.0 and HTTP/1.1, with or without TLS.
//!
//! Responses match the Pushgateway 1.11.2 byte for byte, except as `docs/compatibility.md` lists.
//!
//! Guarantees: a push, delete or wipe is acknowledged only after it is committed. A scrape reflects
//! every change acknowledged before it began. Every wait, buffer and count has a limit, and errors
//! name the limit that was exceeded. Large bodies are parsed and rendered on blocking threads.
//!
//! This module must never make decisions about the state, use openraft or the disk, or keep
//! anything between requests except counters and cached checks of credentials.

mod app;
mod capacity;
mod connection;
#[cfg(any(test, fuzzing))]
pub(crate) mod fuzzing;
pub(crate) mod handlers;
mod internal;
mod jobs;
mod layers;
pub(crate) mod options;
pub(crate) mod page;
pub(crate) mod request;
pub(crate) mod response;
mod routes;
mod routing;
mod scrape_history;
mod serve;
mod spans;
mod state;
mod subsets;

pub(crate) use app::App;
pub(crate) use connection::listener::Listener;
pub(crate) use internal::serve_internal;
pub(crate) use jobs::limits::JobLimitRules;
pub(crate) use options::Options;
pub(crate) use request::adding::AddRules;
pub(crate) use request::otlp::OtlpRules;
pub(crate) use request::schedule::TtlRules;
pub(crate) use serve::serve;

//! The HTTP edge: what clients, scrapers and browsers see.
//!
//! What it is: routes, reading and decoding of requests, the calls to the replica, and the answers,
//! byte for byte those of the upstream Pushgateway 1.11.2 wherever `docs/compatibility.md` does not
//! say otherwise. It speaks HTTP/1.0 and HTTP/1.1 plainly or over TLS.
//!
//! What it promises: a push, delete or wipe is answered only after it is committed; a scrape is not
//! older than any change acknowledged before it began; every wait, buffer and count is bounded, and
//! who exceeds a bound is told which one; parsing and rendering of large bodies leaves the runtime's
//! threads alone.
//!
//! What it must never do: decide anything about the state, name openraft or the disk, or keep
//! anything between requests but counters and which passwords were right.

mod access;
mod answer;
mod app;
mod budget;
mod connection;
mod demand;
mod edge;
mod exchange;
#[cfg(any(test, fuzzing))]
pub(crate) mod fuzzing;
mod handlers;
mod internal;
mod job_pattern;
mod layers;
mod listener;
mod options;
mod parsers;
mod places;
mod quotes;
mod request;
mod routes;
mod routing;
mod serve;
mod spans;

pub(crate) use access::Guard;
pub(crate) use app::App;
pub(crate) use internal::serve_internal;
pub(crate) use listener::Listener;
pub(crate) use options::Options;
pub(crate) use request::schedule::TtlRules;
pub(crate) use serve::serve;

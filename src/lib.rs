//! quorumgate: a Prometheus Pushgateway with a quorum.
//!
//! Read in this order: [`limits`] for what bounds what, [`exposition`] and [`group`] for the pure
//! centre, then `storage`, `raft` and `http` around it, and [`server`] for how they come together.
//! `ARCHITECTURE.md` has the picture.

#![cfg_attr(not(any(test, fuzzing)), forbid(unsafe_code))]

pub mod clock;
mod duration;
pub mod limits;
mod pattern;
pub mod pb;
#[doc(hidden)]
pub mod trials;

pub mod exposition;
pub mod group;
mod period;
pub mod persistence;

mod storage;

pub mod signals;
pub mod telemetry;
pub mod terminal;

mod reload;
mod tls;

mod raft;

mod grpc;
mod http;

#[doc(hidden)]
pub mod bench;

#[cfg(any(test, fuzzing))]
pub mod fuzzing;
#[cfg(any(test, fuzzing))]
mod peak;

pub mod cli;
pub mod completion;
pub mod config;
pub mod ctl;
pub mod drill;
pub mod server;
pub mod service_manager;

/// Whether a panic at this moment is expected and answered: while a possibly damaged state database
/// is being opened.
pub fn storage_tolerates_panics() -> bool {
    storage::tolerating_panics()
}

/// Whether the data directory, or a part of it, was removed: the process is about to exit with that error.
pub fn storage_is_gone() -> bool {
    storage::removal_detected()
}

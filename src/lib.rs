//! quorumgate: a Prometheus Pushgateway with a quorum.
//!
//! Suggested reading order: [`limits`] for the resource limits, [`exposition`] and [`group`] for the
//! I/O-free core, then `storage`, `raft` and `http` around it, and [`server`], which wires them
//! together. `ARCHITECTURE.md` has an overview.

#[doc(hidden)]
pub mod instrument;
pub mod limits;
pub mod os;
pub mod pb;
pub mod time;

pub mod exposition;
pub mod group;
mod otlp;
pub mod persistence;

mod memory;
mod quorum;
mod storage;

pub mod telemetry;

mod reload;
mod tls;

mod raft;
#[doc(hidden)]
pub mod settings;

mod api;
mod client;
mod grpc;
mod http;

pub mod completion;
pub mod ctl;
pub mod drill;
#[doc(hidden)]
pub mod harness;
pub mod job;
mod jwt;
pub mod server;

mod compat;

pub use compat::{cli, config};
#[doc(hidden)]
#[deprecated(note = "use `harness::bench`")]
pub use harness::bench;
#[cfg(fuzzing)]
#[doc(hidden)]
#[deprecated(note = "use `harness::fuzzing`")]
pub use harness::fuzzing;
#[doc(hidden)]
#[deprecated(note = "use `instrument::fault_injection`")]
pub use instrument::fault_injection as trials;
#[doc(hidden)]
#[deprecated(note = "use the module of this name in `os`")]
pub use os::{service_manager, signals, terminal};
#[doc(hidden)]
#[deprecated(note = "use `time::clock`")]
pub use time::clock;

/// Whether a panic would currently be caught and handled. True while a possibly corrupt state
/// database is being opened.
pub fn storage_tolerates_panics() -> bool {
    storage::is_panic_tolerated()
}

/// Whether the data directory, or a part of it, was removed: the process is about to exit with that error.
pub fn storage_is_gone() -> bool {
    storage::removal_detected()
}

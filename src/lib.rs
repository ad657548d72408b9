//! quorumgate: a Prometheus Pushgateway with a quorum. This crate is a program, and offers no library.
//!
//! Suggested reading order: `limits` for the resource limits, `exposition` and `group` for the I/O-free
//! core, then `storage`, `raft`, `replica` and `http`, and `server`, which wires them together.
//! `ARCHITECTURE.md` has an overview.

mod api;
mod auth;
mod client;
mod completion;
mod ctl;
mod drill;
mod exposition;
mod fencing;
mod group;
mod grpc;
#[doc(hidden)]
pub mod harness;
mod health;
mod http;
mod instrument;
mod job;
mod kubernetes;
mod limits;
mod members;
mod memory;
mod os;
mod otlp;
mod pb;
mod peers;
mod persistence;
mod program;
mod quorum;
mod raft;
mod recovery;
mod reload;
mod replica;
mod runtime;
mod server;
mod settings;
mod storage;
mod telemetry;
mod time;
mod tls;
mod ui;
mod write;

#[doc(hidden)]
pub use program::main;
// Lower modules take their time, randomness and disk faults from it.
#[cfg(test)]
use replica::tests::sim as simulator;

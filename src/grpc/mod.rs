//! The transport between replicas: gRPC client and server for the calls of [`crate::peers::transport::Peer`].
//!
//! Every call has a deadline and names its sender and recipient. A connection is opened on first use,
//! kept alive, and reopened with a new DNS lookup when it is lost. This module decides only which
//! callers may connect; the Raft service checks the cluster and the recipient.

mod accept;
mod audit;
mod client;
mod dial;
mod forwarding;
pub(crate) mod plaintext;
mod propose;
mod route;
mod security;
mod server;
mod spans;
mod wrong_port;

pub(crate) use client::{Connection, TcpTransport};
pub(crate) use security::PeerSecurity;
pub(crate) use server::{serve, serve_unix};

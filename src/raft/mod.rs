//! Consensus: openraft, and its bindings to the log, the state machine and the network.
//!
//! [`Engine`] starts and stops one run of Raft. Other modules read its [`Status`] and call the operations of
//! [`Raft`]. They share only openraft's plain values, such as log ids and memberships, through `types`.
//!
//! Promises: an entry is committed only when a quorum has it on disk; a read index covers every entry
//! committed before it was requested. Never: disk I/O blocks the async runtime.

mod election;
mod engine;
pub(crate) mod error;
mod follower;
pub(crate) mod housekeeping;
mod link_monitor;
pub(crate) mod log;
mod network;
pub(crate) mod node;
mod observer;
pub(crate) mod reader;
pub(crate) mod state;
mod status;
pub(crate) mod types;

pub(crate) use engine::Engine;
pub(crate) use network::followers::QUORUM_AGE_UNKNOWN;
pub(crate) use node::Raft;
pub(crate) use observer::Observer;
pub(crate) use status::Status;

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
mod node;
mod observer;
mod reader;
pub(crate) mod state;
mod status;
pub(crate) mod types;

pub(crate) use engine::Engine;
pub(crate) use error::{Error, Unavailable, raft_error};
pub(crate) use log::backpressure::{make_room, wait_for_capacity};
pub(crate) use log::disk_monitor::DiskMonitor;
pub(crate) use log::disk_space::DiskSpace;
pub(crate) use log::store::{LogStore, known_committed, last_log_id, last_purged, read_bytes_max};
pub(crate) use network::followers::QUORUM_AGE_UNKNOWN;
pub(crate) use node::Raft;
pub(crate) use node::leader::{Leader, LeaderPeer};
pub(crate) use node::operations::AppendError;
pub(crate) use observer::Observer;
pub(crate) use reader::ReadIndex;
pub(crate) use state::export::SnapshotExport;
pub(crate) use state::history::stable_hash;
pub(crate) use state::last_applied::LastApplied;
pub(crate) use state::machine::{Machine, decode};
pub(crate) use state::pieces::LAST_APPLIED_KEY;
pub(crate) use state::snapshots::{self, Snapshots};
pub(crate) use state::store::StateStore;
pub(crate) use state::writer::StateWriter;
pub(crate) use status::Status;
pub(crate) use types::{
    Command, Entry, LeaderId, LogId, Member, Membership, MembershipChange, NodeId, Payload, Reply,
    StoredMembership, Vote, convert, entry_id, is_majority, log_id, voters_of,
};

//! The replica: openraft, and what binds it to the state machine, the disk and the edges.
//!
//! Promises: a change is acknowledged only when a quorum has it on disk; a read is never older than
//! any change acknowledged before it began; a change takes effect at most once however often it is
//! proposed; a replica that cannot trust its disk does not take part.
//!
//! Never: does this layer let anything above it see openraft, nor does it block the async runtime
//! on a disk. It is the only place that names openraft.
//!
//! What the rest of the program sees are the files beside this one. Below them, from the top down, each
//! folder uses only what comes after it:
//!
//! | folder | what |
//! |---|---|
//! | `start` | start-up and fencing |
//! | `health` | what is wrong, and what to do about it |
//! | `node` | this replica from within |
//! | `members`, `requests` | who belongs to the cluster; what clients ask for |
//! | `leader` | who leads, and the way there |
//! | `peers` | the other replicas |
//! | `offline`, `recovery` | what operators do to a disk; what it holds |
//! | `state`, `log` | what the log adds up to; the log |
//! | `types`, `runtime` | what all of them are made of and run on |
//!
//! ```text
//!  push ───► replica ─► requests/proposer ─► committer ─► log/store, peers/network ─► state/store
//!  scrape ─► replica ─► requests/reader ─► leader/view, peers/followers ─► state/machine
//! ```

mod error;
mod export;
mod health;
mod leader;
mod local;
mod log;
mod members;
mod node;
pub(crate) mod offline;
mod peers;
mod recovery;
mod replica;
mod requests;
mod runtime;
mod selected;
mod service;
mod start;
mod state;
mod status;
#[cfg(test)]
mod tests;
mod timings;
mod transport;
mod types;

pub(crate) use error::{Error, Unavailable};
pub(crate) use export::Exported;
pub(crate) use health::members::{MemberStatus, Role};
pub(crate) use health::ready::{Check, Health};
pub(crate) use leader::format::{UpgradePhase, UpgradeStatus};
pub(crate) use members::autopilot::CleanUp;
pub(crate) use members::places::Policy as VoterPolicy;
pub(crate) use members::refused::Refused;
pub(crate) use node::engine::Timing;
pub(crate) use node::housekeeping::Policy as SnapshotPolicy;
pub(crate) use node::running::Options as RunOptions;
pub(crate) use node::state::ClusterOptions;
pub(crate) use recovery::folder::Options as StorageOptions;
pub(crate) use replica::{Consistency, MemberChange, Reading, Replica};
pub(crate) use requests::waiting::Applied;
pub(crate) use runtime::seldom::Seldom;
pub(crate) use service::Service;
pub(crate) use start::options::Options;
pub(crate) use status::ClusterStatus;
pub(crate) use transport::{
    Answer, Answers, Call, CallError, Lane, Peer, Requests, Route, Transport,
};

//! Decides whether a replica may run Raft, and in which cluster: discovery of peers, the state of the local
//! node, the rules, and their messages for operators. `replica::start` carries out the decisions.
//!
//! Promises: a cluster with a quorum stops only for a successor that an operator created, or if it is
//! provisional or runs on copied disks. An existing cluster is joined, never formed again. A waiting replica
//! reports why it waits. Never: a disk that may have lost votes or entries votes.

pub(crate) mod address_hints;
mod describe;
mod info;
mod local;
mod logs;
pub(crate) mod messages;
mod prober;
mod processes;
mod reason;
mod resolve;
mod round;
pub(crate) mod rules;
pub(crate) mod state;

pub(crate) use info::{Mismatch, PeerInfo, labels_differ, sample_from_pb};
pub(crate) use local::{LocalState, RecoveryRequest};
pub(crate) use logs::{cold_start_index, cold_starts, hidden_fork};
pub(crate) use prober::{Probe, Prober, RaftPeers};
pub(crate) use processes::ProcessTable;
pub(crate) use reason::{Distrust, Problem, Reason, Reset};
pub(crate) use round::ProbeRound;
pub(crate) use rules::{
    Action, check_recovery, decide, has_newer_candidate, last_acknowledged, newest_member,
    unconfirmed_index,
};
pub(crate) use state::{ClusterOptions, Disk, NodeState, Phase, Watchdog};

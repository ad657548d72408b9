//! Decides whether a replica may run Raft, and in which cluster: discovery of peers, the state of the local
//! node, the rules, and their messages for operators. `replica::start` carries out the decisions.
//!
//! Promises: a cluster with a quorum stops only for a successor that an operator created. An existing
//! cluster is joined, never formed again. A waiting replica reports why it waits. Never: a disk that may
//! have lost votes or entries votes.

pub(crate) mod address_hints;
mod describe;
pub(crate) mod info;
pub(crate) mod local;
mod logs;
pub(crate) mod messages;
pub(crate) mod prober;
pub(crate) mod processes;
pub(crate) mod reason;
mod resolve;
pub(crate) mod round;
pub(crate) mod rules;
pub(crate) mod state;

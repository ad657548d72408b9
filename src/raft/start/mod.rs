//! Start-up, from a data directory to a running replica, and fencing, which stops Raft again.
//!
//! ```text
//!  Loading ──► Discovering ──► Joining ──► Running
//!     ▲           ▲   │                       │
//!     │           │   ▼                       │
//!     └────────── Fenced ◄────────────────────┘
//! ```
//!
//! `supervisor` repeats one step: probe the peers, call `rules::decide`, carry out its action.
//!
//! Guarantees: a cluster with a quorum stops only for a successor that an operator created. An
//! existing cluster is joined, never formed again. A waiting replica reports why it waits. A disk
//! that may have lost votes or entries never votes.

mod address_hints;
mod failure;
mod join;
mod monitor;
pub(super) mod options;
mod prepare;
mod rules;
mod starting;
mod supervisor;

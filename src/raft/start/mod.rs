//! From a data directory to a running replica, and the fences that stop it again.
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
//! Promises: a cluster with a quorum stops only for a successor that an operator made; an existing
//! cluster is joined, and not formed again; a replica that waits says why. Never: does a disk vote that may
//! have forgotten something.

mod failure;
mod join;
mod monitor;
pub(super) mod options;
mod prepare;
mod rules;
mod starting;
mod supervisor;

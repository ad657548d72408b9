//! Start-up, from a data directory to a running replica, and the stops that `fencing` decides.
//!
//! ```text
//!  Loading ──► Discovering ──► Joining ──► Running
//!     ▲           ▲   │                       │
//!     │           │   ▼                       │
//!     └────────── Fenced ◄────────────────────┘
//! ```
//!
//! `supervisor` repeats one step: probe the peers, call `fencing::rules::decide`, carry out its action.

mod failure;
mod join;
mod monitor;
pub(crate) mod options;
mod prepare;

mod starting;
mod supervisor;

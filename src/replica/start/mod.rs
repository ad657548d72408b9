//! Start-up, from a data directory to a running replica, and the stops that `fencing` decides.
//!
//! ```text
//!  Loading ──► Discovering ──► Joining ──► Running
//!     ▲           ▲   │                       │
//!     │           │   ▼                       │
//!     └────────── Fenced ◄────────────────────┘
//! ```
//!
//! `supervisor` repeats one step: probe the peers, call `fencing::rules::decide`, carry out its action. A
//! replica skips the phases in which it need not wait.

mod failure;
mod join;
mod monitor;
mod prepare;
mod starting;
mod supervisor;

pub(crate) use prepare::Options;

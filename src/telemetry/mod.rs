//! What the process tells about itself: logs, the audit log, traces, build information, its own metrics.
//!
//! Promises: recording costs no more than an atomic addition or a short lock, never waits for a
//! reader, and takes only labels from closed sets, so that no client can grow it. Must never do:
//! decide anything, or touch the replicated state.

pub(crate) mod audit;
mod build_info;
mod line_queue;
mod log;
mod metrics;
mod panic;
pub(crate) mod redact;
pub(crate) mod trace;

pub use audit::{AuditConfig, flush_audit_log};
pub use build_info::BuildInfo;
pub(crate) use log::init_with_traces;
pub use log::{LogConfig, LogFormat, LogLevel, init, mute_libraries_while, settle};
pub use metrics::own_families;
pub(crate) use metrics::{Handler, Metrics, Refusal, StateGauges, Trouble};
pub use panic::install_panic_hook;
pub use trace::flush_traces;

//! Observability: logs, the audit log, traces, build information and self-metrics.
//!
//! Recording costs at most an atomic addition or a short lock, and never blocks on a consumer.
//! Label values are bounded, so clients cannot inflate cardinality. This module must not make
//! decisions for other modules or touch the replicated state.

pub(crate) mod audit;
mod build_info;
pub(crate) mod client_log;
mod line_queue;
mod log;
mod metrics;
mod panic;
pub(crate) mod redact;
pub(crate) mod trace;

pub(crate) use audit::{AuditConfig, flush_audit_log};
pub(crate) use build_info::BuildInfo;
pub(crate) use log::init_with_traces;
pub(crate) use log::{LogConfig, LogFormat, LogLevel, flush, init, mute_libraries_while};
pub(crate) use metrics::own_families;
pub(crate) use metrics::{
    Handler, HealthIssue, LimitUse, Loss, Metrics, RejectReason, StateGauges,
};
pub(crate) use panic::install_panic_hook;
pub(crate) use trace::flush_traces;

use crate::pb::client::LabelPair;

fn label_pairs(labels: &[(&str, &str)]) -> Vec<LabelPair> {
    let pair = |&(name, value): &(&str, &str)| LabelPair {
        name: Some(name.to_owned()),
        value: Some(value.to_owned()),
    };
    labels.iter().map(pair).collect()
}

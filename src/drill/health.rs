//! Extracts health signals from what operators monitor: readiness, metrics and status. No I/O.

use std::time::Duration;

use http::StatusCode;

use crate::api::cluster::{ClusterInfo, Issue};

/// An indication that a replica or the cluster is unhealthy.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct HealthSignal {
    /// Where an operator sees the signal: a URL path, a metric or a command.
    pub(super) source: &'static str,
    pub(super) detail: String,
}

impl HealthSignal {
    fn new(source: &'static str, detail: impl Into<String>) -> HealthSignal {
        HealthSignal { source, detail: detail.into() }
    }
}

/// A health signal that began to fire.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct SignalEvent {
    /// The index of the endpoint that raised it.
    pub(super) endpoint: usize,
    /// The time since the start of the round.
    pub(super) at: Duration,
    pub(super) signal: HealthSignal,
}

/// The signal, if any, for a `/-/ready` status. `None` as input means that there was no response.
pub(super) fn from_readiness(status: Option<StatusCode>) -> Option<HealthSignal> {
    let detail = match status {
        Some(status) if status.is_success() => return None,
        Some(status) => status.as_u16().to_string(),
        None => "no answer".to_owned(),
    };
    Some(HealthSignal::new("/-/ready", detail))
}

/// The signals in a replica's self-metrics: no leader, and each active health issue.
pub(super) fn from_metrics(text: &str) -> Vec<HealthSignal> {
    let parse_line = |line: &str| {
        if line == "quorumgate_has_leader 0" {
            return Some(HealthSignal::new("quorumgate_has_leader", "0"));
        }
        let labels = line.strip_prefix("quorumgate_trouble{")?.strip_suffix("} 1")?;
        let mut values = labels.split(',').filter_map(|label| Some(label.split_once('=')?.1));
        let [reason, severity] =
            [values.next()?, values.next()?].map(|value| value.trim_matches('"'));
        Some(HealthSignal::new("quorumgate_trouble", format!("{reason}, {severity}")))
    };
    text.lines().filter_map(parse_line).collect()
}

/// A signal for each health issue in the cluster status.
pub(super) fn from_status(cluster: &ClusterInfo) -> Vec<HealthSignal> {
    let text = |issue: &Issue| format!("{}, {}", issue.reason, issue.severity);
    cluster.troubles.iter().map(|issue| HealthSignal::new("ctl status", text(issue))).collect()
}

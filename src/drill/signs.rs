//! The signs of health, as whoever looks after a cluster gets them. Pure.

use std::time::Duration;

use http::StatusCode;

use crate::api::cluster::{ClusterInfo, Issue};

/// Something that is amiss, as one of the signs tells.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Sign {
    /// Where to look: a path, a metric or a command.
    pub(super) source: &'static str,
    pub(super) says: String,
}

impl Sign {
    fn new(source: &'static str, says: impl Into<String>) -> Sign {
        Sign { source, says: says.into() }
    }
}

/// A sign that was not there before.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Told {
    /// Where it was seen.
    pub(super) endpoint: usize,
    /// When, from the beginning of the round.
    pub(super) at: Duration,
    pub(super) sign: Sign,
}

/// What readiness tells, or that nobody answers.
pub(super) fn of_readiness(answered: Option<StatusCode>) -> Option<Sign> {
    let says = match answered {
        Some(status) if status.is_success() => return None,
        Some(status) => status.as_u16().to_string(),
        None => "no answer".to_owned(),
    };
    Some(Sign::new("/-/ready", says))
}

/// What the metrics tell that alerts are made of.
pub(super) fn of_metrics(text: &str) -> Vec<Sign> {
    let sign = |line: &str| {
        if line == "quorumgate_has_leader 0" {
            return Some(Sign::new("quorumgate_has_leader", "0"));
        }
        let labels = line.strip_prefix("quorumgate_trouble{")?.strip_suffix("} 1")?;
        let mut values = labels.split(',').filter_map(|label| Some(label.split_once('=')?.1));
        let [reason, severity] =
            [values.next()?, values.next()?].map(|value| value.trim_matches('"'));
        Some(Sign::new("quorumgate_trouble", format!("{reason}, {severity}")))
    };
    text.lines().filter_map(sign).collect()
}

/// What the status of the cluster tells.
pub(super) fn of_status(cluster: &ClusterInfo) -> Vec<Sign> {
    let text = |issue: &Issue| format!("{}, {}", issue.reason, issue.severity);
    cluster.troubles.iter().map(|issue| Sign::new("ctl status", text(issue))).collect()
}

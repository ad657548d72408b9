//! Readiness for stale reads, which keeps a survivor in service while its cluster has no quorum.
//!
//! Rollouts wait for readiness, so the exception is narrow. A replica only knows the age of its state once
//! it has caught up with a leader in this process: one that was restarted, is fenced or has no state is
//! not ready. Nor is one that lags behind while it reaches a quorum, because the others serve then.

use std::time::Duration;

use super::ready::{Health, check};
use super::{Collector, current_issues};
use crate::fencing::state::NodeState;
use crate::raft::error::Unavailable;
use crate::telemetry::HealthIssue;

/// The `/-/ready` checks that a stale read does not depend on.
const WAIVED: [&str; 4] = ["leader", "caught-up", "disk", "audit"];

/// Relaxes `health` so that a replica without a quorum stays ready while its state is at most `max` old.
pub(crate) fn relax(
    mut health: Health,
    sources: &Collector,
    state: &NodeState,
    max: Duration,
) -> Health {
    if health.ready.iter().all(|check| check.ok) {
        return health;
    }
    let findings = current_issues(sources, None, state);
    let has = |issue| findings.iter().any(|finding| finding.issue == issue);
    if !has(HealthIssue::NoQuorum) || has(HealthIssue::Disagrees) {
        return health;
    }
    let staleness = match sources.raft.staleness() {
        Some(age) if age <= max => {
            Ok(format!("no quorum; the state is at most {} s old", age.as_secs() + 1))
        }
        age => Err(format!("no quorum; {}", Unavailable::TooStale { age, max })),
    };
    health.ready.retain(|check| !WAIVED.contains(&check.name));
    health.ready.push(check("staleness", staleness));
    health
}

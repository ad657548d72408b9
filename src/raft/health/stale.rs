//! Readiness for stale reads, which keeps a survivor in service while its cluster has no quorum.
//!
//! Rollouts wait for readiness, so the exception is narrow. A replica only knows the age of its state once
//! it has caught up with a leader in this process: one that was restarted, is fenced or has no state is
//! not ready. Nor is one that lags behind while it reaches a quorum, because the others serve then.

use std::time::Duration;

use crate::raft::error::Unavailable;
use crate::raft::node::running::Running;
use crate::raft::node::state::NodeState;
use crate::telemetry::HealthIssue;

use super::current_issues;
use super::ready::{Health, check};

/// The `/-/ready` checks that a stale read does not depend on.
const WAIVED: [&str; 4] = ["leader", "caught-up", "disk", "audit"];

/// Relaxes `health` so that a replica without a quorum stays ready while its state is at most `max` old.
pub(in crate::raft) fn relax(
    mut health: Health,
    running: &Running,
    state: &NodeState,
    max: Duration,
) -> Health {
    if health.ready.iter().all(|check| check.ok) {
        return health;
    }
    let findings = current_issues(running, None, state);
    let has = |issue| findings.iter().any(|finding| finding.issue == issue);
    if !has(HealthIssue::NoQuorum) || has(HealthIssue::Disagrees) {
        return health;
    }
    let staleness = match running.staleness() {
        Some(age) if age <= max => {
            Ok(format!("no quorum; the state is at most {} s old", age.as_secs() + 1))
        }
        age => Err(format!("no quorum; {}", Unavailable::TooStale { age, max })),
    };
    health.ready.retain(|check| !WAIVED.contains(&check.name));
    health.ready.push(check("staleness", staleness));
    health
}

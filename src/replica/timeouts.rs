//! Finds the cause of a request's timeout. A queue knows only that the deadline has passed.

use tokio::time::Instant;

use super::running::Running;
use crate::fencing::state::NodeState;
use crate::health::members::members;
use crate::health::{SILENCE_MAX, current_issues, explain};
use crate::quorum::Fault;
use crate::raft::error::Unavailable;
use crate::telemetry::HealthIssue;

/// Gives the error of a request that began at `started` its real cause. Whether the change may have
/// been applied stays as it is.
pub(super) fn diagnose(
    running: &Running,
    state: &NodeState,
    started: Instant,
    error: Unavailable,
) -> Unavailable {
    let explained = |detail| format!("{}; {detail}", explain(&running.health, state));
    match error {
        Unavailable::NoQuorum(detail) => despite_quorum(running, state, started, &detail)
            .unwrap_or_else(|| Unavailable::NoQuorum(explained(detail))),
        Unavailable::Timeout(detail) => Unavailable::Timeout(explained(detail)),
        other => other,
    }
}

/// The error if the cluster has a quorum, as far as this replica knows.
fn despite_quorum(
    running: &Running,
    state: &NodeState,
    started: Instant,
    detail: &str,
) -> Option<Unavailable> {
    let issues = current_issues(&running.health, None, state);
    let status = running.raft.status();
    let has = |issue| issues.iter().any(|finding| finding.issue == issue);
    if [HealthIssue::NoQuorum, HealthIssue::NoCluster, HealthIssue::Removed].into_iter().any(has) {
        return None;
    }
    let members = members(&running.health, &status);
    let member = |id| members.iter().find(|member| member.id == id);
    let stalled = |cause: &str| Some(Unavailable::Stalled(format!("{cause}; {detail}")));
    if let Some(
        fault @ (Fault::DiskWrites | Fault::DiskReads | Fault::Link | Fault::Connect | Fault::Lag),
    ) = member(status.me).and_then(|me| me.fault)
    {
        return stalled(fault.text());
    }
    // Health issues tolerate a short silence, which may be all that this request has seen.
    let recent = (started.elapsed() / 2).min(SILENCE_MAX).max(4 * running.raft.timing.heartbeat);
    running.raft.leaderless_for().filter(|silence| *silence <= recent)?;
    if let Some(leader) = member(status.leader?).filter(|leader| !leader.reachable) {
        let fault = leader.fault.unwrap_or(Fault::Unreachable);
        return stalled(&format!("{}, so this replica cannot reach the leader", fault.text()));
    }
    if has(HealthIssue::DiskFull) && member(status.me).is_some_and(|me| !me.follows()) {
        return stalled(Fault::Space.text());
    }
    if has(HealthIssue::Behind) {
        return stalled("it is behind the leader");
    }
    Some(Unavailable::Overloaded(detail.to_owned()))
}

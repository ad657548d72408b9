//! Liveness (`/-/healthy`) and readiness (`/-/ready`).

use std::time::Duration;

use super::diagnosis::{BEHIND_MAX, Finding, diagnose};
use super::{Collector, collect_inputs};
use crate::fencing::state::NodeState;
use crate::members::target::may_be_promoted;
use crate::quorum::Fault;
use crate::telemetry::HealthIssue;

/// How long the cluster may lack a leader before its replicas report not ready. Longer than any
/// election, so that an election takes no replica out of service.
const LEADERLESS_MAX: Duration = Duration::from_secs(5);
/// How long a learner that awaits promotion reports not ready, so that a rolling restart does not
/// continue with too few voters. If it is not promoted by then, it serves as a learner.
const PROMOTION_WAIT_MAX: Duration = Duration::from_secs(30);

/// The detail of a check that passed, or of one that failed.
type CheckResult = Result<String, String>;

/// One condition of readiness.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Check {
    pub(crate) name: &'static str,
    pub(crate) ok: bool,
    pub(crate) detail: String,
}

/// The results for `/-/healthy` and `/-/ready`.
#[derive(Debug, Clone)]
pub(crate) struct Health {
    /// Liveness of this process and its disk: an error means that it should be restarted.
    pub(crate) healthy: Result<(), String>,
    /// The readiness checks; the replica is ready if all pass.
    pub(crate) ready: Vec<Check>,
}

pub(super) fn check(name: &'static str, result: CheckResult) -> Check {
    let ok = result.is_ok();
    Check { name, ok, detail: result.unwrap_or_else(|detail| detail) }
}

/// The health of a replica that has no cluster yet.
pub(crate) fn starting(waits_for: &str, failure: Option<String>) -> Health {
    let healthy = failure.map_or(Ok(()), Err);
    Health { healthy, ready: vec![check("cluster", Err(waits_for.to_owned()))] }
}

/// The health of a running replica. `drain_reason` is set if it is about to stop or be removed.
pub(crate) fn from_running(
    sources: &Collector,
    failure: Option<String>,
    drain_reason: Option<&'static str>,
    state: &NodeState,
) -> Health {
    // Read before the inputs, so that a leaderless period over the limit always has a finding.
    let silence = sources.raft.leaderless_for();
    let inputs = collect_inputs(sources, failure.as_deref(), state);
    let findings = diagnose(&inputs, LEADERLESS_MAX);
    let describe = |issues: &[HealthIssue]| {
        findings.iter().find(|f| issues.contains(&f.issue)).map(Finding::to_string)
    };
    let healthy = inputs.failure.clone().map_or(Ok(()), Err);
    // Pushes and scrapes seldom read the disk, so stay ready without reads if the others are no better.
    let is_needed = inputs.own_fault() == Some(Fault::DiskReads)
        && !inputs.quorum().is_majority(|it| it.fault.is_none());
    let disk = match describe(&[HealthIssue::DiskStalled, HealthIssue::DiskFull]) {
        Some(stalled) if is_needed => Ok(stalled),
        Some(full) => Err(full),
        // All disks are full: stay ready, since scrapes and deletes still work.
        None => Ok(describe(&[HealthIssue::NoRoom]).unwrap_or_else(|| "enough space".to_owned())),
    };
    // If replicas diverge, those that agree with the leader stay ready.
    let agrees = |node| node == sources.raft.me || sources.table.agreeing().contains(&node);
    let diverged =
        describe(&[HealthIssue::Disagrees]).filter(|_| !inputs.leader.is_some_and(agrees));
    // This replica knows before the leader that it has caught up after a restart.
    let is_stall = |fault| fault != Fault::Lag || sources.table.links.is_late(inputs.me);
    let stalled =
        describe(&[HealthIssue::Behind]).filter(|_| inputs.own_fault().is_some_and(is_stall));
    let mut ready = vec![
        check("raft", healthy.clone().map(|()| "running".to_owned())),
        check("member", member(sources, describe(&[HealthIssue::Removed, HealthIssue::NoCluster]))),
        check("leader", leader(sources, silence, &findings)),
        check("caught-up", diverged.or(stalled).map_or_else(|| caught_up(sources), Err)),
        check("disk", disk),
    ];
    if let Some(why) = describe(&[HealthIssue::Unaudited]) {
        // If no other replica accepts pushes either, stay ready for scrapes.
        let result = if sources.other_voter_can_accept_pushes() { Err(why) } else { Ok(why) };
        ready.push(check("audit", result));
    }
    if let Some(why) = drain_reason {
        ready.push(check("stopping", Err(why.to_owned())));
    }
    Health { healthy, ready }
}

/// Fails on a membership `issue`, or while this replica is a learner that awaits promotion.
fn member(sources: &Collector, issue: Option<String>) -> CheckResult {
    if let Some(issue) = issue {
        return Err(issue);
    }
    let status = sources.raft.status();
    let membership = status.members();
    let voters = membership.voter_ids().count();
    let awaits_promotion = sources.observer.started_at.elapsed() < PROMOTION_WAIT_MAX
        && may_be_promoted(&status, sources.voters.expect);
    if membership.voter_ids().any(|id| id == sources.raft.me) {
        Ok(format!("one of {voters} voters"))
    } else if awaits_promotion {
        Err("this replica is about to become a voter".to_owned())
    } else {
        Ok(format!("a learner; the cluster has {voters} voters"))
    }
}

/// Checks for a usable leader. `silence` is the time since one was last known to have a quorum.
fn leader(sources: &Collector, silence: Option<Duration>, findings: &[Finding]) -> CheckResult {
    let status = sources.raft.status();
    let is_silent = silence.is_none_or(|silence| silence > LEADERLESS_MAX);
    // A leader that has committed nothing in its term does not know the commit index.
    let is_old = sources.raft.staleness().is_none_or(|age| age > BEHIND_MAX);
    let blocks_readiness = |f: &&Finding| match f.issue {
        // Otherwise stay ready: scrapes still work, and no other replica accepts pushes either.
        HealthIssue::NoQuorum | HealthIssue::NoLeader => is_silent || is_old,
        HealthIssue::LeaderUnreachable => true,
        _ => false,
    };
    if let Some(finding) = findings.iter().find(blocks_readiness) {
        return Err(finding.to_string());
    }
    let Some(silence) = silence else { return Err("no leader seen yet".to_owned()) };
    match status.leader {
        _ if is_silent => Err(format!("no leader for {} s", silence.as_secs())),
        Some(id) => Ok(status.name_of(id)),
        None => Ok(format!(
            "an election is under way, {} ms since the last leader",
            silence.as_millis()
        )),
    }
}

fn caught_up(sources: &Collector) -> CheckResult {
    match (sources.raft.status().leader, sources.raft.staleness()) {
        (Some(id), Some(_)) if id == sources.raft.me => Ok("this replica is the leader".to_owned()),
        (Some(id), None) if id == sources.raft.me => {
            Err("this replica is the leader, but has committed nothing in its term yet".to_owned())
        }
        (_, Some(age)) if age <= BEHIND_MAX => Ok(format!("{} ms behind", age.as_millis())),
        (_, Some(age)) => Err(format!("{} s behind", age.as_secs())),
        (None, None) => Err("no leader has reported a commit index yet".to_owned()),
        (Some(_), None) => Err("still catching up with the leader".to_owned()),
    }
}

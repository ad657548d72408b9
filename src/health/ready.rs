//! Liveness (`/-/healthy`) and readiness (`/-/ready`). Pure.

use std::time::Duration;

use super::conditions::Conditions;
use super::sample::Sample;
use crate::quorum::{Fault, majority};
use crate::raft::Unavailable;
use crate::telemetry::HealthIssue::{
    self, Behind, Disagrees, DiskFull, DiskStalled, LeaderUnreachable, NoCluster, NoLeader,
    NoQuorum, NoRoom, Removed, Unaudited,
};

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

fn check(name: &'static str, result: CheckResult) -> Check {
    Check { name, ok: result.is_ok(), detail: result.unwrap_or_else(|detail| detail) }
}

impl Health {
    /// The health of a replica that has no cluster yet.
    pub(crate) fn starting(waits_for: String, failure: Option<String>) -> Health {
        Health {
            healthy: failure.map_or(Ok(()), Err),
            ready: vec![check("cluster", Err(waits_for))],
        }
    }

    pub(super) fn new(sample: &Sample, conditions: &Conditions) -> Health {
        let describe = |issues: &[HealthIssue]| conditions.find(issues).map(ToString::to_string);
        let healthy = sample.failure.clone().map_or(Ok(()), Err);
        // Pushes and scrapes seldom read the disk, so stay ready without reads if the others are no better.
        let is_needed = sample.own_fault() == Some(Fault::DiskReads)
            && sample.voters().filter(|it| it.follows()).count()
                < majority(sample.voters().count());
        let disk = match describe(&[DiskStalled, DiskFull]) {
            Some(stalled) if is_needed => Ok(stalled),
            Some(full) => Err(full),
            // All disks are full: stay ready, since scrapes and deletes still work.
            None => Ok(describe(&[NoRoom]).unwrap_or_else(|| "enough space".to_owned())),
        };
        // If replicas diverge, those that agree with the leader stay ready.
        let agrees = |id| id == sample.me || sample.agreeing.contains(&id);
        let diverged = describe(&[Disagrees]).filter(|_| !sample.quorum.leader.is_some_and(agrees));
        let behind = diverged.or_else(|| describe(&[Behind]));
        let mut ready = vec![
            check("raft", healthy.clone().map(|()| "running".to_owned())),
            check("member", describe(&[Removed, NoCluster]).map_or_else(|| member(sample), Err)),
            check("leader", leader(sample, conditions)),
            check("caught-up", behind.map_or_else(|| caught_up(sample), Err)),
            check("disk", disk),
        ];
        // If no other replica accepts pushes either, stay ready for scrapes.
        let audit = |why| if sample.other_accepts_pushes { Err(why) } else { Ok(why) };
        ready.extend(describe(&[Unaudited]).map(|why| check("audit", audit(why))));
        ready.extend(sample.drain_reason.map(|why| check("stopping", Err(why.to_owned()))));
        Health { healthy, ready }
    }

    pub(crate) fn is_ready(&self) -> bool {
        self.ready.iter().all(|check| check.ok)
    }

    /// Keeps a replica without a quorum ready for stale reads while its state is at most `max` old.
    ///
    /// Rollouts wait for readiness, so the exception is narrow. A replica that has not caught up with a
    /// leader since its start does not know the age of its state. One that lags behind while it reaches a
    /// quorum is not ready either, because the others serve then.
    pub(super) fn for_stale_reads(
        mut self,
        sample: &Sample,
        conditions: &Conditions,
        max: Duration,
    ) -> Health {
        let has = |issue| conditions.find(&[issue]).is_some();
        if self.is_ready() || !has(NoQuorum) || has(Disagrees) {
            return self;
        }
        let staleness = match sample.staleness {
            Some(age) if age <= max => {
                Ok(format!("no quorum; the state is at most {} s old", age.as_secs() + 1))
            }
            age => Err(format!("no quorum; {}", Unavailable::TooStale { age, max })),
        };
        self.ready.retain(|check| !["leader", "caught-up", "disk", "audit"].contains(&check.name));
        self.ready.push(check("staleness", staleness));
        self
    }
}

fn member(sample: &Sample) -> CheckResult {
    let voters = sample.voters().count();
    if sample.voters().any(|voter| voter.id == sample.me) {
        Ok(format!("one of {voters} voters"))
    } else if sample.awaits_promotion {
        Err("this replica is about to become a voter".to_owned())
    } else {
        Ok(format!("a learner; the cluster has {voters} voters"))
    }
}

fn leader(sample: &Sample, conditions: &Conditions) -> CheckResult {
    let (silence, limit) = (sample.silence, sample.timing.ready_for());
    // A leader that has committed nothing in its term does not know the commit index.
    let is_old = sample.staleness.is_none_or(|age| age > limit);
    // Otherwise stay ready: scrapes still work, and under overload no other replica would do better.
    let outage = conditions.find(&[NoQuorum, NoLeader]).filter(|_| silence > limit || is_old);
    match (outage.or_else(|| conditions.find(&[LeaderUnreachable])), sample.leader()) {
        (Some(finding), _) => Err(finding.to_string()),
        _ if !sample.has_seen_leader => Err("no leader seen yet".to_owned()),
        _ if silence > limit => Err(format!("no leader for {} s", silence.as_secs())),
        (None, Some(leader)) => Ok(leader.name.clone()),
        (None, None) => Ok(format!(
            "an election is under way, {} ms since the last leader",
            silence.as_millis()
        )),
    }
}

fn caught_up(sample: &Sample) -> CheckResult {
    match (sample.is_leader(), sample.staleness) {
        (true, Some(_)) => Ok("this replica is the leader".to_owned()),
        (true, None) => {
            Err("this replica is the leader, but has committed nothing in its term yet".to_owned())
        }
        (_, Some(age)) if age <= sample.timing.ready_for() => {
            Ok(format!("{} ms behind", age.as_millis()))
        }
        (_, Some(age)) => Err(format!("{} s behind", age.as_secs())),
        _ if sample.quorum.leader.is_none() => {
            Err("no leader has reported a commit index yet".to_owned())
        }
        _ => Err("still catching up with the leader".to_owned()),
    }
}

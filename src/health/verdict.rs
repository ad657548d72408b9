//! The verdict on one sample, and the forms in which signals and errors show it. Pure.

use std::time::Duration;

use super::conditions::{Conditions, NOT_A_MEMBER};
use super::members::{MemberStatus, Role};
use super::outage::{can_commit, count_voters, lacks_quorum};
use super::ready::Health;
use super::sample::Sample;
use crate::instrument::fault_injection::{Bug, bug};
use crate::quorum::{Ability, Fault};
use crate::raft::Unavailable;
use crate::telemetry::HealthIssue::{
    Behind, DiskFull, Failed, LeaderUnreachable, NoCluster, NoLeader, NoQuorum, Removed,
};

pub(crate) struct Verdict {
    pub(crate) sample: Sample,
    pub(crate) conditions: Conditions,
    pub(crate) health: Health,
    /// The leader, unless it has lost its quorum.
    pub(crate) leader: Option<u64>,
    /// Whether this is a leader whose followers must report an outage too.
    pub(crate) lacks_quorum: bool,
}

impl Verdict {
    pub(crate) fn new(mut sample: Sample) -> Verdict {
        let mut conditions = Conditions::new(&sample);
        let (health, lacks_quorum) = (Health::new(&sample, &conditions), lacks_quorum(&sample));
        if bug(Bug::SilentSigns) {
            conditions = Conditions::default();
        }
        let is_lost = |it: &MemberStatus| !it.reachable && Some(it.id) == sample.quorum.leader;
        let is_led = !sample.members.iter().any(is_lost)
            && sample.has_seen_leader
            && sample.silence < sample.timing.alive_for();
        // The conditions allow time for an election, which only a quorum can hold.
        let has_quorum = (is_led || sample.quorum.ability() >= Ability::Elect)
            && conditions.find(&[NoLeader, NoQuorum, Removed]).is_none();
        for member in sample.members.iter_mut().filter(|it| !has_quorum && it.voter && is_lost(it))
        {
            member.role = Role::Follower;
        }
        sample.members.retain(|it| sample.removed.is_none() || it.id != sample.me);
        let leader = sample.quorum.leader.filter(|_| has_quorum);
        Verdict { sample, conditions, health, leader, lacks_quorum }
    }

    /// Whether a quorum follows a leader, and no condition is critical.
    pub(crate) fn is_healthy(&self) -> bool {
        self.leader.is_some() && !self.conditions.raised.iter().any(|it| it.issue.is_critical())
    }

    pub(crate) fn health_for_stale_reads(self, max: Duration) -> Health {
        self.health.for_stale_reads(&self.sample, &self.conditions, max)
    }

    /// Gives a timeout after `waited` its cause, which the queues do not know. Whether the change may
    /// have been applied stays as it is.
    pub(crate) fn explain(&self, error: Unavailable, waited: Duration) -> Unavailable {
        let explained = |detail| format!("{}; {detail}", self.summary());
        match error {
            Unavailable::NoQuorum(detail) => self
                .despite_quorum(&detail, waited)
                .unwrap_or_else(|| Unavailable::NoQuorum(explained(detail))),
            Unavailable::Timeout(detail) => Unavailable::Timeout(explained(detail)),
            other => other,
        }
    }

    /// The error if the cluster has a quorum, as far as this replica knows.
    fn despite_quorum(&self, detail: &str, waited: Duration) -> Option<Unavailable> {
        let (sample, has) = (&self.sample, |issue| self.conditions.find(&[issue]).is_some());
        let is_lost = !can_commit(sample) || sample.uncommitted > sample.commit_timeout;
        if has(NoQuorum) && is_lost || has(NoCluster) || has(Removed) {
            return None;
        }
        // The conditions tolerate a short silence, which may be all that this request has seen.
        let recent = (waited / 2).min(sample.timing.alive_for()).max(4 * sample.timing.heartbeat);
        let leader = sample.leader().filter(|_| sample.has_seen_leader && sample.silence <= recent);
        let cause = match sample.own_fault() {
            Some(
                fault @ (Fault::DiskWrites
                | Fault::DiskReads
                | Fault::Link
                | Fault::Connect
                | Fault::Lag),
            ) => fault.text().to_owned(),
            _ if !leader?.reachable => {
                let fault = leader?.fault.unwrap_or(Fault::Unreachable);
                format!("{}, so this replica cannot reach the leader", fault.text())
            }
            Some(_) if has(DiskFull) => Fault::Space.text().to_owned(),
            _ if has(Behind) => "it is behind the leader".to_owned(),
            _ => return Some(Unavailable::Overloaded(detail.to_owned())),
        };
        Some(Unavailable::Stalled(format!("{cause}; {detail}")))
    }

    /// Says in a few words why a request found no quorum: no error details, and no remedy.
    pub(super) fn summary(&self) -> String {
        match self.conditions.raised.first().map(|worst| worst.issue) {
            Some(Failed) => "this replica has failed".to_owned(),
            Some(Removed) => "this replica was removed from its cluster".to_owned(),
            Some(LeaderUnreachable) => "this replica cannot reach the leader".to_owned(),
            _ if self.sample.joining.is_some() => NOT_A_MEMBER.to_owned(),
            _ => count_voters(&self.sample, |down| {
                let names: Vec<_> = down.iter().map(|it| it.name.as_str()).collect();
                format!("missing: {}", names.join(", "))
            }),
        }
    }
}

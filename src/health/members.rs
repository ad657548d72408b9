//! The members of the cluster as one replica sees them.

use std::time::Duration;

use super::sample::Collector;
use crate::members::effective_target;
use crate::pb::v1;
use crate::quorum::slots::slot_for;
use crate::quorum::{Evidence, Fault, Quorum};
use crate::raft::{Status, voters_of};
use crate::telemetry::BuildInfo;
use crate::time::clock::{UnixNanos, rfc3339};

/// A member's Raft role.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Role {
    Leader,
    #[default]
    Follower,
    Learner,
}

/// The status of one member.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct MemberStatus {
    pub(crate) name: String,
    pub(crate) id: u64,
    pub(crate) address: String,
    pub(crate) role: Role,
    pub(crate) voter: bool,
    /// Whether the member responds.
    pub(crate) reachable: bool,
    /// Why the member does not count as up.
    pub(crate) fault: Option<Fault>,
    /// `None`: this replica does not run Raft.
    pub(crate) evidence: Option<Evidence>,
    /// Since when the member has not been following, if known.
    pub(crate) since: Option<UnixNanos>,
    /// Why it is not reachable, does not follow, or does not vote.
    pub(crate) detail: String,
    /// The highest log index that the member is known to have.
    pub(crate) match_index: Option<u64>,
    /// How many of the leader's log entries the member lacks.
    pub(crate) lag: Option<u64>,
    /// The member's applied index and state digest; `None`: not reported.
    pub(crate) applied: Option<(u64, u128)>,
    pub(crate) version: String,
    /// Empty if it is unknown.
    pub(crate) tls_mode: String,
}

impl MemberStatus {
    /// Whether the member can make log entries durable, and exchange them with the leader.
    pub(crate) fn follows(&self) -> bool {
        self.fault.is_none()
    }

    /// Describes why the member does not follow the leader, and since when.
    pub(super) fn describe_problem(&self) -> String {
        let since = self.since.map(|at| format!(" since {}", rfc3339_seconds(at)));
        let since = since.unwrap_or_default();
        let what = match self.fault {
            Some(fault) if fault.is_latent() => "degraded",
            _ if self.reachable => "not replicating",
            _ => "no response",
        };
        format!("{}: {what}{since}: {}", self.name, self.detail)
    }
}

/// Formats a time as RFC 3339, truncated to seconds.
pub(super) fn rfc3339_seconds(UnixNanos(nanos): UnixNanos) -> String {
    rfc3339(UnixNanos(nanos - nanos.rem_euclid(1_000_000_000)))
}

impl Collector {
    /// The status of all members, sorted by name.
    pub(super) fn members(&self, status: &Status, quorum: &Quorum) -> Vec<MemberStatus> {
        let membership = status.members();

        let mut members: Vec<_> =
            quorum.members.iter().filter_map(|it| self.member(status, quorum, it)).collect();
        members.sort_by(|a, b| (&a.name, a.id).cmp(&(&b.name, b.id)));
        set_lag(&mut members);
        // Only the leader knows how long a voter has been down, and replaces it when that is due.
        let is_down = |id| members.iter().any(|member| member.id == id && !member.reachable);
        let voters = voters_of(membership, |id| is_down(id).then_some(Duration::ZERO));
        let target = effective_target(membership, self.policy.expect);
        let replace_after = self.policy.replace_after;
        for learner in members.iter_mut().filter(|member| !member.voter && member.follows()) {
            if let Err(blocker) = slot_for(&learner.name, &voters, target, replace_after) {
                learner.detail = blocker.to_string();
            } else if let Some(why) = self.capacities.too_small(learner.id) {
                learner.detail = format!("it does not vote, since {why}");
            }
        }
        members
    }

    fn member(
        &self,
        status: &Status,
        quorum: &Quorum,
        evidence: &Evidence,
    ) -> Option<MemberStatus> {
        let Collector { raft, table, .. } = self;
        let Evidence { id, is_voter: voter, .. } = *evidence;
        let member = status.membership.get_node(&id)?;
        let is_me = id == raft.me;
        let last = status.last_index.unwrap_or(0);
        let report = table.report(id);
        let reachable = !evidence.fault.is_some_and(Fault::is_silence);
        let fault = quorum.fault_of(evidence);
        let detail = fault.map(|fault| match &report {
            _ if evidence.fault != Some(fault) => {
                let to = if quorum.leader.is_some() { "the leader" } else { "the others" };
                format!("{} (between it and {to})", fault.text())
            }
            _ if fault.is_latent() => fault.text().to_owned(),
            _ if is_me => self.observer.follow_error(status),
            Ok(report) => report.cannot_follow.clone(),
            Err(why) => why.clone(),
        });
        let match_index = match (&report, status.matched(id)) {
            _ if is_me => Some(last),
            (_, Some(matched)) => Some(matched.index),
            (Ok(report), None) => Some(report.last_log_index),
            (Err(_), None) => None,
        };
        let since = table.failing_since(id).filter(|_| !is_me && fault.is_some());
        Some(MemberStatus {
            name: member.name.clone(),
            id,
            address: member.address.clone(),
            role: match (status.leader, voter) {
                (Some(leader), _) if leader == id && (reachable || quorum.leader.is_some()) => {
                    Role::Leader
                }
                (_, true) => Role::Follower,
                (_, false) => Role::Learner,
            },
            voter,
            reachable,
            fault,
            evidence: Some(evidence.clone()),
            since: since.map(|since| {
                let elapsed = i64::try_from(since.elapsed().as_nanos()).unwrap_or(i64::MAX);
                UnixNanos(self.clock.now().0.saturating_sub(elapsed))
            }),
            detail: detail.unwrap_or_default(),
            match_index,
            lag: None,
            applied: if is_me {
                Some(raft.machine.digest())
            } else {
                report.as_ref().ok().and_then(reported_applied)
            },
            tls_mode: report.as_ref().map(|it| it.tls_mode.clone()).unwrap_or_default(),
            version: match report {
                _ if is_me => BuildInfo::current().version.to_owned(),
                Ok(report) => report.version,
                Err(_) => String::new(),
            },
        })
    }
}

/// Measures against the leader's log, or else the longest. A follower's own index is no reference:
/// it is current, while those of the other members date from the last probe.
fn set_lag(members: &mut [MemberStatus]) {
    let leader = members.iter().find(|it| it.role == Role::Leader).and_then(|it| it.match_index);
    let newest = leader.or_else(|| members.iter().filter_map(|it| it.match_index).max());
    for member in members {
        member.lag = newest.zip(member.match_index).map(|(newest, own)| newest.saturating_sub(own));
    }
}

fn reported_applied(report: &v1::IdentifyResponse) -> Option<(u64, u128)> {
    Some((report.applied_index, u128::from_be_bytes(report.digest.as_ref().try_into().ok()?)))
}

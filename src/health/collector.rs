//! Collects a sample from a running replica.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;

use super::members::{MemberStatus, Role};
use super::sample::{DiskState, Sample};
use crate::fencing::{NodeState, Problem, ProcessTable};
use crate::members::{effective_target, may_be_promoted};
use crate::pb::v1;
use crate::peers::{DISK_TIMEOUT, PeerTable, SLOW_DISK_COMMIT_TIMEOUT};
use crate::quorum::slots::{Policy, slot_for};
use crate::quorum::{Evidence, Fault, Quorum};
use crate::raft::{DiskSpace, Observer, Raft, Status, voters_of};
use crate::telemetry::{BuildInfo, audit};
use crate::time::clock::{Clock, UnixNanos};
use crate::write::{Capacities, Outcomes};

/// How long a learner that awaits promotion reports not ready, so that a rolling restart does not
/// continue with too few voters. If it is not promoted by then, it serves as a learner.
const PROMOTION_WAIT_MAX: Duration = Duration::from_secs(30);

/// The sources of a running replica's samples.
pub(crate) struct Collector {
    pub(crate) raft: Arc<Raft>,
    pub(crate) observer: Arc<Observer>,
    pub(crate) outcomes: Arc<Outcomes>,
    pub(crate) table: Arc<PeerTable>,
    pub(crate) processes: Arc<ProcessTable>,
    pub(crate) space: Arc<DiskSpace>,
    pub(crate) capacities: Capacities,
    pub(crate) policy: Policy,
    pub(crate) clock: Clock,
    pub(crate) request_timeout: Duration,
    /// Why the last request to join was rejected; empty if it was not.
    pub(crate) join_error: Mutex<String>,
}

impl Collector {
    /// Time since a heartbeat or a request last showed a leader with a quorum.
    pub(crate) fn silence(&self) -> Option<Duration> {
        self.raft.leaderless_for().into_iter().chain(self.outcomes.recent().since_contact).min()
    }

    pub(crate) fn sample(
        &self,
        state: &NodeState,
        failure: Option<String>,
        drain_reason: Option<&'static str>,
    ) -> Sample {
        let Collector { raft, observer, table, .. } = self;
        let (status, silence, age) = (raft.status(), self.silence(), observer.started_at.elapsed());
        let quorum = observer.quorum(&status);
        let is_led = silence.is_some_and(|silence| silence < raft.timing.alive_for());
        let members = self.members(
            &status,
            &Quorum { leader: quorum.leader.filter(|_| is_led), ..quorum.clone() },
        );
        let others = || quorum.members.iter().filter(|it| it.id != raft.me);
        let other_accepts_pushes = others().any(|it| it.is_voter && table.can_accept_pushes(it.id));
        let remote = status.leader.filter(|_| !status.is_leader());
        let report = remote.and_then(|id| table.report(id).ok()).unwrap_or_default();
        let lost = remote.filter(|id| members.iter().any(|it| it.id == *id && !it.reachable));
        let lost_since = lost.and_then(|id| table.failing_since(id));
        let has_slow_disk = members.iter().any(|it| table.links.has_slow_disk(it.id));
        let expect = self.policy.expect;
        Sample {
            me: raft.me,
            term: status.term,
            timing: raft.timing,
            failure: failure.or_else(|| status.failure.clone()),
            removed: match state.problem() {
                Some(Problem::Removed(by)) => Some((by.clone(), state.removal_remedy())),
                _ => None,
            },
            joining: quorum.member(raft.me).is_none().then(|| self.join_error.lock().clone()),
            awaits_promotion: age < PROMOTION_WAIT_MAX
                && !status.is_voter(raft.me)
                && may_be_promoted(&status, expect),
            drain_reason,
            members,
            target_voters: effective_target(status.members(), expect),
            silence: silence.unwrap_or(age),
            has_seen_leader: silence.is_some(),
            leader_unreachable_for: lost_since.map_or(Duration::ZERO, |at| at.elapsed()),
            own: self.outcomes.recent(),
            commit_timeout: if has_slow_disk { SLOW_DISK_COMMIT_TIMEOUT } else { DISK_TIMEOUT },
            request_timeout: self.request_timeout,
            is_applying: raft.machine.is_applying(),
            uncommitted: observer
                .uncommitted()
                .max(Duration::from_millis(report.uncommitted_ms.into())),
            leader_is_slow: report.commits_slowly,
            leader_lacks_quorum: report.lacks_quorum,
            differing: table.with_agreement(false),
            agreeing: table.with_agreement(true),
            staleness: raft.staleness(),
            is_late: table.links.is_late(raft.me),
            disk: self.disk_state(&quorum, other_accepts_pushes),
            memory: self.capacities.smallest().if_limited(),
            is_unaudited: audit::forbids_changes(),
            is_peer_port_open: state.options.host.as_ref().is_some_and(|it| it.is_peer_port_open()),
            other_accepts_pushes,
            rejecting: others()
                .filter_map(|it| Some((it.id, table.push_reject_reason(it.id)?)))
                .collect(),
            recovery_hint: match state.problem() {
                Some(Problem::Unrecoverable(recovery)) => Some(recovery.to_string()),
                _ => None,
            },
            foreign: self.processes.foreign(),
            quorum,
        }
    }

    /// Combines the free disk space of this replica, the leader and the other voters.
    fn disk_state(&self, quorum: &Quorum, other_has_space: bool) -> DiskState {
        if !quorum.is_majority(|voter| voter.fault != Some(Fault::Space)) {
            return DiskState::FullEverywhere;
        }
        let is_full = self.space.check().is_err();
        let leader_is_full =
            quorum.leader.and_then(|id| quorum.member(id)).map_or(is_full, |it| it.is_full);
        let has_headroom = self.space.has_headroom();
        match (leader_is_full, is_full) {
            (true, _) if !has_headroom && !other_has_space => DiskState::FullEverywhere,
            (_, true) => DiskState::FullHere,
            _ => DiskState::Enough,
        }
    }

    /// The status of all members, sorted by name.
    fn members(&self, status: &Status, quorum: &Quorum) -> Vec<MemberStatus> {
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

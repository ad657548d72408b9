//! Collects one immutable sample of everything that health depends on.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;

use super::members::MemberStatus;
use crate::fencing::{Mismatch, NodeState, Problem, ProcessTable};
use crate::members::{effective_target, may_be_promoted};
use crate::peers::{DISK_TIMEOUT, PeerTable, SLOW_DISK_COMMIT_TIMEOUT, Timing};
use crate::quorum::slots::Policy;
use crate::quorum::{Fault, Quorum};
use crate::raft::{DiskSpace, Observer, Raft};
use crate::storage::ReplicaRef;
use crate::telemetry::audit;
use crate::time::clock::Clock;
use crate::write::{Capacities, Capacity, Outcomes, Recent};

/// Whether the disks have enough free space for pushes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum DiskState {
    Enough,
    /// This replica's disk is nearly full, but the cluster can still accept pushes.
    FullHere,
    /// No voter has enough space to lead, or too few have enough to follow.
    FullEverywhere,
}

#[derive(Debug, Clone)]
#[expect(clippy::struct_excessive_bools, reason = "independent observations")]
pub(crate) struct Sample {
    /// The node id of this replica.
    pub(super) me: u64,
    pub(super) timing: Timing,
    /// The fatal error, if the replica has failed.
    pub(super) failure: Option<String>,
    /// The peer that reports this replica as removed, and the remedy.
    pub(super) removed: Option<(String, String)>,
    /// Why the last request to join was rejected, if this replica is not a member yet.
    pub(super) joining: Option<String>,
    /// Whether this is a new learner that the leader is about to promote.
    pub(super) awaits_promotion: bool,
    /// Set if the replica is about to stop or be removed.
    pub(super) drain_reason: Option<&'static str>,
    /// All members as this replica sees them, itself included.
    pub(crate) members: Vec<MemberStatus>,
    pub(crate) quorum: Quorum,
    /// The target voter count; 0: unlimited.
    pub(crate) target_voters: usize,
    /// Time since a heartbeat or a request last showed a leader with a quorum, or else since the start.
    pub(super) silence: Duration,
    pub(super) has_seen_leader: bool,
    /// How long the leader has not responded to this follower.
    pub(super) leader_unreachable_for: Duration,
    pub(super) own: Recent,
    /// How long a change may wait before that counts as an outage.
    pub(super) commit_timeout: Duration,
    pub(super) request_timeout: Duration,
    /// Whether an entry is being applied, which may take longer than `commit_timeout`.
    pub(super) is_applying: bool,
    /// How long the leader's entries have waited without any commit.
    pub(super) uncommitted: Duration,
    /// What the leader has reported to this follower.
    pub(super) leader_is_slow: bool,
    pub(super) leader_lacks_quorum: bool,
    /// The members that have a different state at the same log index, and those that have the same.
    pub(super) differing: BTreeSet<u64>,
    pub(super) agreeing: BTreeSet<u64>,
    /// The maximum age of the local state; `None`: unknown.
    pub(crate) staleness: Option<Duration>,
    /// Whether a leader has waited too long for this replica to acknowledge an entry.
    pub(super) is_late: bool,
    pub(super) disk: DiskState,
    /// The capacity of the smallest voter, if it has a memory limit.
    pub(crate) memory: Option<Capacity>,
    /// Whether this replica rejects changes because it cannot write the audit log.
    pub(super) is_unaudited: bool,
    /// Whether only the web port requires credentials, since a reload.
    pub(super) is_peer_port_open: bool,
    /// Whether another voter is ready and has enough free disk space.
    pub(super) other_accepts_pushes: bool,
    /// The other members that reject pushes from clients, and why.
    pub(super) rejecting: BTreeMap<u64, &'static str>,
    /// Recovery instructions if the remaining disks cannot elect a leader.
    pub(super) recovery_hint: Option<String>,
    /// Recently seen replicas of other clusters.
    pub(super) foreign: Vec<(ReplicaRef, Mismatch)>,
}

impl Sample {
    pub(super) fn member(&self, id: u64) -> Option<&MemberStatus> {
        self.members.iter().find(|member| member.id == id)
    }

    pub(super) fn voters(&self) -> impl Iterator<Item = &MemberStatus> + Clone {
        self.members.iter().filter(|member| member.voter)
    }

    /// The leader that Raft knows, however long it has been silent.
    pub(super) fn leader(&self) -> Option<&MemberStatus> {
        self.member(self.quorum.leader?)
    }

    pub(super) fn is_leader(&self) -> bool {
        self.quorum.leader == Some(self.me)
    }

    /// Why this replica does not count as up.
    pub(super) fn own_fault(&self) -> Option<Fault> {
        self.member(self.me)?.fault
    }
}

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
}

//! The cluster as one replica sees it.

use std::sync::atomic::Ordering;
use std::time::Duration;

use super::running::Running;
use crate::api::cluster::{ClusterInfo, Heartbeats, LogIndexes, StateDigest, Waiting, hex};
use crate::fencing::{NodeState, Phase, ProcessTable};
use crate::health::{Finding, MemberStatus, Role, Verdict};
use crate::quorum::Fault;
use crate::telemetry::{HealthIssue, StateGauges};
use crate::write::{Capacity, UpgradePhase};

/// The cluster status, as served by the API and shown by `ctl` and the web UI.
#[derive(Debug, Clone, Default)]
pub(crate) struct ClusterStatus {
    /// The fields that need no conversion for the API.
    pub(crate) info: ClusterInfo,
    /// `None` without a memory limit, or if Raft is not running.
    pub(crate) memory: Option<Capacity>,
    /// The current health issues, worst first.
    pub(crate) troubles: Vec<Finding>,
    /// Empty if Raft is not running.
    pub(crate) members: Vec<MemberStatus>,
    /// The members according to the disk, while a restarted replica waits for them.
    pub(crate) stored_members: Vec<MemberStatus>,
}

/// The status of a replica that runs Raft.
pub(super) fn from_running(running: &Running, verdict: Verdict) -> ClusterStatus {
    // Read the lowest index first, so that they stay ordered while all of them advance.
    let purged_index = running.log.purged_index();
    let snapshot_index = running.snapshots.newest().map_or(0, |file| file.index);
    let (applied_index, digest) = running.raft.machine.digest();
    let status = running.raft.status();
    let committed_index = status.commit_index();
    let last_index = running.log.last_index().unwrap_or(0).max(snapshot_index);
    let vote_term = status.vote.leader_id.term;
    let log = LogIndexes { purged_index, snapshot_index, committed_index, last_index, vote_term };
    let healthy = verdict.is_healthy();
    let Verdict { sample, conditions, leader, .. } = verdict;
    // A joining replica hears from the leader before it knows the members.
    let leader = leader.and_then(|id| sample.members.iter().find(|member| member.id == id));
    let info = ClusterInfo {
        replica: running.identity.name.clone(),
        cluster_id: hex(running.identity.cluster),
        leader: leader.map(|member| member.name.clone()).unwrap_or_default(),
        term: sample.term,
        incarnation: running.members.peers.route.incarnation,
        failover: *running.last_failover.lock(),
        applied_index,
        digest: hex(digest.to_be_bytes()),
        checkpoint: running.raft.machine.checkpoint().map(StateDigest::from),
        log: Some(log),
        healthy,
        voters_wanted: sample.target_voters,
        failure_tolerance: if healthy { sample.quorum.failure_tolerance() as u64 } else { 0 },
        ..ClusterInfo::default()
    };
    let (memory, members, troubles) = (sample.memory, sample.members, conditions.raised);
    ClusterStatus { info, memory, troubles, members, stored_members: Vec::new() }
}

/// Which members respond to heartbeats; `None` unless this replica is a leader with a quorum.
pub(super) fn heartbeats(running: &Running) -> Option<Heartbeats> {
    let status = running.raft.status();
    if !running.raft.has_quorum() {
        return None;
    }
    let silent =
        running.engine.observer.quorum(&status).silent_members(running.raft.timing.silence());
    let mut names = Heartbeats::default();
    for (id, member) in status.membership.nodes() {
        let set = if silent.contains(id) { &mut names.silent } else { &mut names.responding };
        set.insert(member.name.clone());
    }
    // A replica with a new disk has the name of the member that it replaces.
    names.silent.retain(|name| !names.responding.contains(name));
    Some(names)
}

/// The status of a replica that is starting or fenced.
pub(super) fn without_cluster(state: &NodeState, peers: &ProcessTable) -> ClusterStatus {
    let mut troubles = vec![Finding::new(HealthIssue::NoCluster, state.wait_reason(), "")];
    troubles.extend(Finding::from_foreign(&peers.foreign()));
    let (id, address) = (state.identity.node, state.options.address.clone());
    let fenced = state.fenced_by().is_some();
    let info = ClusterInfo {
        replica: state.identity.name.clone(),
        cluster_id: state.persisted().map(|_| hex(state.identity.cluster)).unwrap_or_default(),
        digest: hex([0; 16]),
        waits_for: Some(state.wait_reason()),
        waiting: (!address.is_empty()).then_some(Waiting { fenced, id, address }),
        ..ClusterInfo::default()
    };
    let stored_members = stored_members(state, peers);
    ClusterStatus { info, troubles, stored_members, ..ClusterStatus::default() }
}

/// Sorted by name. Empty for a fenced replica, whose disk may not describe any current cluster.
fn stored_members(state: &NodeState, peers: &ProcessTable) -> Vec<MemberStatus> {
    let persisted = state.persisted().filter(|_| !matches!(state.phase, Phase::Fenced { .. }));
    let Some(membership) = persisted.map(|it| &it.membership) else { return Vec::new() };
    let peers = peers.cluster_peers();
    let members = membership.nodes().map(|(&id, member)| {
        let voter = membership.voter_ids().any(|voter| voter == id);
        let processes = || peers.iter().filter(|peer| peer.node == id);
        let is_me = id == state.identity.node;
        let own_fault = is_me.then(|| state.fault());
        let reachable = is_me || processes().next().is_some();
        let fault = if reachable { Fault::Stopped } else { Fault::Unreachable };
        MemberStatus {
            name: member.name.clone(),
            id,
            address: member.address.clone(),
            role: if voter { Role::Follower } else { Role::Learner },
            voter,
            reachable,
            fault: own_fault
                .or_else(|| processes().all(|peer| peer.incarnation == 0).then_some(fault)),
            ..MemberStatus::default()
        }
    });
    let mut members: Vec<_> = members.collect();
    members.sort_by(|a, b| a.name.cmp(&b.name));
    members
}

/// The Raft and storage gauges of the self-metrics.
pub(super) fn gauges(running: &Running, verdict: &Verdict) -> StateGauges {
    let view = running.raft.machine.view();
    let status = running.raft.status();
    let log = running.disk.is_readable().then(|| running.log.stats().ok()).flatten();
    let snapshot = running.snapshots.newest();
    let upgrade = running.formats.status();
    let Verdict { sample, conditions, leader, .. } = verdict;
    let members = &sample.members;
    let count = |matches: fn(&MemberStatus) -> bool| {
        members.iter().filter(|member| matches(member)).count() as u64
    };
    let faults = members.iter().filter_map(|it| Some((it.fault?.name(), it.name.clone())));
    StateGauges {
        applied_index: status.applied.map_or(0, |id| id.index),
        term: status.term,
        leader_changes: running.leader_changes.load(Ordering::Relaxed),
        is_leader: status.is_leader(),
        has_leader: leader.is_some()
            && conditions.find(&[HealthIssue::LeaderUnreachable, HealthIssue::NoCluster]).is_none(),
        members: count(|_| true),
        member_faults: faults.collect(),
        voters: count(|member| member.voter),
        voters_reachable: count(|member| member.voter && member.follows()),
        voters_wanted: sample.target_voters as u64,
        uncommitted: running.engine.observer.uncommitted(),
        health_issues: conditions.raised.iter().map(|finding| finding.issue).collect(),
        staleness: sample.staleness,
        oldest_request_age: view.oldest_request_at().map(|at| running.time.clock.now().since(at)),
        groups: view.group_count(),
        series: view.series_count(),
        // The HTTP layer fills these in, up to its configured limit.
        jobs: [].into(),
        families: view.family_count(),
        state_bytes: view.state_bytes(),
        cache_bytes: view.cache_bytes(),
        log_bytes: log.as_ref().map_or(0, |log| log.bytes_on_disk),
        log_entries: log.as_ref().map_or(0, |log| log.entries),
        snapshot_age: snapshot.as_ref().map(|file| running.time.clock.now().since(file.created)),
        snapshot_last_bytes: snapshot.map(|file| file.bytes),
        disk_free_bytes: running.health.space.free(),
        disk_reserve_bytes: running.health.space.reserve(),
        memory_used: Some(running.members.capacities.smallest().used()),
        memory_capacity: sample.memory.map(|it| it.total()),
        log_format: Some(upgrade.format.number()),
        downgrade_window_left: match upgrade.phase {
            UpgradePhase::Finished => Some(Duration::ZERO),
            UpgradePhase::Window(known) => known.map(|(_, left)| left),
            UpgradePhase::OlderMember(_) | UpgradePhase::SilentMember(_) => None,
        },
        state_db_up: running.engine.writer.is_up(),
        ..StateGauges::default()
    }
}

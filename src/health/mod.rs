//! The health of this replica and its cluster: the single source for `/-/ready`, the cluster status,
//! the self-metrics, the log and the errors that clients get.
//!
//! Promises: any cause of rejected pushes is reported within seconds, with a remedy. Never: one health
//! signal reports healthy while another reports an issue.

pub(crate) mod diagnosis;
mod latency;
pub(crate) mod logger;
pub(crate) mod members;
pub(crate) mod placement;
pub(crate) mod ready;
pub(crate) mod stale;
pub(crate) mod stall;

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use self::diagnosis::{DiskState, Finding, HealthInputs, client_summary, diagnose};
use self::logger::HealthLogger;
use self::members::{broken_links, members, target_voters};
use self::stall::StallMonitor;
use crate::fencing::processes::ProcessTable;
use crate::fencing::reason::Problem;
use crate::fencing::state::NodeState;
use crate::instrument::fault_injection::{Bug, bug};
use crate::peers::table::PeerTable;
use crate::peers::timings::{DISK_TIMEOUT, SLOW_DISK_COMMIT_TIMEOUT};
use crate::quorum::slots::Policy;
use crate::quorum::{Fault, Quorum};
use crate::raft::log::disk_space::DiskSpace;
use crate::raft::{Observer, Raft};
use crate::telemetry::audit;
use crate::time::clock::Clock;
use crate::write::capacity::{Capacities, Capacity};

/// How long pushes may fail before that is reported as an issue: longer than most elections.
pub(crate) const SILENCE_MAX: Duration = Duration::from_secs(2);

/// The sources of the health of a running replica.
pub(crate) struct Collector {
    pub(crate) raft: Arc<Raft>,
    pub(crate) observer: Arc<Observer>,
    pub(crate) table: Arc<PeerTable>,
    pub(crate) processes: Arc<ProcessTable>,
    pub(crate) space: Arc<DiskSpace>,
    pub(crate) capacities: Capacities,
    pub(crate) voters: Policy,
    pub(crate) clock: Clock,
    pub(crate) stall: StallMonitor,
    /// Why the last request to join was rejected; empty if it was not.
    pub(crate) join_error: Mutex<String>,
}

impl Collector {
    /// Whether another voter is ready and has enough free disk space.
    pub(crate) fn other_voter_can_accept_pushes(&self) -> bool {
        let status = self.raft.status();
        let others = status.members().voter_ids();
        let mut others = others.filter(|id| *id != status.me);
        others.any(|id| self.table.can_accept_pushes(id))
    }
}

/// The health issues of a running replica and its cluster, worst first.
pub(crate) fn current_issues(
    sources: &Collector,
    failure: Option<&str>,
    state: &NodeState,
) -> Vec<Finding> {
    if bug(Bug::SilentSigns) {
        return Vec::new();
    }
    diagnose(&collect_inputs(sources, failure, state), SILENCE_MAX)
}

/// Logs the current health issues, and those that are resolved.
pub(crate) fn log_issues(logger: &mut HealthLogger, sources: &Collector, state: &NodeState) {
    if !bug(Bug::SilentSigns) {
        logger.log(&collect_inputs(sources, None, state), Instant::now());
    }
}

/// Why a request found no quorum, in a few words for the client.
pub(crate) fn explain(sources: &Collector, state: &NodeState) -> String {
    client_summary(&collect_inputs(sources, None, state))
}

/// Collects the inputs of [`diagnose`].
fn collect_inputs(sources: &Collector, failure: Option<&str>, state: &NodeState) -> HealthInputs {
    let status = sources.raft.status();
    let me = sources.raft.me;
    let is_leader = status.leader == Some(me);
    let is_member = status.members().get_node(&me).is_some();
    let joining = (!is_member).then(|| match sources.join_error.lock().as_str() {
        "" => "this replica is not a member of its cluster yet".to_owned(),
        why => format!("this replica is not a member of its cluster yet: {why}"),
    });
    let (uncommitted, is_slow) = match status.leader.filter(|_| !is_leader) {
        Some(leader) => {
            let report = sources.table.report(leader).unwrap_or_default();
            (Duration::from_millis(report.uncommitted_ms.into()), report.commits_slowly)
        }
        None => (sources.stall.duration(), sources.stall.is_slow()),
    };
    let stopped = status.failure.clone();
    let others = status.members().nodes().filter(|(id, _)| **id != me);
    let members = members(sources, &status);
    let has_slow_disk = members.iter().any(|it| sources.table.links.has_slow_disk(it.id));
    HealthInputs {
        me,
        now: sources.clock.now(),
        failure: failure.map(str::to_owned).or(stopped),
        removed: match state.problem() {
            Some(Problem::Removed(by)) => Some((by.clone(), state.removal_remedy())),
            _ => None,
        },
        joining,
        broken_links: broken_links(sources, &members),
        disk: disk_state(sources, &sources.observer.quorum(&status)),
        commit_timeout: if has_slow_disk { SLOW_DISK_COMMIT_TIMEOUT } else { DISK_TIMEOUT },
        members,
        target_voters: target_voters(sources, &status),
        leader: status.leader,
        is_leader,
        leaderless_for: sources
            .raft
            .leaderless_for()
            .unwrap_or_else(|| sources.observer.started_at.elapsed()),
        uncommitted,
        is_slow,
        differing: sources.table.differing(),
        agreeing: sources.table.agreeing(),
        behind: sources.raft.staleness().filter(|_| !is_leader),
        low_memory: Some(sources.capacities.smallest()).filter(Capacity::is_low),
        is_unaudited: audit::forbids_changes(),
        is_peer_port_open: state.options.host.as_ref().is_some_and(|it| it.is_peer_port_open()),
        rejecting: others
            .filter_map(|(id, _)| Some((*id, sources.table.push_reject_reason(*id)?)))
            .collect(),
        recovery_hint: match state.problem() {
            Some(Problem::Unrecoverable(recovery)) => recovery.to_string(),
            _ => String::new(),
        },
        foreign: sources.processes.foreign(),
    }
}

/// Combines the free disk space of this replica, the leader and the other voters.
fn disk_state(sources: &Collector, quorum: &Quorum) -> DiskState {
    if !quorum.is_majority(|voter| voter.fault != Some(Fault::Space)) {
        return DiskState::FullEverywhere;
    }
    let is_full = sources.space.check().is_err();
    let leader_is_full =
        quorum.leader.and_then(|id| quorum.member(id)).map_or(is_full, |it| it.is_full);
    let has_headroom = sources.space.has_headroom();
    let other_has_space = sources.other_voter_can_accept_pushes();
    match (leader_is_full, is_full) {
        (true, _) if !has_headroom && !other_has_space => DiskState::FullEverywhere,
        (_, true) => DiskState::FullHere,
        _ => DiskState::Enough,
    }
}

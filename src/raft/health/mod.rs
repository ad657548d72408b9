//! How this replica and its cluster are: the one source of what `/-/ready`, the status, the metrics, the
//! log and refusals say about it.
//!
//! Promises: whatever keeps pushes from being accepted is known within seconds, with what to do about it.
//! Never: does one sign say that all is well while another one says what is wrong.

pub(super) mod members;
pub(super) mod ready;
mod stale;
pub(super) mod trouble;
pub(super) mod voice;

use std::time::Duration;

use tokio::time::Instant;

use crate::instrument::fault_injection::{Bug, bug};
use crate::raft::log::disk_space::DiskSpace;
use crate::raft::node::reason::Problem;
use crate::raft::node::running::Running;
use crate::raft::node::state::NodeState;
use crate::raft::types::Metrics;
use crate::telemetry::audit;

use self::members::{members, voters_wanted};
use self::trouble::{Facts, Finding, Room, diagnose, who_is_there};
use self::voice::Voice;

/// How long pushes may fail before it is said that nothing is accepted: longer than most elections.
pub(super) const SILENCE_MAX: Duration = Duration::from_secs(2);

/// What is wrong with a running replica and its cluster, the worst first.
pub(super) fn troubles(
    running: &Running,
    failure: Option<&str>,
    state: &NodeState,
) -> Vec<Finding> {
    if bug(Bug::SilentSigns) {
        return Vec::new();
    }
    diagnose(&facts(running, failure, state), SILENCE_MAX)
}

/// Logs the conditions of [`troubles`], and their recovery.
pub(super) fn log_troubles(voice: &mut Voice, running: &Running, state: &NodeState) {
    if !bug(Bug::SilentSigns) {
        voice.tell(&facts(running, None, state), Instant::now());
    }
}

/// Why a request has found no quorum.
pub(super) fn explain(running: &Running, state: &NodeState) -> String {
    let facts = facts(running, None, state);
    let worst = diagnose(&facts, Duration::ZERO).into_iter().next();
    let told = worst.filter(|finding| finding.trouble.is_critical()).map(|finding| {
        let text = finding.to_string();
        // What the refusal begins with.
        text.strip_prefix("no quorum: ").map_or_else(|| text.clone(), str::to_owned)
    });
    told.unwrap_or_else(|| who_is_there(&facts))
}

fn facts(running: &Running, failure: Option<&str>, state: &NodeState) -> Facts {
    let metrics = running.metrics();
    let me = running.identity.node;
    let leads = metrics.current_leader == Some(me);
    let is_member = metrics.membership_config.membership().get_node(&me).is_some();
    let joins = (!is_member).then(|| match running.join_error().as_str() {
        "" => "this replica is not a member of its cluster yet".to_owned(),
        why => format!("this replica is not a member of its cluster yet: {why}"),
    });
    let (uncommitted, is_slow) = match metrics.current_leader.filter(|_| !leads) {
        Some(leader) => running.peer_table.stall_at(leader),
        None => (running.stall.lasts(), running.stall.is_slow()),
    };
    let stopped = metrics.running_state.as_ref().err().map(ToString::to_string);
    let others = metrics.membership_config.membership().nodes().filter(|(id, _)| **id != me);
    Facts {
        now: running.time.clock.now(),
        failure: failure.map(str::to_owned).or(stopped),
        removed: match state.problem() {
            Some(Problem::Removed(by)) => Some((by.clone(), state.removal_remedy())),
            _ => None,
        },
        joins,
        members: members(running, &metrics),
        voters_wanted: voters_wanted(running, &metrics),
        leader: metrics.current_leader,
        is_leader: leads,
        silence: running.leaderless_for().unwrap_or_else(|| running.begun.elapsed()),
        uncommitted,
        is_slow,
        differing: running.peer_table.differing(),
        agreeing: running.peer_table.agreeing(),
        behind: running.staleness().filter(|_| !leads),
        room: room(running, &running.disk_space, &metrics),
        is_unaudited: audit::forbids_changes(),
        refusing: others
            .filter_map(|(id, _)| Some((*id, running.peer_table.refuses(*id)?)))
            .collect(),
        way_out: match state.problem() {
            Some(Problem::Unrecoverable(recovery)) => recovery.to_string(),
            _ => String::new(),
        },
        foreign: running.peer_table.foreign(),
    }
}

fn room(running: &Running, here: &DiskSpace, metrics: &Metrics) -> Room {
    let is_full = here.check().is_err();
    let leader_is_full = match metrics.current_leader {
        Some(leader) if leader != running.identity.node => running.peer_table.is_full(leader),
        _ => is_full,
    };
    let (mine, others) = (here.is_roomy(), running.others_have_room());
    match (leader_is_full, is_full) {
        (true, _) if !mine && !others => Room::Nowhere,
        (_, true) => Room::Elsewhere,
        _ => Room::Enough,
    }
}

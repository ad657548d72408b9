//! Whether this process is sound, and whether requests should be sent to it.

use std::time::Duration;

use crate::raft::node::running::Running;
use crate::raft::node::state::NodeState;
use crate::telemetry::Trouble;

use super::facts;
use super::trouble::{BEHIND_MAX, Finding, diagnose};

/// How long the cluster may be without a leader before its replicas are not ready: longer than any
/// election, so that an election takes nobody out of service.
const LEADERLESS_MAX: Duration = Duration::from_secs(5);
/// How long a new member that does not vote yet is not ready. Whoever restarts the next replica once this
/// one is ready must not find too few voters; and where it cannot become one, it had better serve.
const LEARNING_MAX: Duration = Duration::from_secs(30);

/// One condition of readiness.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Check {
    pub(crate) name: &'static str,
    pub(crate) ok: bool,
    pub(crate) detail: String,
}

/// What the health endpoints tell.
#[derive(Debug, Clone)]
pub(crate) struct Health {
    /// This process and its disk: an error means that a restart is due.
    pub(crate) healthy: Result<(), String>,
    /// Whether requests should be sent here.
    pub(crate) ready: Vec<Check>,
}

pub(super) fn check(name: &'static str, result: Result<String, String>) -> Check {
    let ok = result.is_ok();
    Check { name, ok, detail: result.unwrap_or_else(|detail| detail) }
}

/// Of a replica that has no cluster yet.
pub(in crate::raft) fn starting(waits_for: &str, failure: Option<String>) -> Health {
    let healthy = failure.map_or(Ok(()), Err);
    Health { healthy, ready: vec![check("cluster", Err(waits_for.to_owned()))] }
}

/// Of a running one. `leaves`: why requests had better go elsewhere.
pub(in crate::raft) fn of(
    running: &Running,
    failure: Option<String>,
    leaves: Option<&'static str>,
    state: &NodeState,
) -> Health {
    // Read before the facts, so that a silence that is too long always has its finding.
    let silence = running.leaderless_for();
    let facts = facts(running, failure.as_deref(), state);
    let found = diagnose(&facts, LEADERLESS_MAX);
    let told = |troubles: &[Trouble]| {
        found.iter().find(|f| troubles.contains(&f.trouble)).map(Finding::to_string)
    };
    let metrics = running.metrics();
    let running_state = metrics.running_state.map_err(|fatal| fatal.to_string());
    let healthy = failure.map_or(running_state, Err);
    let disk = match told(&[Trouble::DiskFull]) {
        Some(full) => Err(full),
        // Scrapes and deletes go on here, and somebody has to take them.
        None => Ok(told(&[Trouble::NoRoom]).unwrap_or_else(|| "enough space".to_owned())),
    };
    // Of two sides that disagree, that of the leader serves.
    let is_like =
        |node| node == running.identity.node || running.peer_table.agreeing().contains(&node);
    let apart = told(&[Trouble::Disagrees]).filter(|_| !facts.leader.is_some_and(is_like));
    let mut ready = vec![
        check("raft", healthy.clone().map(|()| "running".to_owned())),
        check("member", member(running, told(&[Trouble::Removed, Trouble::NoCluster]))),
        check("leader", leader(running, silence, &found)),
        check("caught-up", apart.map_or_else(|| caught_up(running), Err)),
        check("disk", disk),
    ];
    if let Some(why) = told(&[Trouble::Unaudited]) {
        // As with full disks, somebody has to take the scrapes.
        ready.push(check("audit", if running.others_have_room() { Err(why) } else { Ok(why) }));
    }
    if let Some(why) = leaves {
        ready.push(check("stopping", Err(why.to_owned())));
    }
    Health { healthy, ready }
}

fn member(running: &Running, trouble: Option<String>) -> Result<String, String> {
    if let Some(trouble) = trouble {
        return Err(trouble);
    }
    let metrics = running.metrics();
    let membership = metrics.membership_config.membership();
    let voters = membership.voter_ids().count();
    let learns = running.begun.elapsed() < LEARNING_MAX && running.members.may_vote(membership);
    if membership.voter_ids().any(|id| id == running.identity.node) {
        Ok(format!("one of {voters} voters"))
    } else if learns {
        Err("this replica is about to become a voter".to_owned())
    } else {
        Ok(format!("a learner beside {voters} voters"))
    }
}

fn leader(
    running: &Running,
    silence: Option<Duration>,
    found: &[Finding],
) -> Result<String, String> {
    let metrics = running.metrics();
    let is_silent = silence.is_none_or(|silence| silence > LEADERLESS_MAX);
    // A leader that can commit nothing in its term does not know what else is committed.
    let is_old = running.staleness().is_none_or(|age| age > BEHIND_MAX);
    let nobody = |f: &&Finding| match f.trouble {
        // Else scrapes go on, and nobody else takes pushes either.
        Trouble::NoQuorum | Trouble::NoLeader => is_silent || is_old,
        Trouble::LeaderUnreachable => true,
        _ => false,
    };
    if let Some(finding) = found.iter().find(nobody) {
        return Err(finding.to_string());
    }
    let Some(silence) = silence else { return Err("none heard of yet".to_owned()) };
    let membership = metrics.membership_config.membership();
    let name = |id: u64| {
        membership.get_node(&id).map_or_else(|| format!("node {id:016x}"), |m| m.name.clone())
    };
    match metrics.current_leader {
        _ if is_silent => Err(format!("none for {} s", silence.as_secs())),
        Some(id) => Ok(name(id)),
        None => Ok(format!(
            "an election is under way, {} ms since the last leader",
            silence.as_millis()
        )),
    }
}

fn caught_up(running: &Running) -> Result<String, String> {
    match (running.metrics().current_leader, running.staleness()) {
        (Some(id), Some(_)) if id == running.identity.node => Ok("leads".to_owned()),
        (Some(id), None) if id == running.identity.node => {
            Err("leads, and nothing is committed in its term yet".to_owned())
        }
        (_, Some(age)) if age <= BEHIND_MAX => Ok(format!("{} ms behind", age.as_millis())),
        (_, Some(age)) => Err(format!("{} s behind", age.as_secs())),
        (None, None) => Err("no leader has said yet how far the others are".to_owned()),
        (Some(_), None) => Err("the leader is too far ahead".to_owned()),
    }
}

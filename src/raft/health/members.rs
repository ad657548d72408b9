//! The members of the cluster as one replica sees them.

use std::time::Duration;

use crate::pb::v1;
use crate::raft::members::places::{Voter, place_for};
use crate::raft::node::running::Running;
use crate::raft::peers::followers::{alive, matched};
use crate::raft::types::Metrics;
use crate::telemetry::BuildInfo;
use crate::time::clock::{UnixNanos, rfc3339};

/// What a member is to the cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Role {
    Leader,
    Follower,
    Learner,
}

/// One member.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct MemberStatus {
    pub(crate) name: String,
    pub(crate) id: u64,
    pub(crate) address: String,
    pub(crate) role: Role,
    pub(crate) voter: bool,
    /// Whether it answers.
    pub(crate) reachable: bool,
    /// Whether it answers and takes what a leader sends.
    pub(crate) follows: bool,
    /// Since when it does not, if that is known.
    pub(crate) since: Option<UnixNanos>,
    /// Why it is not reachable, does not follow, or does not vote.
    pub(crate) detail: String,
    /// The newest log index that is known to be there.
    pub(crate) match_index: Option<u64>,
    /// Log entries that it lacks.
    pub(crate) lag: Option<u64>,
    /// Up to where it has applied the log, and what that came to; `None`: it does not say.
    pub(crate) applied: Option<(u64, u128)>,
    pub(crate) version: String,
}

impl MemberStatus {
    /// What keeps it from following, and since when.
    pub(super) fn trouble(&self) -> String {
        let since = self.since.map(|at| format!(" since {}", to_the_second(at)));
        let since = since.unwrap_or_default();
        let what = if self.reachable { "cannot follow" } else { "no answer" };
        format!("{}: {what}{since}: {}", self.name, self.detail)
    }
}

/// A time as people read it.
pub(super) fn to_the_second(UnixNanos(nanos): UnixNanos) -> String {
    rfc3339(UnixNanos(nanos - nanos.rem_euclid(1_000_000_000)))
}

/// All members, by name.
pub(in crate::raft) fn members(running: &Running, metrics: &Metrics) -> Vec<MemberStatus> {
    let membership = metrics.membership_config.membership();
    let ids: Vec<u64> = membership.nodes().map(|(id, _)| *id).collect();
    let mut members: Vec<_> = ids.iter().filter_map(|id| member(running, metrics, *id)).collect();
    members.sort_by(|a, b| (&a.name, a.id).cmp(&(&b.name, b.id)));
    // Only the leader knows for how long; it has made the change when that is over.
    let is_gone = |id| members.iter().any(|member| member.id == id && !member.reachable);
    let voters = Voter::all(membership, |id| is_gone(id).then_some(Duration::ZERO));
    let (wanted, policy) = (running.members.wanted(membership), running.members.policy());
    for learner in members.iter_mut().filter(|member| !member.voter && member.follows) {
        if let Err(waits) = place_for(&learner.name, &voters, wanted, policy.replace_after) {
            learner.detail = waits.to_string();
        }
    }
    members
}

fn member(running: &Running, metrics: &Metrics, id: u64) -> Option<MemberStatus> {
    let membership = metrics.membership_config.membership();
    let member = membership.get_node(&id)?;
    let is_me = id == running.identity.node;
    let leads = metrics.current_leader == Some(running.identity.node);
    let last = metrics.last_log_index.unwrap_or(0);
    let told = running.peer_table.report(id);
    let reachable = is_me || told.is_ok() || (leads && alive(metrics, id));
    let hindrance = match &told {
        _ if is_me => running.cannot_follow(),
        Ok(told) => Some(told.cannot_follow.clone()).filter(|why| !why.is_empty()),
        Err(why) => Some(why.clone()).filter(|_| !reachable),
    };
    let match_index = match (&told, matched(metrics, id)) {
        _ if is_me => Some(last),
        (_, Some(matched)) => Some(matched.index),
        (Ok(told), None) => Some(told.last_log_index),
        (Err(_), None) => None,
    };
    let voter = membership.voter_ids().any(|voter| voter == id);
    let since = running.peer_table.hindered_since(id).filter(|_| !is_me && hindrance.is_some());
    Some(MemberStatus {
        name: member.name.clone(),
        id,
        address: member.address.clone(),
        role: match (metrics.current_leader, voter) {
            (Some(leader), _) if leader == id => Role::Leader,
            (_, true) => Role::Follower,
            (_, false) => Role::Learner,
        },
        voter,
        reachable,
        follows: reachable && hindrance.is_none(),
        since: since.map(|since| {
            let elapsed = i64::try_from(since.elapsed().as_nanos()).unwrap_or(i64::MAX);
            UnixNanos(running.time.clock.now().0.saturating_sub(elapsed))
        }),
        detail: hindrance.unwrap_or_default(),
        match_index,
        lag: match_index.map(|index| last.saturating_sub(index)),
        applied: if is_me { Some(applied_here(running)) } else { told_applied(&told) },
        version: match told {
            _ if is_me => BuildInfo::current().version.to_owned(),
            Ok(told) => told.version,
            Err(_) => String::new(),
        },
    })
}

/// How many voters the cluster wants; 0: any number.
pub(in crate::raft) fn voters_wanted(running: &Running, metrics: &Metrics) -> usize {
    running.members.wanted(metrics.membership_config.membership())
}

/// Up to where the log is applied here, and what that came to.
pub(in crate::raft) fn applied_here(running: &Running) -> (u64, u128) {
    let (view, last_applied) = running.machine.view_at();
    (last_applied.index().unwrap_or(0), view.digest())
}

fn told_applied(told: &Result<v1::IdentifyResponse, String>) -> Option<(u64, u128)> {
    let told = told.as_ref().ok()?;
    Some((told.applied_index, u128::from_be_bytes(told.digest.as_ref().try_into().ok()?)))
}

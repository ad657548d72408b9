//! Whether a health issue is resolved. Pure.
//!
//! An issue also disappears from the diagnosis when a worse one supersedes it, or when this replica
//! can no longer observe it. Recovery therefore needs evidence of its own.

use std::collections::BTreeSet;

use crate::raft::health::SILENCE_MAX;
use crate::telemetry::HealthIssue;

use super::{BEHIND_MAX, DiskState, HealthInputs, following, voters};

/// The members whose own reports raise an issue. Only their later reports can clear it.
pub(in crate::raft::health) fn reporters(
    trouble: HealthIssue,
    facts: &HealthInputs,
) -> BTreeSet<u64> {
    match trouble {
        HealthIssue::Disagrees => facts.differing.clone(),
        HealthIssue::MemberRefuses => facts.rejecting.keys().copied().collect(),
        _ => BTreeSet::new(),
    }
}

/// Whether the inputs show that an issue, last raised by these `reporters`, is resolved.
pub(in crate::raft::health) fn is_resolved(
    trouble: HealthIssue,
    reporters: &BTreeSet<u64>,
    facts: &HealthInputs,
) -> bool {
    // Outside a cluster, the inputs about it are out of date.
    if facts.failure.is_some() || facts.removed.is_some() || facts.joining.is_some() {
        return false;
    }
    let mut reporters = facts.members.iter().filter(|member| reporters.contains(&member.id));
    let has_leader = facts.leader.is_some() && facts.leaderless_for <= SILENCE_MAX;
    let reaches_leader =
        has_leader && facts.members.iter().any(|m| Some(m.id) == facts.leader && m.reachable);
    let commits = has_leader
        && following(facts) > voters(facts).count() / 2
        && facts.uncommitted <= SILENCE_MAX;
    match trouble {
        HealthIssue::Failed | HealthIssue::Removed | HealthIssue::NoCluster => true,
        HealthIssue::ForeignReplica => facts.foreign.is_empty(),
        HealthIssue::NoLeader => has_leader,
        HealthIssue::NoQuorum => commits,
        HealthIssue::LeaderUnreachable => reaches_leader,
        HealthIssue::Slow => commits && reaches_leader && !facts.is_slow,
        HealthIssue::Behind if facts.is_leader => commits,
        HealthIssue::Behind => facts.behind.is_some_and(|behind| behind <= BEHIND_MAX),
        HealthIssue::DiskFull => facts.disk == DiskState::Enough,
        HealthIssue::NoRoom => reaches_leader && facts.disk != DiskState::FullEverywhere,
        HealthIssue::Unaudited => !facts.is_unaudited,
        HealthIssue::MemberDown => voters(facts).all(|member| member.follows),
        HealthIssue::TooFewVoters => voters(facts).count() >= facts.voters_wanted,
        HealthIssue::MemberRefuses => facts.rejecting.is_empty() && reporters.all(|m| m.reachable),
        HealthIssue::Disagrees => reporters.all(|member| facts.agreeing.contains(&member.id)),
    }
}

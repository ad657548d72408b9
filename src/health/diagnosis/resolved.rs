//! Whether a health issue is resolved. Pure.
//!
//! An issue also disappears from the diagnosis when a worse one supersedes it, or when this replica
//! can no longer observe it. Recovery therefore needs evidence of its own.

use std::collections::BTreeSet;

use super::{BEHIND_MAX, DiskState, HealthInputs, MemberStatus, can_commit, voters};
use crate::health::SILENCE_MAX;
use crate::quorum::Fault;
use crate::telemetry::HealthIssue;

/// The members whose own reports raise an issue. Only their later reports can clear it.
pub(in crate::health) fn reporters(issue: HealthIssue, inputs: &HealthInputs) -> BTreeSet<u64> {
    match issue {
        HealthIssue::Disagrees => inputs.differing.clone(),
        HealthIssue::MemberRefuses => inputs.rejecting.keys().copied().collect(),
        _ => BTreeSet::new(),
    }
}

/// Whether the inputs show that an issue, last raised by these `reporters`, is resolved.
pub(in crate::health) fn is_resolved(
    issue: HealthIssue,
    reporters: &BTreeSet<u64>,
    inputs: &HealthInputs,
) -> bool {
    // Outside a cluster, the inputs about it are out of date.
    if inputs.failure.is_some() || inputs.removed.is_some() || inputs.joining.is_some() {
        return false;
    }
    let mut reporters = inputs.members.iter().filter(|member| reporters.contains(&member.id));
    let has_leader = inputs.leader.is_some() && inputs.leaderless_for <= SILENCE_MAX;
    let reaches_leader =
        has_leader && inputs.members.iter().any(|m| Some(m.id) == inputs.leader && m.reachable);
    let commits = has_leader && can_commit(inputs) && inputs.uncommitted <= SILENCE_MAX;
    match issue {
        HealthIssue::Failed | HealthIssue::Removed | HealthIssue::NoCluster => true,
        HealthIssue::ForeignReplica => inputs.foreign.is_empty(),
        HealthIssue::NoLeader => has_leader,
        HealthIssue::NoQuorum => commits,
        HealthIssue::LeaderUnreachable => reaches_leader,
        HealthIssue::Slow => commits && reaches_leader && !inputs.is_slow,
        HealthIssue::Behind if inputs.is_leader => commits,
        HealthIssue::Behind => inputs.behind.is_some_and(|behind| behind <= BEHIND_MAX),
        HealthIssue::DiskStalled => {
            !matches!(inputs.own_fault(), Some(Fault::DiskWrites | Fault::DiskReads))
        }
        HealthIssue::LinkDown => {
            inputs.broken_links.is_empty() && voters(inputs).all(MemberStatus::follows)
        }
        HealthIssue::DiskFull => inputs.disk == DiskState::Enough,
        HealthIssue::NoRoom => reaches_leader && inputs.disk != DiskState::FullEverywhere,
        HealthIssue::MemoryLow => inputs.low_memory.is_none(),
        HealthIssue::PeerPortOpen => !inputs.is_peer_port_open,
        HealthIssue::Unaudited => !inputs.is_unaudited,
        HealthIssue::MemberDown => voters(inputs).all(MemberStatus::follows),
        HealthIssue::TooFewVoters => voters(inputs).count() >= inputs.target_voters,
        HealthIssue::MemberRefuses => inputs.rejecting.is_empty() && reporters.all(|m| m.reachable),
        HealthIssue::Disagrees => reporters.all(|member| inputs.agreeing.contains(&member.id)),
    }
}

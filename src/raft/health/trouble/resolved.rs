//! Whether a health issue is resolved. Pure.
//!
//! An issue also disappears from the diagnosis when a worse one supersedes it, or when this replica
//! can no longer observe it. Recovery therefore needs evidence of its own.

use std::collections::BTreeSet;

use crate::raft::health::SILENCE_MAX;
use crate::telemetry::Trouble;

use super::{BEHIND_MAX, Facts, Room, following, voters};

/// The members whose own reports raise an issue. Only their later reports can clear it.
pub(in crate::raft::health) fn reporters(trouble: Trouble, facts: &Facts) -> BTreeSet<u64> {
    match trouble {
        Trouble::Disagrees => facts.differing.clone(),
        Trouble::MemberRefuses => facts.refusing.keys().copied().collect(),
        _ => BTreeSet::new(),
    }
}

/// Whether the inputs show that an issue, last raised by these `reporters`, is resolved.
pub(in crate::raft::health) fn is_resolved(
    trouble: Trouble,
    reporters: &BTreeSet<u64>,
    facts: &Facts,
) -> bool {
    // Outside a cluster, the inputs about it are out of date.
    if facts.failure.is_some() || facts.removed.is_some() || facts.joins.is_some() {
        return false;
    }
    let mut reporters = facts.members.iter().filter(|member| reporters.contains(&member.id));
    let has_leader = facts.leader.is_some() && facts.silence <= SILENCE_MAX;
    let reaches_leader =
        has_leader && facts.members.iter().any(|m| Some(m.id) == facts.leader && m.reachable);
    let commits = has_leader
        && following(facts) > voters(facts).count() / 2
        && facts.uncommitted <= SILENCE_MAX;
    match trouble {
        Trouble::Failed | Trouble::Removed | Trouble::NoCluster => true,
        Trouble::ForeignReplica => facts.foreign.is_empty(),
        Trouble::NoLeader => has_leader,
        Trouble::NoQuorum => commits,
        Trouble::LeaderUnreachable => reaches_leader,
        Trouble::Slow => commits && reaches_leader && !facts.is_slow,
        Trouble::Behind if facts.is_leader => commits,
        Trouble::Behind => facts.behind.is_some_and(|behind| behind <= BEHIND_MAX),
        Trouble::DiskFull => facts.room == Room::Enough,
        Trouble::NoRoom => reaches_leader && facts.room != Room::Nowhere,
        Trouble::Unaudited => !facts.is_unaudited,
        Trouble::MemberDown => voters(facts).all(|member| member.follows),
        Trouble::TooFewVoters => voters(facts).count() >= facts.voters_wanted,
        Trouble::MemberRefuses => facts.refusing.is_empty() && reporters.all(|m| m.reachable),
        Trouble::Disagrees => reporters.all(|member| facts.agreeing.contains(&member.id)),
    }
}

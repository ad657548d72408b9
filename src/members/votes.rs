//! Sets the target voter count, and promotes learners.

use std::collections::BTreeSet;

use super::changes::Members;
use super::error::MembershipError::{self, Permanent, Retryable};
use super::lag::lag_reason;
use super::target::{effective_target, members_with_target, raise_target, stored_target};
use crate::limits::MEMBERS_MAX;
use crate::quorum::slots::VoterSlot;
use crate::raft::{Membership, MembershipChange, NodeId, Status};

impl Members {
    /// The target voter count of this membership; 0: every caught-up learner is promoted.
    pub(crate) fn target_voters(&self, membership: &Membership) -> usize {
        effective_target(membership, self.policy.expect)
    }

    /// Sets the target voter count. Also stores `keep`, the names given to `ctl member keep`, in
    /// the membership, unless it is empty.
    pub(super) async fn set_target_voters(
        &self,
        status: &Status,
        voters: usize,
        keep: Vec<String>,
    ) -> Result<(), MembershipError> {
        if !(1..=MEMBERS_MAX).contains(&voters) || keep.len() > MEMBERS_MAX {
            return Err(Permanent(format!("a cluster has 1 to {MEMBERS_MAX} voters")));
        }
        let membership = status.members();
        let knows_names = keep.is_empty() || membership.nodes().any(|(_, m)| m.kept_names == keep);
        if stored_target(membership) == voters && knows_names {
            return Ok(());
        }
        let mut updated = members_with_target(membership.nodes(), voters);
        for member in updated.values_mut().filter(|_| !keep.is_empty()) {
            member.kept_names.clone_from(&keep);
        }
        self.submit(status, MembershipChange::SetNodes(updated)).await?;
        tracing::info!(voters, "target voter count changed");
        Ok(())
    }

    /// Promotes a learner, replacing any member of the same name. Without a `slot` the promotion is an
    /// operator's, and raises the target voter count if needed.
    pub(super) async fn promote(
        &self,
        status: &Status,
        id: u64,
        slot: Option<VoterSlot>,
    ) -> Result<(), MembershipError> {
        let membership = status.members();
        let node = NodeId(id);
        let unknown = || Permanent(format!("node {node} is not a member"));
        let name = &membership.get_node(&id).ok_or_else(unknown)?.name;
        let voters: BTreeSet<u64> = membership.voter_ids().collect();
        if voters.contains(&id) {
            return Ok(());
        }
        if let Some(lag) = self.capacities.too_small(id).or_else(|| lag_reason(status, id)) {
            return Err(Retryable(format!("{name} (node {node}) cannot vote yet: {lag}")));
        }
        let same_name = membership.nodes().filter(|(other, m)| **other != id && m.name == *name);
        let (mut old_voters, old_learners): (BTreeSet<u64>, BTreeSet<u64>) =
            same_name.map(|(other, _)| *other).partition(|other| voters.contains(other));
        if let Some(VoterSlot::Replacing(dead)) = slot {
            old_voters.insert(dead);
        }
        let new_voters: Vec<u64> = voters.difference(&old_voters).copied().chain([id]).collect();
        self.check_quorum(&new_voters, false, &format!("with {name} among the voters")).await?;
        let target = self.target_voters(membership);
        let target = if slot.is_none() { raise_target(target, new_voters.len()) } else { target };
        let mut changes = vec![
            MembershipChange::SetNodes(members_with_target(membership.nodes(), target)),
            MembershipChange::AddVoterIds(BTreeSet::from([id])),
        ];
        let replaced = old_voters.iter().filter_map(|old| membership.get_node(old));
        let replaced: Vec<_> = replaced.map(ToString::to_string).collect();
        if !old_voters.is_empty() {
            changes.push(MembershipChange::RemoveVoters(old_voters));
        }
        if !old_learners.is_empty() {
            changes.push(MembershipChange::RemoveNodes(old_learners));
        }
        self.submit(status, MembershipChange::Batch(changes)).await?;
        tracing::info!(%node, name, replaced = replaced.join(", "), "learner promoted to voter");
        Ok(())
    }
}

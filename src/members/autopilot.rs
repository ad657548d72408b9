//! Automatic membership changes: the leader promotes learners that have caught up, and removes dead members.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use super::changes::Members;
use super::error::MembershipError;
use super::lag::lag_reason;
use super::target::stored_target;
use crate::pb::v1::change_members_request::Change;
use crate::quorum::slots::{VoterSlot, slot_for};
use crate::raft::{Membership, MembershipChange, Status, voters_of};
use crate::runtime::LogThrottle;

const INTERVAL: Duration = Duration::from_millis(250);
/// How long a learner has to keep up before it becomes a voter.
pub(crate) const STABLE_FOR: Duration = Duration::from_millis(500);

/// When dead members are removed (`--cluster.dead-member-timeout`, `--cluster.voters-min`).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct CleanUp {
    /// How long a member must have been down.
    pub(crate) after: Duration,
    /// Voters are never removed below this count.
    pub(crate) voters_min: usize,
}

/// Makes the changes that are due while this replica is the leader.
pub(crate) async fn run(members: Arc<Members>, clean_up: Option<CleanUp>) {
    let mut ticks = members.raft.ticks.every(INTERVAL);
    let mut autopilot = Autopilot { members: &members, clean_up, caught_up: BTreeMap::new() };
    let log_throttle = LogThrottle::default();
    loop {
        ticks.tick().await;
        let status = members.raft.status();
        if !status.is_leader() {
            autopilot.caught_up.clear();
            continue;
        }
        if let Err(err) = autopilot.step(&status).await
            && log_throttle.is_due(&err.to_string())
        {
            tracing::warn!(err = %err, "automatic membership change failed; retrying");
        }
    }
}

/// The autopilot's state during one leadership.
struct Autopilot<'a> {
    members: &'a Members,
    clean_up: Option<CleanUp>,
    /// Since when each learner has been caught up.
    caught_up: BTreeMap<u64, Instant>,
}

impl Autopilot<'_> {
    /// Makes the most urgent change that is due, if any is.
    async fn step(&mut self, status: &Status) -> Result<(), MembershipError> {
        let members = self.members;
        let membership = status.members();
        let is_joint = membership.get_joint_config().len() > 1;
        if !is_joint {
            self.observe(status);
        }
        // Without a quorum, or during another change, each attempt would only produce a log line.
        if !members.raft.has_quorum() || status.committed_membership != status.membership {
            return Ok(());
        }
        let target = members.target_voters(membership);
        let lacks_target = stored_target(membership) == 0 && target > 0;
        let promotion = self.next_promotion(membership);
        if is_joint || lacks_target || promotion.is_some() {
            // A change by this leader holds the lock until it is complete, so these cannot interfere.
            let Some((_guard, now)) = members.lock_if_unchanged(status).await? else {
                return Ok(());
            };
            return match promotion {
                // This completes the change that an earlier leader has left.
                _ if is_joint => {
                    members.submit(&now, MembershipChange::AddVoterIds([].into())).await
                }
                Some((VoterSlot::Replacing(dead), _)) if now.is_alive(dead) => Ok(()),
                Some((slot, id)) if !lacks_target => members.promote(&now, id, Some(slot)).await,
                _ => members.set_target_voters(&now, target, Vec::new()).await,
            };
        }
        let Some(CleanUp { after, voters_min }) = self.clean_up else { return Ok(()) };
        let voters: BTreeSet<u64> = membership.voter_ids().collect();
        let is_dead = |id: &u64| members.observer.down_for(*id).is_some_and(|time| time >= after);
        let may_go = |id: &u64| !voters.contains(id) || voters.len() > voters_min;
        let dead = membership.nodes().map(|(id, _)| *id).filter(is_dead).find(may_go);
        let Some(id) = dead else { return Ok(()) };
        members.change_as_leader(Change::Remove(id)).await
    }

    /// The highest-priority slot that a stable learner can take, and that learner.
    fn next_promotion(&self, membership: &Membership) -> Option<(VoterSlot, u64)> {
        let Members { observer, policy, .. } = self.members;
        let voters = voters_of(membership, |id| observer.down_for(id));
        let mut invited = self.members.invited_learners(membership);
        invited.retain(|id| {
            observer.down_for(*id).is_none_or(|time| time < self.members.raft.timing.alive_for())
        });
        let target = self.members.target_voters(membership);
        let stable = self.caught_up.iter().filter(|(_, since)| since.elapsed() >= STABLE_FOR);
        let slots = stable.filter_map(|(id, _)| {
            let reserved = if invited.contains(id) { 0 } else { invited.len() };
            // Slots reserved for invited learners must not reduce it to 0, which means unlimited.
            let target = if target == 0 { 0 } else { target.saturating_sub(reserved).max(1) };
            let name = &membership.get_node(id)?.name;
            Some((slot_for(name, &voters, target, policy.replace_after).ok()?, *id))
        });
        slots.min()
    }

    /// Updates which learners are caught up.
    fn observe(&mut self, status: &Status) {
        let membership = status.members();
        let now = Instant::now();
        let Members { observer, capacities, .. } = self.members;
        let helps = |id: u64| {
            let quorum = observer.quorum(status);
            let fault = quorum.member(id).and_then(|it| quorum.fault_of(it));
            fault.is_none_or(|fault| fault.leaves() >= quorum.ability_now())
        };
        let caught_up = |id: u64| {
            lag_reason(status, id).or_else(|| capacities.too_small(id)).is_none() && helps(id)
        };
        let learners: BTreeSet<u64> = membership.non_write_voter_ids().collect();
        self.caught_up.retain(|id, _| learners.contains(id) && caught_up(*id));
        for id in learners.into_iter().filter(|id| caught_up(*id)) {
            self.caught_up.entry(id).or_insert(now);
        }
    }
}

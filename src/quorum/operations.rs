//! Whether a membership change, a transfer, a shutdown or a rollout is safe.

use std::time::Duration;

use super::fault::{Ability, Fault};
use super::model::{Evidence, Quorum, majority};

/// Why the voters must not change.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Objection {
    #[error("no voter would remain, so the cluster would lose its quorum; keep at least one voter")]
    NoVoter,
    #[error(
        "{up} of the {all} remaining voters are reachable and replicating, and {} with working links \
         are needed, so the cluster would lose its quorum; start or repair the others first",
        majority(*.all)
    )]
    LosesQuorum { up: usize, all: usize },
    #[error("the cluster has no leader with a quorum; start its other members, with their disks")]
    NoQuorum,
    /// The only objection that an operator can override.
    #[error(
        "pushes would depend on a voter that is full, faulty, stopping or only just recovered; see \
         `quorumgate ctl status` and repair it first, or force a removal with --force"
    )]
    RisksPushes,
}

impl Quorum {
    /// The ids of the voters other than `id`.
    pub(crate) fn voters_except(&self, id: u64) -> Vec<u64> {
        self.voters().map(|voter| voter.id).filter(|voter| *voter != id).collect()
    }

    /// What the cluster can do while it changes to `voters`, which needs the old and the new quorum, and
    /// under which leaders.
    pub(crate) fn during_change(&self, voters: &[u64]) -> (Ability, Vec<u64>) {
        let after = self.with_voters(voters);
        let ability = |id: &u64| self.ability_under(*id).min(after.ability_under(*id));
        let stays = self.leader.filter(|leader| voters.contains(leader));
        let mut leaders = stays.map_or_else(|| voters.to_vec(), |leader| vec![leader]);
        let best = leaders.iter().map(ability).max().unwrap_or(Ability::Nothing);
        leaders.retain(|id| ability(id) == best);
        (best, leaders)
    }

    /// Checks a change to exactly these voters.
    pub(crate) fn check_change(&self, voters: &[u64], force: bool) -> Result<(), Objection> {
        let (during, _) = self.during_change(voters);
        let (after, reliable) = (self.with_voters(voters), self.reliable());
        let has_quorum = self.ability_now() >= Ability::Commit;
        let is_worse = during < self.ability_now()
            || voters.len() < self.voters().count()
                && reliable.with_voters(voters).ability() < reliable.ability();
        if voters.is_empty() {
            Err(Objection::NoVoter)
        } else if after.ability() < Ability::Commit || has_quorum && during < Ability::Commit {
            let up = after.voters().filter(|voter| after.is_up(voter)).count();
            Err(Objection::LosesQuorum { up, all: voters.len() })
        } else if !has_quorum {
            Err(Objection::NoQuorum)
        } else if is_worse && !force {
            Err(Objection::RisksPushes)
        } else {
            Ok(())
        }
    }

    /// Checks the removal of these members, one after another.
    pub(crate) fn check_removals(&self, ids: &[u64], force: bool) -> Result<(), Objection> {
        let Some((id, later)) = ids.split_first() else { return Ok(()) };
        let rest = self.voters_except(*id);
        self.check_change(&rest, force)?;
        let leader = self.during_change(&rest).1.into_iter().max_by_key(|it| !later.contains(it));
        Quorum { leader, ..self.with_voters(&rest) }.check_removals(later, force)
    }

    /// Whether the cluster can do as much under this voter as it does now.
    pub(crate) fn can_take_over(&self, voter: &Evidence) -> bool {
        !voter.is_stopping && self.ability_under(voter.id) >= self.ability_now()
    }

    /// The best next leader among the live voters that `rank` accepts. The rank breaks a tie.
    pub(crate) fn successor<R: Ord>(&self, rank: impl Fn(&Evidence) -> Option<R>) -> Option<u64> {
        let others = self.voters().filter(|it| Some(it.id) != self.leader && it.is_alive);
        let ranked = others.filter_map(|it| {
            let health = (!it.is_stopping, self.is_up(it), !it.is_unsteady);
            Some((self.ability_under(it.id), health, rank(it)?, it.id))
        });
        ranked.max().map(|(.., id)| id)
    }

    /// The fault of the leader's disk or links that a transfer to `voter` would work around.
    pub(crate) fn reason_to_step_down(&self, voter: &Evidence) -> Option<Fault> {
        let leader = self.member(self.leader?)?;
        let theirs = self.support(voter.id);
        // Judged like a candidate, because followers need new connections to the leader, too.
        let own =
            self.support(leader.id).min(Quorum { leader: None, ..self.clone() }.support(leader.id));
        let disk = leader.fault.filter(|it| matches!(it, Fault::DiskWrites | Fault::DiskReads));
        // A live voter acknowledges heartbeats, so no election would replace this leader.
        let link = leader.links.values().copied().max_by_key(|it| it.leaves());
        let fault = disk.or_else(|| link.filter(|_| own < theirs));
        fault.filter(|_| {
            voter.fault.is_none() && theirs >= Ability::Commit && self.can_take_over(voter)
        })
    }

    /// Whether the others can reliably do without this voter what the cluster can do with it.
    pub(crate) fn can_spare(&self, id: u64) -> bool {
        self.reliable().without(|it| it.id == id).ability() >= self.ability().max(Ability::Commit)
    }

    /// The members that have not acknowledged the leader within `limit`, provided that a majority has.
    pub(crate) fn silent_members(&self, limit: Duration) -> Vec<u64> {
        let responds = |it: &Evidence| it.last_ack.is_some_and(|age| age < limit);
        let silent = self.members.iter().filter(|it| !responds(it) && self.is_majority(responds));
        silent.map(|it| it.id).collect()
    }

    /// Whether a stopping voter should keep running. The voters in `lost` are not expected back, and
    /// those in `later` began to stop after it. `target` is the target voter count.
    pub(crate) fn must_wait(&self, id: u64, lost: &[u64], later: &[u64], target: usize) -> bool {
        let mut staying = self.clone();
        for member in &mut staying.members {
            member.is_stopping &= !later.contains(&member.id);
        }
        let is_leaving = |it: &Evidence| {
            it.id == id || lost.contains(&it.id) || it.is_stopping && self.is_up(it)
        };
        // With fewer than three voters, no wait ends in a quorum that can spare one.
        self.voters().count().max(target) >= 3
            && self.voters().any(|voter| voter.id == id)
            && self.is_majority(|voter| !lost.contains(&voter.id))
            && !self.voters().all(is_leaving)
            && !staying.can_spare(id)
    }

    /// The first voter that cannot be spared, if only those in `order` stay and restart in that order.
    /// A restart is assumed to repair a voter, so a rollout may begin with those that are down.
    pub(crate) fn first_unsafe_restart(&self, order: &[u64]) -> Option<u64> {
        let needed = self.ability().max(Ability::Commit);
        let mut rest = self.reliable().with_voters(order);
        order.iter().copied().find(|id| {
            let fault = rest.member(*id).and_then(|it| it.fault);
            if fault.is_none_or(|it| it.leaves() >= needed) {
                return rest.without(|it| it.id == *id).ability() < needed;
            }
            // The links of a voter that runs stay broken.
            let was_down = self.member(*id).is_some_and(|it| it.fault.is_some());
            for member in &mut rest.members {
                member.links.retain(|other, _| !was_down || ![member.id, *other].contains(id));
                if member.id == *id {
                    (member.fault, member.is_full) = (None, false);
                }
            }
            false
        })
    }
}

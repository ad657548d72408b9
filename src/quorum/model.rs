//! The evidence about a cluster, and the abilities that follow from it.

use std::collections::BTreeMap;
use std::time::Duration;

use super::fault::{Ability, Fault};

/// How many of this many voters form a quorum.
pub(crate) fn majority(voters: usize) -> usize {
    voters / 2 + 1
}

/// What is known about one member.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[expect(clippy::struct_excessive_bools, reason = "independent observations")]
pub(crate) struct Evidence {
    pub(crate) id: u64,
    pub(crate) is_voter: bool,
    /// The fault that it has under any leader.
    pub(crate) fault: Option<Fault>,
    /// The faults of its links in either direction, by the other member's id.
    pub(crate) links: BTreeMap<u64, Fault>,
    /// The age of the newest heartbeat that it has acknowledged. Only the leader knows it.
    pub(crate) last_ack: Option<Duration>,
    /// Whether that heartbeat is recent.
    pub(crate) is_alive: bool,
    /// Whether it has too little disk space to accept pushes as the leader.
    pub(crate) is_full: bool,
    pub(crate) is_stopping: bool,
    /// Whether its health has not lasted long enough to rely on it.
    pub(crate) is_unsteady: bool,
}

/// One replica's evidence about all members. A joint configuration counts as one set of voters.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Quorum {
    pub(crate) leader: Option<u64>,
    pub(crate) members: Vec<Evidence>,
}

impl Quorum {
    pub(crate) fn member(&self, id: u64) -> Option<&Evidence> {
        self.members.iter().find(|member| member.id == id)
    }

    pub(crate) fn voters(&self) -> impl Iterator<Item = &Evidence> + Clone {
        self.members.iter().filter(|member| member.is_voter)
    }

    pub(crate) fn is_majority(&self, counts: impl Fn(&Evidence) -> bool) -> bool {
        self.voters().filter(|voter| counts(voter)).count() >= majority(self.voters().count())
    }

    /// Why a member does not count as up: its own fault, or that of its link to the leader, or to
    /// a majority while there is none.
    pub(crate) fn fault_of(&self, member: &Evidence) -> Option<Fault> {
        let link = match self.leader {
            Some(leader) => member.links.get(&leader).copied(),
            None => self.isolation(member.id),
        };
        member.fault.filter(|it| !it.is_latent()).or(link).or(member.fault)
    }

    /// The fault that keeps a member's log entries from a majority, although it may get their votes.
    pub(crate) fn isolation(&self, id: u64) -> Option<Fault> {
        let fault = |voter: &Evidence| {
            voter.links.get(&id).copied().filter(|it| matches!(it, Fault::Link | Fault::Connect))
        };
        self.voters().find_map(fault).filter(|_| !self.is_majority(|it| fault(it).is_none()))
    }

    pub(crate) fn is_up(&self, member: &Evidence) -> bool {
        self.fault_of(member).is_none()
    }

    /// What the cluster can do under its best leader.
    pub(crate) fn ability(&self) -> Ability {
        self.voters().map(|voter| self.ability_under(voter.id)).max().unwrap_or(Ability::Nothing)
    }

    /// What the cluster can do under its present leader.
    pub(crate) fn ability_now(&self) -> Ability {
        self.leader.map_or(Ability::Nothing, |leader| self.ability_under(leader))
    }

    pub(crate) fn ability_under(&self, leader: u64) -> Ability {
        let is_full = self.member(leader).is_some_and(|it| it.is_full);
        self.support(leader).min(if is_full { Ability::Commit } else { Ability::AcceptPushes })
    }

    /// What a majority that includes `leader` can replicate.
    pub(crate) fn support(&self, leader: u64) -> Ability {
        let own = self.voters().find(|it| it.id == leader).map(|it| self.contribution(it, leader));
        let is_reached = |ability: &Ability| {
            own >= Some(*ability)
                && self.is_majority(|it| self.contribution(it, leader) >= *ability)
        };
        let abilities = [Ability::AcceptPushes, Ability::Commit, Ability::Elect];
        abilities.into_iter().find(is_reached).unwrap_or(Ability::Nothing)
    }

    /// What one voter helps `leader` to do.
    fn contribution(&self, voter: &Evidence, leader: u64) -> Ability {
        let is_new = self.leader != Some(leader);
        let link = match voter.links.get(&leader) {
            None => Ability::AcceptPushes,
            Some(Fault::Lag) if !is_new => Ability::AcceptPushes,
            Some(fault) if fault.is_latent() && is_new => Ability::Elect,
            Some(fault) => fault.leaves(),
        };
        // A full disk explains a lag. A voter that is catching up lags under any leader, so only the lag
        // of all points to the leader.
        let lags = self.leader.and_then(|it| voter.links.get(&it)) == Some(&Fault::Lag)
            && voter.fault != Some(Fault::Space);
        let is_leaders_fault = || {
            is_new
                && self.ability_now() < Ability::Commit
                && !self.voters().any(|it| Some(it.id) != self.leader && self.is_up(it))
        };
        let lag = (lags && !is_leaders_fault()).then_some(Fault::Lag);
        voter.fault.into_iter().chain(lag).map(Fault::leaves).fold(link, Ability::min)
    }

    /// The same cluster after these members have failed.
    pub(crate) fn without(&self, fails: impl Fn(&Evidence) -> bool) -> Quorum {
        let mut rest = self.clone();
        for member in rest.members.iter_mut().filter(|member| fails(member)) {
            member.fault = Some(Fault::Unreachable);
        }
        rest
    }

    /// The same cluster with exactly these voters.
    pub(crate) fn with_voters(&self, voters: &[u64]) -> Quorum {
        let mut changed = self.clone();
        for member in &mut changed.members {
            member.is_voter = voters.contains(&member.id);
        }
        changed
    }

    /// What a failover can rely on. A full disk reliably commits deletes.
    pub(crate) fn reliable(&self) -> Quorum {
        let is_doubtful = |it: &Evidence| {
            it.is_stopping
                || it.is_unsteady
                || self.fault_of(it).is_some_and(|it| it != Fault::Space)
        };
        Quorum { leader: None, ..self.without(is_doubtful) }
    }

    /// How many voters may fail, so that the rest still accepts pushes. Assumes that the best leaders fail.
    pub(crate) fn failure_tolerance(&self) -> usize {
        let rest = self.reliable();
        let leaders = rest.voters().filter(|it| rest.ability_under(it.id) == Ability::AcceptPushes);
        let spare = |leader: &Evidence| {
            let helps = |it: &&Evidence| rest.contribution(it, leader.id) == Ability::AcceptPushes;
            rest.voters().filter(helps).count() - majority(rest.voters().count())
        };
        let spares: Vec<usize> = leaders.map(spare).collect();
        let survives = |failed: &usize| spares.iter().filter(|it| *it >= failed).count() > *failed;
        (1..spares.len()).take_while(survives).count()
    }
}

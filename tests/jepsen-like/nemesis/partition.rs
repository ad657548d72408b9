//! Network partitions, in topologies that are known to have broken other systems.

use serde::{Deserialize, Serialize};

use super::targets::{Role, Selector, Targets};
use super::{Affected, InjectError, Nemesis};
use crate::net::Cut;
use crate::random::Random;
use crate::replica::StepId;
use crate::world::World;

/// The topology of a partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Split {
    /// The leader is cut off in both directions.
    IsolateLeader,
    IsolateAny,
    /// A minority on one side and a majority on the other.
    Halves,
    /// Two halves that cannot reach each other, and one replica that reaches all.
    Bridge,
    /// Each replica reaches only its two neighbours.
    Ring,
    /// The leader's outgoing traffic is dropped.
    LeaderNoEgress,
    /// The leader's incoming traffic is dropped.
    LeaderNoIngress,
    /// Every replica is isolated.
    All,
}

pub(super) struct Partition {
    split: Split,
    draw: u64,
    holder: StepId,
}

impl Partition {
    pub(super) fn new(split: Split, draw: u64, holder: StepId) -> Partition {
        Partition { split, draw, holder }
    }

    fn select(&self, role: Role, world: &World) -> Result<usize, InjectError> {
        Ok(Selector { role, draw: self.draw }.resolve(world)?[0])
    }

    fn cuts(&self, world: &World) -> Result<Vec<Cut>, InjectError> {
        let count = world.founders;
        let mut order: Vec<usize> = (0..count).collect();
        Random::new(self.draw).shuffle(&mut order);
        let position = |replica: usize| order.iter().position(|at| *at == replica).unwrap();
        let leader = match self.split {
            Split::IsolateLeader | Split::LeaderNoEgress | Split::LeaderNoIngress => {
                self.select(Role::Leader, world)?
            }
            Split::IsolateAny => self.select(Role::Any, world)?,
            Split::Halves | Split::Bridge | Split::Ring | Split::All => 0,
        };
        let half = (count - 1) / 2;
        // Whether what `from` sends to `to` is lost.
        let lost = |from: usize, to: usize| match self.split {
            Split::IsolateLeader | Split::IsolateAny => from == leader || to == leader,
            Split::LeaderNoEgress => from == leader,
            Split::LeaderNoIngress => to == leader,
            Split::Halves => (position(from) < half) != (position(to) < half),
            Split::Bridge => {
                let side = |replica: usize| position(replica).cmp(&half);
                position(from) != half && position(to) != half && side(from) != side(to)
            }
            Split::Ring => {
                let apart = position(from).abs_diff(position(to));
                apart != 1 && apart != count - 1
            }
            Split::All => true,
        };
        // A spare replica shares the side of the last founder in `order`.
        let all = 0..world.count();
        let links = all.clone().flat_map(|from| all.clone().map(move |to| (from, to)));
        let as_founder = |replica: usize| if replica < count { replica } else { order[count - 1] };
        let cuts = links
            .filter(|(from, to)| {
                let (a, b) = (as_founder(*from), as_founder(*to));
                from != to && a != b && lost(a, b)
            })
            .map(|(from, to)| Cut::Link { from, to });
        Ok(cuts.collect())
    }
}

/// The replicas that have no two-way links to a majority.
pub(crate) fn minority(cuts: &[Cut], founders: usize) -> Vec<usize> {
    let cut = |from: usize, to: usize| cuts.contains(&Cut::Link { from, to });
    let sees =
        |one: usize| (0..founders).filter(|other| !cut(one, *other) && !cut(*other, one)).count();
    (0..founders).filter(|one| sees(*one) * 2 <= founders).collect()
}

impl Nemesis for Partition {
    fn inject(&mut self, world: &mut World) -> Result<Affected, InjectError> {
        let cuts = self.cuts(world)?;
        // A ring of three has no links to cut.
        if cuts.is_empty() {
            return Err(InjectError::NoTarget);
        }
        let minority = minority(&cuts, world.founders);
        let cut_off = |replica: &usize| {
            cuts.iter().any(
                |cut| matches!(cut, Cut::Link { from, to } if from == replica || to == replica),
            )
        };
        let on = (0..world.founders).filter(cut_off).collect();
        world.cut(self.holder, cuts)?;
        Ok(Affected { on, minority })
    }

    fn fired(&mut self, world: &mut World) -> Result<String, String> {
        match world.blocked(self.holder) {
            0 => Err("no packet was blocked".to_owned()),
            packets => Ok(format!("{packets} packets blocked")),
        }
    }

    fn heal(&mut self, world: &mut World) -> Result<(), String> {
        world.uncut(self.holder);
        Ok(())
    }
}

/// Blocks client traffic to the targets.
pub(super) struct NoClients {
    hit: Targets,
}

impl NoClients {
    pub(super) fn new(hit: Targets) -> NoClients {
        NoClients { hit }
    }
}

impl Nemesis for NoClients {
    fn inject(&mut self, world: &mut World) -> Result<Affected, InjectError> {
        self.hit.resolve(world)?;
        let cuts = self.hit.on.iter().map(|to| Cut::Clients { to: *to }).collect();
        world.cut(self.hit.holder, cuts)?;
        Ok(Affected::on(self.hit.on.clone()))
    }

    fn fired(&mut self, world: &mut World) -> Result<String, String> {
        match world.blocked(self.hit.holder) {
            0 => Err("no packet was blocked".to_owned()),
            packets => Ok(format!("{packets} packets blocked")),
        }
    }

    fn heal(&mut self, world: &mut World) -> Result<(), String> {
        world.uncut(self.hit.holder);
        Ok(())
    }
}

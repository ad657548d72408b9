//! Removes, adds and replaces members under load.

use std::time::Duration;

use super::targets::Targets;
use super::{Affected, InjectError, Nemesis};
use crate::replica::StepId;
use crate::support::eventually;
use crate::world::World;

const CHANGE_LIMIT: Duration = Duration::from_secs(15);

/// Removes a member, and only then kills its process, which a majority may need until then.
fn remove(world: &mut World, holder: StepId, number: usize) -> Result<(), String> {
    let mut response = String::new();
    let removed = eventually(CHANGE_LIMIT, || {
        world.poll();
        response = world.request_removal(number)?;
        world.agrees(number, false).then_some(())
    });
    removed.ok_or_else(|| format!("{} was not removed: {response}", world.name(number)))?;
    world.kill(holder, &[number]);
    Ok(())
}

/// Joins a replica with an empty disk, and waits until it is a voter.
fn join(world: &mut World, holder: StepId, number: usize) -> Result<(), String> {
    world.kill(holder, &[number]);
    world.wipe(number)?;
    world.replicas[number].pending_removal = false;
    world.revive(holder, &[number]);
    let mut response = None;
    let votes = eventually(CHANGE_LIMIT, || {
        world.poll();
        // It may exceed the target voter count, which requires an explicit promotion.
        if !world.agrees(number, true) {
            response = world.request_promotion(number);
            return None;
        }
        Some(())
    });
    votes.ok_or_else(|| format!("{} did not become a voter: {response:?}", world.name(number)))
}

pub(super) struct Remove {
    hit: Targets,
}

impl Remove {
    pub(super) fn new(hit: Targets) -> Remove {
        Remove { hit }
    }
}

impl Nemesis for Remove {
    fn inject(&mut self, world: &mut World) -> Result<Affected, InjectError> {
        self.hit.resolve(world)?;
        // The replica will rejoin with an empty disk.
        world.await_full_redundancy()?;
        world.excuse(self.hit.holder, &self.hit.on);
        for number in self.hit.on.clone() {
            remove(world, self.hit.holder, number)?;
        }
        Ok(Affected::on(self.hit.on.clone()))
    }

    fn fired(&mut self, world: &mut World) -> Result<String, String> {
        Ok(format!("{} is no longer a member", world.names(&self.hit.on)))
    }

    fn heal(&mut self, world: &mut World) -> Result<(), String> {
        world.end_excuse(self.hit.holder);
        for number in self.hit.on.clone() {
            join(world, self.hit.holder, number)?;
        }
        Ok(())
    }
}

/// The number of the spare replica, which is not a founder.
fn spare(world: &World) -> usize {
    world.founders
}

/// The spare replica, unless another fault is using it or failed to remove it.
fn free_spare(world: &World) -> Result<usize, InjectError> {
    let spare = spare(world);
    let free = !world.replicas[spare].is_running() && world.agrees(spare, false);
    if free { Ok(spare) } else { Err(InjectError::NoTarget) }
}

/// Removes the spare replica, or marks it for later removal. The next step may start it again.
fn remove_spare(world: &mut World, holder: StepId, spare: usize) -> Result<(), String> {
    world.excuse(holder, &[spare]);
    let removed = remove(world, holder, spare);
    world.replicas[spare].pending_removal = removed.is_err();
    world.end_excuse(holder);
    world.replicas[spare].down.remove(&holder);
    removed
}

pub(super) struct Add {
    holder: StepId,
}

impl Add {
    pub(super) fn new(holder: StepId) -> Add {
        Add { holder }
    }
}

impl Nemesis for Add {
    fn inject(&mut self, world: &mut World) -> Result<Affected, InjectError> {
        let spare = free_spare(world)?;
        join(world, self.holder, spare)?;
        Ok(Affected::on(vec![spare]))
    }

    fn fired(&mut self, world: &mut World) -> Result<String, String> {
        Ok(format!("{} is a voter", world.name(spare(world))))
    }

    fn heal(&mut self, world: &mut World) -> Result<(), String> {
        let spare = spare(world);
        remove_spare(world, self.holder, spare)
    }
}

pub(super) struct Replace {
    hit: Targets,
}

impl Replace {
    pub(super) fn new(hit: Targets) -> Replace {
        Replace { hit }
    }
}

impl Nemesis for Replace {
    fn inject(&mut self, world: &mut World) -> Result<Affected, InjectError> {
        self.hit.resolve(world)?;
        let (spare, removed) = (free_spare(world)?, self.hit.on[0]);
        // The replica will rejoin with an empty disk.
        world.await_full_redundancy()?;
        world.kill(self.hit.holder, &[removed]);
        join(world, self.hit.holder, spare)?;
        remove(world, self.hit.holder, removed)?;
        Ok(Affected::on(vec![removed, spare]))
    }

    fn fired(&mut self, world: &mut World) -> Result<String, String> {
        Ok(format!("{} replaced {}", world.name(spare(world)), world.names(&self.hit.on)))
    }

    fn heal(&mut self, world: &mut World) -> Result<(), String> {
        let (spare, removed) = (spare(world), self.hit.on[0]);
        let joined = join(world, self.hit.holder, removed);
        remove_spare(world, self.hit.holder, spare).and(joined)
    }
}

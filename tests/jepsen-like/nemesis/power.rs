//! Power cuts: the process dies and its unsynced data is lost.

use std::time::Duration;

use super::targets::Targets;
use super::{Affected, InjectError, Nemesis, transfer};
use crate::disk;
use crate::failpoints;
use crate::replica::StepId;
use crate::support::eventually;
use crate::world::World;

/// How long a process may take to reach its failpoint.
const FAILPOINT_WAIT: Duration = Duration::from_secs(15);
const OTHERS_WAIT: Duration = Duration::from_millis(1500);

/// Cuts and restores the power of these replicas without restarting them. Returns how many file
/// systems rejected a write in between.
fn cut(world: &mut World, holder: StepId, on: &[usize]) -> Result<usize, String> {
    for number in on {
        world.replicas[*number].disk.unfreeze();
    }
    let disks: Vec<&disk::Disk> = on.iter().map(|number| &world.replicas[*number].disk).collect();
    disk::cut_power(&disks)?;
    let dead = disks.iter().filter(|disk| std::fs::write(disk.sibling_path("probe"), "x").is_err());
    let dead = dead.count();
    world.kill(holder, on);
    for number in on {
        world.replicas[*number].disk.power_on()?;
    }
    Ok(dead)
}

/// Starts these replicas, waits until they die at a failpoint, and cuts their power. Returns how many
/// died there. `provoke` triggers a failpoint that the replicas would not reach by themselves.
pub(crate) fn crash_at(
    world: &mut World,
    holder: StepId,
    on: &[usize],
    failpoint: &str,
    provoke: impl FnOnce(&mut World) -> Result<(), String>,
) -> Result<usize, String> {
    world.excuse(holder, on);
    for number in on {
        let variable = ("FAILPOINTS".to_owned(), format!("{failpoint}=panic"));
        world.replicas[*number].environment.push(variable);
    }
    world.revive(holder, on);
    let provoked = provoke(world);
    let died = |world: &mut World| {
        world.poll();
        on.iter().filter(|number| !world.replicas[**number].is_running()).count()
    };
    let mut count = eventually(FAILPOINT_WAIT, || Some(died(world)).filter(|died| *died > 0));
    if count.is_some() {
        // The others may reach the failpoint a little later, or never.
        eventually(OTHERS_WAIT, || (died(world) == on.len()).then_some(()));
        count = Some(died(world));
    }
    for number in on {
        world.replicas[*number].environment.retain(|(name, _)| name != "FAILPOINTS");
    }
    cut(world, holder, on)?;
    world.end_excuse(holder);
    match count {
        Some(died) => Ok(died),
        None => provoked.map(|()| 0),
    }
}

pub(super) struct PowerCut {
    hit: Targets,
    dead: usize,
}

impl PowerCut {
    pub(super) fn new(hit: Targets) -> PowerCut {
        PowerCut { hit, dead: 0 }
    }
}

impl Nemesis for PowerCut {
    fn inject(&mut self, world: &mut World) -> Result<Affected, InjectError> {
        world.needs_disks().map_err(InjectError::Unsupported)?;
        self.hit.resolve(world)?;
        world.excuse(self.hit.holder, &self.hit.on);
        self.dead = cut(world, self.hit.holder, &self.hit.on)?;
        world.end_excuse(self.hit.holder);
        Ok(Affected::down(self.hit.on.clone(), world))
    }

    fn fired(&mut self, _world: &mut World) -> Result<String, String> {
        match self.dead {
            0 => Err("no file system lost power".to_owned()),
            dead => Ok(format!("{dead} file systems rejected writes")),
        }
    }

    fn heal(&mut self, world: &mut World) -> Result<(), String> {
        world.revive(self.hit.holder, &self.hit.on);
        Ok(())
    }
}

/// Crashes the process at a failpoint, then cuts the power.
pub(super) struct PowerCutAt {
    hit: Targets,
    failpoint: String,
    empty_disk: bool,
    died: usize,
}

impl PowerCutAt {
    pub(super) fn new(hit: Targets, failpoint: String, empty_disk: bool) -> PowerCutAt {
        PowerCutAt { hit, failpoint, empty_disk, died: 0 }
    }
}

impl Nemesis for PowerCutAt {
    fn inject(&mut self, world: &mut World) -> Result<Affected, InjectError> {
        if !failpoints::ENABLED {
            return Err(InjectError::Unsupported(failpoints::FEATURE.to_owned()));
        }
        world.needs_disks().map_err(InjectError::Unsupported)?;
        self.hit.resolve(world)?;
        if self.empty_disk {
            world.await_full_redundancy()?;
        }
        world.kill(self.hit.holder, &self.hit.on);
        if self.empty_disk {
            self.hit.on.iter().try_for_each(|number| world.wipe(*number))?;
        }
        self.died = crash_at(world, self.hit.holder, &self.hit.on, &self.failpoint, |_| Ok(()))?;
        Ok(Affected::on(self.hit.on.clone()))
    }

    fn fired(&mut self, _world: &mut World) -> Result<String, String> {
        match self.died {
            0 => Err(format!("no replica reached {}", self.failpoint)),
            died => Ok(format!("{died} processes died at {}", self.failpoint)),
        }
    }

    fn heal(&mut self, world: &mut World) -> Result<(), String> {
        world.revive(self.hit.holder, &self.hit.on);
        Ok(())
    }
}

/// Reports the failpoint crash and power cut that `World::new` injected during bootstrap.
pub(super) struct FirstStart;

impl Nemesis for FirstStart {
    fn inject(&mut self, world: &mut World) -> Result<Affected, InjectError> {
        if !failpoints::ENABLED {
            return Err(InjectError::Unsupported(failpoints::FEATURE.to_owned()));
        }
        world.needs_disks().map_err(InjectError::Unsupported)?;
        Ok(Affected::on((0..world.founders).collect()))
    }

    fn fired(&mut self, world: &mut World) -> Result<String, String> {
        match world.first_crash {
            0 => Err("no replica reached the failpoint".to_owned()),
            died => Ok(format!("{died} processes died at the failpoint during bootstrap")),
        }
    }

    fn heal(&mut self, _world: &mut World) -> Result<(), String> {
        Ok(())
    }
}

/// Crashes the leader while it applies a membership change, then cuts its power.
pub(super) struct PowerCutInChange {
    holder: StepId,
    leader: usize,
    /// The replica that is wiped and rejoins, which causes the change.
    joining: usize,
    died: usize,
}

impl PowerCutInChange {
    pub(super) fn new(holder: StepId) -> PowerCutInChange {
        PowerCutInChange { holder, leader: 0, joining: 0, died: 0 }
    }
}

impl Nemesis for PowerCutInChange {
    fn inject(&mut self, world: &mut World) -> Result<Affected, InjectError> {
        if !failpoints::ENABLED {
            return Err(InjectError::Unsupported(failpoints::FEATURE.to_owned()));
        }
        world.needs_disks().map_err(InjectError::Unsupported)?;
        world.await_full_redundancy()?;
        let holder = self.holder;
        let leader = world.leader().ok_or(InjectError::NoTarget)?;
        let joining = (leader + 1) % world.founders;
        (self.leader, self.joining) = (leader, joining);
        world.kill(holder, &[leader]);
        self.died = crash_at(world, holder, &[leader], "membership-apply", |world| {
            world.await_healthy(FAILPOINT_WAIT)?;
            transfer::transfer_to(world, leader)?;
            world.kill(holder, &[joining]);
            world.wipe(joining)?;
            world.revive(holder, &[joining]);
            Ok(())
        })?;
        Ok(Affected::on(vec![leader, joining]))
    }

    fn fired(&mut self, world: &mut World) -> Result<String, String> {
        let (leader, joining) = (world.name(self.leader), world.name(self.joining));
        match self.died {
            0 => Err(format!("{leader} did not die when {joining} joined")),
            _ => Ok(format!("{leader} died when {joining} joined")),
        }
    }

    fn heal(&mut self, world: &mut World) -> Result<(), String> {
        world.revive(self.holder, &[self.leader, self.joining]);
        Ok(())
    }
}

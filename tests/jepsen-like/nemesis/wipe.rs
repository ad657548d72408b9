//! Empty disks, rolled-back disks, and snapshots corrupted in transit.

use super::targets::{Role, Targets};
use super::{Affected, InjectError, Nemesis};
use crate::net::shape::Shape;
use crate::support::tools;
use crate::world::World;

pub(super) struct Wipe {
    hit: Targets,
}

impl Wipe {
    pub(super) fn new(hit: Targets) -> Wipe {
        Wipe { hit }
    }
}

impl Nemesis for Wipe {
    fn inject(&mut self, world: &mut World) -> Result<Affected, InjectError> {
        self.hit.resolve(world)?;
        // A schedule that names a replica wipes it even if other replicas are down.
        if !matches!(self.hit.selector.role, Role::Number(_)) {
            world.await_full_redundancy()?;
        }
        world.kill(self.hit.holder, &self.hit.on);
        for number in &self.hit.on {
            world.wipe(*number)?;
        }
        Ok(Affected::on(self.hit.on.clone()))
    }

    fn fired(&mut self, world: &mut World) -> Result<String, String> {
        let there = |number: &&usize| world.replicas[**number].disk.data().exists();
        match self.hit.on.iter().find(there) {
            Some(number) => Err(format!("{} still has data", world.name(*number))),
            None => Ok(format!("the disk of {} is empty", world.names(&self.hit.on))),
        }
    }

    fn heal(&mut self, world: &mut World) -> Result<(), String> {
        world.revive(self.hit.holder, &self.hit.on);
        Ok(())
    }
}

/// Copies a disk, and later restarts the replica from that stale copy.
pub(super) struct OldDisk {
    hit: Targets,
    copied_at: u64,
}

impl OldDisk {
    pub(super) fn new(hit: Targets) -> OldDisk {
        OldDisk { hit, copied_at: 0 }
    }
}

impl Nemesis for OldDisk {
    fn inject(&mut self, world: &mut World) -> Result<Affected, InjectError> {
        self.hit.resolve(world)?;
        let number = self.hit.on[0];
        self.copied_at = world.status(number).map_or(0, |status| status.applied);
        world.kill(self.hit.holder, &[number]);
        let disk = &world.replicas[number].disk;
        let copy = disk.backup_path();
        if copy.exists() {
            std::fs::remove_dir_all(&copy).map_err(|err| err.to_string())?;
        }
        tools::copy_dir(&disk.data(), &copy)?;
        world.revive(self.hit.holder, &[number]);
        Ok(Affected::on(vec![number]))
    }

    /// Performs the rollback, now that the replica has had the fault's duration to advance.
    fn fired(&mut self, world: &mut World) -> Result<String, String> {
        let number = self.hit.on[0];
        let name = world.name(number).to_owned();
        let now = world.status(number)?.applied;
        if now <= self.copied_at {
            return Err(format!("{name} has applied nothing since the copy"));
        }
        world
            .await_full_redundancy()
            .map_err(|_| format!("the others may not hold all that {name} would lose"))?;
        world.kill(self.hit.holder, &[number]);
        world.roll_back(number)?;
        Ok(format!("{name} was rolled back from index {now} to {}", self.copied_at))
    }

    fn heal(&mut self, world: &mut World) -> Result<(), String> {
        world.revive(self.hit.holder, &self.hit.on);
        Ok(())
    }
}

/// Wipes a replica and corrupts every snapshot that the others send.
pub(super) struct CorruptSnapshot {
    hit: Targets,
}

impl CorruptSnapshot {
    pub(super) fn new(hit: Targets) -> CorruptSnapshot {
        CorruptSnapshot { hit }
    }

    fn senders(&self, world: &World) -> Vec<usize> {
        (0..world.count()).filter(|number| !self.hit.on.contains(number)).collect()
    }
}

impl Nemesis for CorruptSnapshot {
    fn inject(&mut self, world: &mut World) -> Result<Affected, InjectError> {
        if let Some(missing) = world.no_namespaces() {
            return Err(InjectError::Unsupported(missing.to_owned()));
        }
        if !tools::installed("iptables") {
            return Err(InjectError::Unsupported("iptables".to_owned()));
        }
        self.hit.resolve(world)?;
        world.await_full_redundancy()?;
        let shape = Shape { corrupt_snapshots: true, ..Shape::default() };
        for number in self.senders(world) {
            world.shape(self.hit.holder, number, shape)?;
        }
        world.kill(self.hit.holder, &self.hit.on);
        for number in &self.hit.on {
            world.wipe(*number)?;
        }
        world.revive(self.hit.holder, &self.hit.on);
        Ok(Affected::on(self.hit.on.clone()))
    }

    fn fired(&mut self, world: &mut World) -> Result<String, String> {
        let senders = self.senders(world);
        match senders.iter().map(|number| world.network.shaped(*number)).sum::<u64>() {
            0 => Err("no snapshot was altered".to_owned()),
            packets => Ok(format!("{packets} packets of snapshots altered")),
        }
    }

    fn heal(&mut self, world: &mut World) -> Result<(), String> {
        for number in self.senders(world) {
            world.unshape(self.hit.holder, number);
        }
        Ok(())
    }
}

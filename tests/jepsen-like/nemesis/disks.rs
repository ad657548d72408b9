//! Fills a disk, once or continuously, or freezes it.

use super::targets::Targets;
use super::{Affected, InjectError, Nemesis};
use crate::random::Random;
use crate::world::World;

/// A disk with less free space counts as full: the log cannot grow.
const FULL_BYTES: u64 = 1 << 20;

pub(super) struct Full {
    hit: Targets,
    left: u64,
    /// The free space right after the injection. The replica then frees some by itself.
    free: u64,
}

impl Full {
    pub(super) fn new(hit: Targets, left: u64) -> Full {
        Full { hit, left, free: u64::MAX }
    }
}

impl Nemesis for Full {
    fn inject(&mut self, world: &mut World) -> Result<Affected, InjectError> {
        world.needs_disks().map_err(InjectError::Unsupported)?;
        self.hit.resolve(world)?;
        if self.left == 0 {
            world.excuse(self.hit.holder, &self.hit.on);
        }
        for number in &self.hit.on {
            world.replicas[*number].disk.fill(self.left)?;
            self.free = world.replicas[*number].disk.free_bytes();
        }
        Ok(Affected::on(self.hit.on.clone()))
    }

    fn fired(&mut self, world: &mut World) -> Result<String, String> {
        let free = self.free.min(world.replicas[self.hit.on[0]].disk.free_bytes());
        let text = format!("{free} bytes are free");
        if free < self.left + self.left / 2 + FULL_BYTES { Ok(text) } else { Err(text) }
    }

    fn heal(&mut self, world: &mut World) -> Result<(), String> {
        for number in &self.hit.on {
            world.replicas[*number].disk.unfill();
        }
        world.end_excuse(self.hit.holder);
        self.hit.on.iter().for_each(|number| world.launch(*number));
        Ok(())
    }
}

/// Keeps one disk full while another replica is down, so that a cluster of three accepts no pushes.
pub(super) struct StaysFull {
    hit: Targets,
    down: Vec<usize>,
}

impl StaysFull {
    pub(super) fn new(hit: Targets) -> StaysFull {
        StaysFull { hit, down: Vec::new() }
    }
}

impl Nemesis for StaysFull {
    fn inject(&mut self, world: &mut World) -> Result<Affected, InjectError> {
        world.needs_disks().map_err(InjectError::Unsupported)?;
        self.hit.resolve(world)?;
        let full = self.hit.on[0];
        let others = (0..world.founders).filter(|n| *n != full && world.replicas[*n].is_running());
        let others: Vec<usize> = others.collect();
        if others.is_empty() {
            return Err(InjectError::NoTarget);
        }
        let mut random = Random::new(self.hit.selector.draw);
        self.down = vec![*random.pick(&others)];
        world.excuse(self.hit.holder, &[full]);
        // Randomize the order of the two faults.
        let kills_first = random.percent(50);
        if kills_first {
            world.kill(self.hit.holder, &self.down);
        }
        world.replicas[full].disk.keep_full()?;
        if !kills_first {
            world.kill(self.hit.holder, &self.down);
        }
        Ok(Affected::on(vec![full, self.down[0]]))
    }

    fn fired(&mut self, world: &mut World) -> Result<String, String> {
        if let Some(back) = self.down.iter().find(|number| world.replicas[**number].is_running()) {
            return Err(format!("{} is running", world.name(*back)));
        }
        let (down, free) =
            (world.names(&self.down), world.replicas[self.hit.on[0]].disk.free_bytes());
        let text = format!("{free} bytes are free, and {down} is down");
        if free < FULL_BYTES { Ok(text) } else { Err(text) }
    }

    fn heal(&mut self, world: &mut World) -> Result<(), String> {
        world.replicas[self.hit.on[0]].disk.unfill();
        world.end_excuse(self.hit.holder);
        world.revive(self.hit.holder, &self.down);
        world.launch(self.hit.on[0]);
        Ok(())
    }
}

pub(super) struct Hung {
    hit: Targets,
    frozen: Vec<usize>,
}

impl Hung {
    pub(super) fn new(hit: Targets) -> Hung {
        Hung { hit, frozen: Vec::new() }
    }
}

impl Nemesis for Hung {
    fn inject(&mut self, world: &mut World) -> Result<Affected, InjectError> {
        world.needs_disks().map_err(InjectError::Unsupported)?;
        self.hit.resolve(world)?;
        for number in &self.hit.on {
            // A disk that is already frozen belongs to another fault.
            if world.replicas[*number].disk.freeze().is_ok() {
                self.frozen.push(*number);
            }
        }
        Ok(Affected::on(self.frozen.clone()))
    }

    fn fired(&mut self, world: &mut World) -> Result<String, String> {
        let frozen = |number: &&usize| world.replicas[**number].disk.is_frozen();
        match self.frozen.iter().filter(frozen).count() {
            0 => Err("no disk is frozen".to_owned()),
            frozen => Ok(format!("{frozen} disks are frozen")),
        }
    }

    fn heal(&mut self, world: &mut World) -> Result<(), String> {
        for number in &self.frozen {
            world.replicas[*number].disk.unfreeze();
        }
        Ok(())
    }
}

//! The faults of the preloaded library. After a failed fsync, the process must exit.

use std::time::Duration;

use super::targets::Targets;
use super::{Affected, InjectError, Nemesis};
use crate::support::eventually;
use crate::world::World;

/// How long a process may take to exit after a failed fsync.
const EXIT_LIMIT: Duration = Duration::from_secs(5);

pub(super) struct Failing {
    hit: Targets,
}

impl Failing {
    pub(super) fn new(hit: Targets) -> Failing {
        Failing { hit }
    }
}

impl Nemesis for Failing {
    fn inject(&mut self, world: &mut World) -> Result<Affected, InjectError> {
        world.needs_shim().map_err(InjectError::Unsupported)?;
        self.hit.resolve(world)?;
        world.excuse(self.hit.holder, &self.hit.on);
        for number in &self.hit.on {
            world.switch(*number).on("fail");
        }
        Ok(Affected::on(self.hit.on.clone()))
    }

    fn fired(&mut self, world: &mut World) -> Result<String, String> {
        let failed: usize =
            self.hit.on.iter().map(|number| world.switch(*number).fired().len()).sum();
        if failed == 0 {
            return Err("no fsync failed".to_owned());
        }
        for number in self.hit.on.clone() {
            // A paused process cannot exit.
            if world.switch(number).fired().is_empty() || !world.replicas[number].paused.is_empty()
            {
                continue;
            }
            // A process that is blocked on a frozen disk cannot exit.
            world.replicas[number].disk.unfreeze();
            let exited = eventually(EXIT_LIMIT, || {
                world.poll();
                (!world.replicas[number].is_running()).then_some(())
            });
            if exited.is_none() {
                world.report_violation(format!(
                    "{} keeps running after a failed fsync",
                    world.name(number)
                ));
            }
        }
        Ok(format!("{failed} calls failed"))
    }

    fn heal(&mut self, world: &mut World) -> Result<(), String> {
        self.hit.heal_disks(world);
        Ok(())
    }
}

/// A fault that the process must survive; `mode` is one of those in `tests/support/sync.c`.
pub(super) struct Survivable {
    hit: Targets,
    mode: String,
}

impl Survivable {
    pub(super) fn new(hit: Targets, mode: &str) -> Survivable {
        Survivable { hit, mode: mode.to_owned() }
    }
}

impl Nemesis for Survivable {
    fn inject(&mut self, world: &mut World) -> Result<Affected, InjectError> {
        world.needs_shim().map_err(InjectError::Unsupported)?;
        self.hit.resolve(world)?;
        for number in &self.hit.on {
            world.switch(*number).on(&self.mode);
        }
        Ok(Affected::on(self.hit.on.clone()))
    }

    fn fired(&mut self, world: &mut World) -> Result<String, String> {
        match self.hit.on.iter().map(|number| world.switch(*number).fired().len()).sum::<usize>() {
            0 => Err("no call was affected".to_owned()),
            calls => Ok(format!("{calls} calls affected")),
        }
    }

    fn heal(&mut self, world: &mut World) -> Result<(), String> {
        for number in &self.hit.on {
            world.switch(*number).off();
        }
        Ok(())
    }
}

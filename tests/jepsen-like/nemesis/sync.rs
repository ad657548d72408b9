//! Makes fsync fail, after which the process must exit, or makes it slow.

use std::time::Duration;

use super::whom::Hit;
use super::{Nemesis, Struck, Trouble};
use crate::support::eventually;
use crate::world::World;

/// How long a process may take to exit after a failed fsync.
const EXIT_LIMIT: Duration = Duration::from_secs(5);

pub(super) struct Failing {
    hit: Hit,
}

impl Failing {
    pub(super) fn new(hit: Hit) -> Failing {
        Failing { hit }
    }
}

impl Nemesis for Failing {
    fn inject(&mut self, world: &mut World) -> Result<Struck, Trouble> {
        world.needs_shim().map_err(Trouble::Lacking)?;
        self.hit.choose(world)?;
        world.excuse(self.hit.holder, &self.hit.on);
        for number in &self.hit.on {
            world.switch(*number).on("fail");
        }
        Ok(Struck::on(self.hit.on.clone()))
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
                world.tend();
                (!world.replicas[number].runs()).then_some(())
            });
            if exited.is_none() {
                world
                    .complain(format!("{} keeps running after a failed fsync", world.name(number)));
            }
        }
        Ok(format!("{failed} calls failed"))
    }

    fn heal(&mut self, world: &mut World) -> Result<(), String> {
        self.hit.mend_disks(world);
        Ok(())
    }
}

pub(super) struct Slow {
    hit: Hit,
    milliseconds: u64,
}

impl Slow {
    pub(super) fn new(hit: Hit, milliseconds: u64) -> Slow {
        Slow { hit, milliseconds }
    }
}

impl Nemesis for Slow {
    fn inject(&mut self, world: &mut World) -> Result<Struck, Trouble> {
        world.needs_shim().map_err(Trouble::Lacking)?;
        self.hit.choose(world)?;
        for number in &self.hit.on {
            world.switch(*number).on(&format!("slow {}", self.milliseconds));
        }
        Ok(Struck::on(self.hit.on.clone()))
    }

    fn fired(&mut self, world: &mut World) -> Result<String, String> {
        match self.hit.on.iter().map(|number| world.switch(*number).fired().len()).sum::<usize>() {
            0 => Err("no call was slowed".to_owned()),
            calls => Ok(format!("{calls} calls took {} ms longer", self.milliseconds)),
        }
    }

    fn heal(&mut self, world: &mut World) -> Result<(), String> {
        for number in &self.hit.on {
            world.switch(*number).off();
        }
        Ok(())
    }
}

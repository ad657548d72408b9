//! Kills replicas with SIGKILL and restarts them later.

use super::targets::Targets;
use super::{Affected, InjectError, Nemesis};
use crate::world::World;

pub(super) struct Kill {
    hit: Targets,
    killed: usize,
}

impl Kill {
    pub(super) fn new(hit: Targets) -> Kill {
        Kill { hit, killed: 0 }
    }
}

impl Nemesis for Kill {
    fn inject(&mut self, world: &mut World) -> Result<Affected, InjectError> {
        self.hit.resolve(world)?;
        self.killed = world.kill(self.hit.holder, &self.hit.on);
        Ok(Affected::down(self.hit.on.clone(), world))
    }

    fn fired(&mut self, _world: &mut World) -> Result<String, String> {
        match self.killed {
            0 => Err("no process was killed".to_owned()),
            killed => Ok(format!("{killed} processes killed by signal 9")),
        }
    }

    fn heal(&mut self, world: &mut World) -> Result<(), String> {
        world.revive(self.hit.holder, &self.hit.on);
        Ok(())
    }
}

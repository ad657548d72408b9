//! Pauses replicas with SIGSTOP; after SIGCONT they act on stale state.

use super::targets::Targets;
use super::{Affected, InjectError, Nemesis};
use crate::world::World;

pub(super) struct Pause {
    hit: Targets,
}

impl Pause {
    pub(super) fn new(hit: Targets) -> Pause {
        Pause { hit }
    }
}

impl Nemesis for Pause {
    fn inject(&mut self, world: &mut World) -> Result<Affected, InjectError> {
        self.hit.resolve(world)?;
        world.pause(self.hit.holder, &self.hit.on);
        Ok(Affected::on(self.hit.on.clone()))
    }

    fn fired(&mut self, world: &mut World) -> Result<String, String> {
        let stopped = |number: &&usize| world.replicas[**number].kernel_state() == Some('T');
        match self.hit.on.iter().filter(stopped).count() {
            0 => Err("no process is stopped".to_owned()),
            stopped => Ok(format!("{stopped} processes in state T")),
        }
    }

    fn heal(&mut self, world: &mut World) -> Result<(), String> {
        world.resume(self.hit.holder, &self.hit.on);
        Ok(())
    }
}

//! A storage folder that somebody deletes while a replica works there. The process has to end and say
//! why; whoever starts it again gives it a disk that is new to the others.

use std::time::Duration;

use super::whom::Hit;
use super::{Nemesis, Struck, Trouble};
use crate::support::eventually;
use crate::world::World;

/// How long a process may take to notice.
const END_LIMIT: Duration = Duration::from_secs(5);
/// The process goes on making files meanwhile, so that not every attempt succeeds.
const DELETE_LIMIT: Duration = Duration::from_secs(2);
const REASON: &str = "was removed, moved or replaced";

pub(super) struct Gone {
    hit: Hit,
    /// How much it had said before.
    said_before: usize,
}

impl Gone {
    pub(super) fn new(hit: Hit) -> Gone {
        Gone { hit, said_before: 0 }
    }
}

impl Nemesis for Gone {
    fn inject(&mut self, world: &mut World) -> Result<Struck, Trouble> {
        self.hit.choose(world)?;
        let number = self.hit.on[0];
        world.disk_to_spare()?;
        world.excuse(self.hit.holder, &[number]);
        self.said_before = world.replicas[number].said().len();
        let disk = &world.replicas[number].disk;
        eventually(DELETE_LIMIT, || disk.wipe().ok()).ok_or_else(|| "it stays".to_owned())?;
        Ok(Struck::on(vec![number]))
    }

    fn fired(&mut self, world: &mut World) -> Result<String, String> {
        let number = self.hit.on[0];
        let name = world.name(number).to_owned();
        // One that is stopped, or waits for a frozen disk, cannot end.
        world.replicas[number].disk.unfreeze();
        if !world.replicas[number].paused.is_empty() {
            return Err(format!("{name} is stopped"));
        }
        let ended = eventually(END_LIMIT, || {
            world.tend();
            (!world.replicas[number].runs()).then_some(())
        });
        let said = world.replicas[number].said();
        if ended.is_none() {
            world.complain(format!("{name} goes on without its folder"));
        } else if !said.get(self.said_before..).unwrap_or_default().contains(REASON) {
            world.complain(format!("{name} does not say that its folder is gone"));
        }
        Ok(format!("the folder of {name} was deleted"))
    }

    fn heal(&mut self, world: &mut World) -> Result<(), String> {
        let on = self.hit.on.clone();
        world.kill(self.hit.holder, &on);
        for number in &on {
            world.new_disk(*number);
        }
        world.no_excuse(self.hit.holder);
        world.revive(self.hit.holder, &on);
        Ok(())
    }
}

//! Deletes a running replica's data directory. The process must exit and log why; it then restarts
//! with an empty disk.

use std::time::Duration;

use super::whom::Hit;
use super::{Nemesis, Struck, Trouble};
use crate::support::eventually;
use crate::world::World;

/// How long a process may take to notice.
const EXIT_LIMIT: Duration = Duration::from_secs(5);
/// Deletion is retried for this long, because the process keeps creating files.
const DELETE_LIMIT: Duration = Duration::from_secs(2);
const REASON: &str = "was removed, moved or replaced";

pub(super) struct Gone {
    hit: Hit,
    /// The length of the replica's log output before the fault.
    log_offset: usize,
}

impl Gone {
    pub(super) fn new(hit: Hit) -> Gone {
        Gone { hit, log_offset: 0 }
    }
}

impl Nemesis for Gone {
    fn inject(&mut self, world: &mut World) -> Result<Struck, Trouble> {
        self.hit.choose(world)?;
        let number = self.hit.on[0];
        world.disk_to_spare()?;
        world.excuse(self.hit.holder, &[number]);
        self.log_offset = world.replicas[number].said().len();
        let disk = &world.replicas[number].disk;
        eventually(DELETE_LIMIT, || disk.wipe().ok())
            .ok_or_else(|| "cannot delete the data directory".to_owned())?;
        Ok(Struck::on(vec![number]))
    }

    fn fired(&mut self, world: &mut World) -> Result<String, String> {
        let number = self.hit.on[0];
        let name = world.name(number).to_owned();
        // A process that is paused or blocked on a frozen disk cannot exit.
        world.replicas[number].disk.unfreeze();
        if !world.replicas[number].paused.is_empty() {
            return Err(format!("{name} is paused"));
        }
        let exited = eventually(EXIT_LIMIT, || {
            world.tend();
            (!world.replicas[number].runs()).then_some(())
        });
        let log = world.replicas[number].said();
        if exited.is_none() {
            world.complain(format!("{name} keeps running without its data directory"));
        } else if !log.get(self.log_offset..).unwrap_or_default().contains(REASON) {
            world.complain(format!("{name} did not log that its data directory was removed"));
        }
        Ok(format!("the data directory of {name} was deleted"))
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

//! Deletes a running replica's data directory. The process must exit and log why; it then restarts
//! with an empty disk.

use std::time::Duration;

use super::targets::Targets;
use super::{Affected, InjectError, Nemesis};
use crate::support::eventually;
use crate::world::World;

/// How long a process may take to notice.
const EXIT_LIMIT: Duration = Duration::from_secs(5);
/// Deletion is retried for this long, because the process keeps creating files.
const DELETE_LIMIT: Duration = Duration::from_secs(2);
const REASON: &str = "was removed, moved or replaced";

pub(super) struct DeleteDataDir {
    hit: Targets,
    /// The length of the replica's log output before the fault.
    log_offset: usize,
    /// The process that lost its data directory.
    pid: Option<u32>,
}

impl DeleteDataDir {
    pub(super) fn new(hit: Targets) -> DeleteDataDir {
        DeleteDataDir { hit, log_offset: 0, pid: None }
    }
}

impl Nemesis for DeleteDataDir {
    fn inject(&mut self, world: &mut World) -> Result<Affected, InjectError> {
        self.hit.resolve(world)?;
        let number = self.hit.on[0];
        world.await_full_redundancy()?;
        world.excuse(self.hit.holder, &[number]);
        self.log_offset = world.replicas[number].log_output().len();
        self.pid = world.replicas[number].pid();
        let disk = &mut world.replicas[number].disk;
        eventually(DELETE_LIMIT, || disk.wipe().ok())
            .ok_or_else(|| "cannot delete the data directory".to_owned())?;
        Ok(Affected::on(vec![number]))
    }

    fn fired(&mut self, world: &mut World) -> Result<String, String> {
        let number = self.hit.on[0];
        let name = world.name(number).to_owned();
        // A process that is paused or blocked on a frozen disk cannot exit.
        world.replicas[number].disk.unfreeze();
        if !world.replicas[number].paused.is_empty() {
            return Err(format!("{name} is paused"));
        }
        let replica = &world.replicas[number];
        let is_restarted = replica.is_running() && replica.pid() != self.pid;
        if is_restarted || !replica.down.is_empty() {
            return Err(format!("another fault stopped {name}"));
        }
        let exited = eventually(EXIT_LIMIT, || {
            world.poll();
            (!world.replicas[number].is_running()).then_some(())
        });
        let log = world.replicas[number].log_output();
        if exited.is_none() {
            world.report_violation(format!("{name} keeps running without its data directory"));
        } else if !log.get(self.log_offset..).unwrap_or_default().contains(REASON) {
            world.report_violation(format!(
                "{name} did not log that its data directory was removed"
            ));
        }
        Ok(format!("the data directory of {name} was deleted"))
    }

    fn heal(&mut self, world: &mut World) -> Result<(), String> {
        let on = self.hit.on.clone();
        world.kill(self.hit.holder, &on);
        for number in &on {
            world.new_disk(*number);
        }
        world.end_excuse(self.hit.holder);
        world.revive(self.hit.holder, &on);
        Ok(())
    }
}

//! Restores volume snapshots, and runs the one command that a replica then names. One disk always has
//! all acknowledged pushes, so none may be lost.

use std::process::Command;
use std::time::Duration;

use super::{Affected, InjectError, Nemesis};
use crate::replica::{StepId, status};
use crate::support::process;
use crate::world::World;

/// How long an operator lets the replicas settle before reading their advice.
const PATIENCE: Duration = Duration::from_secs(8);

pub(super) struct Restore {
    pub(super) holder: StepId,
    pub(super) disks: usize,
    pub(super) apart_ms: u64,
    pub(super) commands: usize,
}

fn follow_advice(world: &World) -> Result<(), String> {
    let advice = status::ready(world.network.web(0)).err().unwrap_or_default();
    let is_named = |n: &usize| {
        advice.contains(&format!("recover --force-new-cluster` on {},", world.name(*n)))
    };
    let named = (0..world.founders).find(is_named).ok_or_else(|| format!("no advice: {advice}"))?;
    let output = Command::new(process::program())
        .args(["ctl", "recover", "--force-new-cluster"])
        .arg(format!("--endpoint=http://{}", world.network.web(named)))
        .args(world.certificates.iter().flat_map(|files| files.flags(named)))
        .output()
        .unwrap();
    if output.status.success() { Ok(()) } else { Err(format!("{output:?}")) }
}

impl Nemesis for Restore {
    fn inject(&mut self, world: &mut World) -> Result<Affected, InjectError> {
        world.await_full_redundancy()?;
        let all: Vec<usize> = (0..world.founders).collect();
        for number in &all {
            world.copy_disks(self.holder, &[*number])?;
            std::thread::sleep(Duration::from_millis(self.apart_ms));
        }
        // The leader keeps its disk, as if its snapshot dated from the crash.
        let leader = world.await_leader(PATIENCE).ok_or(InjectError::NoTarget)?;
        let old: Vec<usize> =
            all.iter().copied().filter(|it| *it != leader).take(self.disks).collect();
        world.kill(self.holder, &old);
        if self.disks > old.len() {
            world.kill(self.holder, &[leader]);
        }
        old.iter().try_for_each(|number| world.roll_back(*number))?;
        world.revive(self.holder, &all);
        if world.await_service(PATIENCE).is_err() {
            self.commands += 1;
            follow_advice(world)?;
            for number in all {
                world.new_disk(number);
            }
        }
        Ok(Affected::on(old))
    }

    fn fired(&mut self, _world: &mut World) -> Result<String, String> {
        Ok(format!("restored with {} commands", self.commands))
    }

    fn heal(&mut self, world: &mut World) -> Result<(), String> {
        world.revive(self.holder, &(0..world.founders).collect::<Vec<_>>());
        Ok(())
    }
}

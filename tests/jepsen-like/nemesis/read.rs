//! Fails one log read at startup. A read error is not corruption: the process must exit with an error,
//! and have all acknowledged data after the next start.

use std::time::Duration;

use super::corrupt::check_rejection;
use super::targets::Targets;
use super::{Affected, InjectError, Nemesis};
use crate::support::eventually;
use crate::world::World;

/// How long a replica may take to load its log or exit.
const STARTUP_LIMIT: Duration = Duration::from_secs(5);

pub(super) struct Failing {
    hit: Targets,
    /// The number of reads that succeed first.
    after: u64,
    /// The length of each target's log output before the fault.
    log_offset: Vec<usize>,
}

impl Failing {
    pub(super) fn new(hit: Targets, after: u64) -> Failing {
        Failing { hit, after, log_offset: Vec::new() }
    }
}

impl Nemesis for Failing {
    fn inject(&mut self, world: &mut World) -> Result<Affected, InjectError> {
        world.needs_shim().map_err(InjectError::Unsupported)?;
        self.hit.resolve(world)?;
        world.kill(self.hit.holder, &self.hit.on);
        world.excuse(self.hit.holder, &self.hit.on);
        for number in &self.hit.on {
            self.log_offset.push(world.replicas[*number].log_output().len());
            world.switch(*number).on(&format!("read {}", self.after));
        }
        world.revive(self.hit.holder, &self.hit.on);
        Ok(Affected::on(self.hit.on.clone()))
    }

    fn fired(&mut self, world: &mut World) -> Result<String, String> {
        let mut failed = 0;
        for (number, log_offset) in self.hit.on.iter().copied().zip(self.log_offset.clone()) {
            // A replica that reports log indexes has read its log.
            let decided = eventually(STARTUP_LIMIT, || {
                world.poll();
                let has_log = world.status(number).is_ok_and(|status| status.log.is_some());
                (!world.replicas[number].is_running() || has_log).then_some(())
            });
            if world.switch(number).fired().is_empty() {
                continue;
            }
            failed += 1;
            let replica = &world.replicas[number];
            if decided.is_none() || replica.is_running() {
                continue;
            }
            let (kept_down, log) = (!replica.down.is_empty(), replica.log_output());
            let exit = world.exits.iter().rev().find(|exit| exit.replica == number);
            let log = log.get(log_offset..).unwrap_or_default();
            for violation in check_rejection(kept_down, log, exit.map(|exit| exit.status)) {
                world.report_violation(format!("{} {violation}", world.name(number)));
            }
        }
        match failed {
            0 => Err("no read failed".to_owned()),
            failed => Ok(format!("a read failed at {failed} starts")),
        }
    }

    fn heal(&mut self, world: &mut World) -> Result<(), String> {
        self.hit.heal_disks(world);
        Ok(())
    }
}

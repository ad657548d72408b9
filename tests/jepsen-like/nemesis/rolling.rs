//! Graceful shutdowns: of the leader, and as a rolling restart.

use std::time::Duration;

use super::{Affected, InjectError, Nemesis};
use crate::replica::{StepId, status};
use crate::support::eventually;
use crate::world::World;

const STOP_LIMIT: Duration = Duration::from_secs(25);
const READY_LIMIT: Duration = Duration::from_secs(10);

/// Sends SIGTERM to a replica, which must exit with status 0.
pub(super) fn stop(world: &mut World, holder: StepId, number: usize) -> Result<(), String> {
    world.replicas[number].down.insert(holder);
    let status = world.replicas[number].stop(STOP_LIMIT);
    let name = world.name(number).to_owned();
    match status {
        Some(status) if status.success() => return Ok(()),
        Some(status) => {
            world.report_violation(format!("{name} exited with {status} after SIGTERM"));
        }
        None => {
            world.report_violation(format!("{name} did not stop within {STOP_LIMIT:?}"));
            world.kill(holder, &[number]);
        }
    }
    Err(format!("{name} did not shut down cleanly"))
}

pub(super) struct StopLeader {
    holder: StepId,
    leader: usize,
}

impl StopLeader {
    pub(super) fn new(holder: StepId) -> StopLeader {
        StopLeader { holder, leader: 0 }
    }
}

impl Nemesis for StopLeader {
    fn inject(&mut self, world: &mut World) -> Result<Affected, InjectError> {
        self.leader = world.await_leader(READY_LIMIT).ok_or(InjectError::NoTarget)?;
        if self.leader >= world.founders || !world.is_free(self.leader) {
            return Err(InjectError::NoTarget);
        }
        stop(world, self.holder, self.leader)?;
        Ok(Affected::on(vec![self.leader]))
    }

    fn fired(&mut self, world: &mut World) -> Result<String, String> {
        Ok(format!("{} has stopped with status 0", world.name(self.leader)))
    }

    fn heal(&mut self, world: &mut World) -> Result<(), String> {
        world.revive(self.holder, &[self.leader]);
        Ok(())
    }
}

pub(super) struct Rolling {
    holder: StepId,
    restarted: Vec<usize>,
}

impl Rolling {
    pub(super) fn new(holder: StepId) -> Rolling {
        Rolling { holder, restarted: Vec::new() }
    }
}

impl Nemesis for Rolling {
    fn inject(&mut self, world: &mut World) -> Result<Affected, InjectError> {
        for number in 0..world.founders {
            world.poll();
            if !world.is_free(number) {
                continue;
            }
            let stopped = stop(world, self.holder, number);
            world.revive(self.holder, &[number]);
            let web = world.network.web(number);
            eventually(READY_LIMIT, || status::ready(web).ok());
            stopped?;
            self.restarted.push(number);
        }
        Ok(Affected::on(self.restarted.clone()))
    }

    fn fired(&mut self, world: &mut World) -> Result<String, String> {
        match self.restarted.len() {
            0 => Err("no replica was restarted".to_owned()),
            _ => Ok(format!("{} restarted", world.names(&self.restarted))),
        }
    }

    fn heal(&mut self, world: &mut World) -> Result<(), String> {
        world.revive(self.holder, &self.restarted);
        Ok(())
    }
}

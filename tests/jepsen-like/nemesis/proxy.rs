//! Faults of replicas that run behind peer proxies.

use std::io::ErrorKind::ConnectionRefused;
use std::net::TcpStream;

use super::targets::Targets;
use super::{Affected, InjectError, Nemesis};
use crate::world::World;

/// Stops the targets' proxies; healed by starting them.
pub(super) struct RestartProxy {
    hit: Targets,
    closed: usize,
}

impl RestartProxy {
    pub(super) fn new(hit: Targets) -> RestartProxy {
        RestartProxy { hit, closed: 0 }
    }
}

impl Nemesis for RestartProxy {
    fn inject(&mut self, world: &mut World) -> Result<Affected, InjectError> {
        self.hit.resolve(world)?;
        self.closed = world.network.proxies()?.stop_peer_proxies(&self.hit.on);
        Ok(Affected::on(self.hit.on.clone()))
    }

    fn fired(&mut self, world: &mut World) -> Result<String, String> {
        let refuses = |number: &&usize| {
            TcpStream::connect(world.network.peer(**number))
                .is_err_and(|err| err.kind() == ConnectionRefused)
        };
        let refusing = self.hit.on.iter().filter(refuses).count();
        let text = format!("{} connections were closed, and {refusing} ports refuse", self.closed);
        if self.closed > 0 && refusing == self.hit.on.len() { Ok(text) } else { Err(text) }
    }

    fn heal(&mut self, world: &mut World) -> Result<(), String> {
        world.network.proxies()?.start_peer_proxies(&self.hit.on)
    }
}

/// Kills the targets, whose proxies keep accepting connections, so no peer gets evidence of the exit.
pub(super) struct KillBehindProxy {
    hit: Targets,
    accepted_before: u64,
}

impl KillBehindProxy {
    pub(super) fn new(hit: Targets) -> KillBehindProxy {
        KillBehindProxy { hit, accepted_before: 0 }
    }
}

impl Nemesis for KillBehindProxy {
    fn inject(&mut self, world: &mut World) -> Result<Affected, InjectError> {
        self.hit.resolve(world)?;
        self.accepted_before = world.network.proxies()?.accepted_without_backend();
        world.kill(self.hit.holder, &self.hit.on);
        Ok(Affected::down(self.hit.on.clone(), world))
    }

    fn fired(&mut self, world: &mut World) -> Result<String, String> {
        match world.network.proxies()?.accepted_without_backend() - self.accepted_before {
            0 => Err("the proxy accepted no connection for a dead process".to_owned()),
            count => Ok(format!("the proxy accepted {count} connections for the dead process")),
        }
    }

    fn heal(&mut self, world: &mut World) -> Result<(), String> {
        world.revive(self.hit.holder, &self.hit.on);
        Ok(())
    }
}

//! Degrades peer links: delay, loss, duplication, reordering, throttling, packet filters and resets.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::targets::Targets;
use super::{Affected, InjectError, Nemesis};
use crate::net::Cut;
use crate::net::shape::Shape;
use crate::support::tools;
use crate::world::World;

pub(super) struct Degrade {
    hit: Targets,
    shape: Shape,
}

impl Degrade {
    pub(super) fn new(hit: Targets, shape: Shape) -> Degrade {
        Degrade { hit, shape }
    }
}

impl Nemesis for Degrade {
    fn inject(&mut self, world: &mut World) -> Result<Affected, InjectError> {
        if let Some(missing) = world.no_namespaces() {
            return Err(InjectError::Unsupported(missing.to_owned()));
        }
        if self.shape.needs_queue() && !tools::installed("iptables") {
            return Err(InjectError::Unsupported("iptables".to_owned()));
        }
        self.hit.resolve(world)?;
        for number in &self.hit.on {
            world.shape(self.hit.holder, *number, self.shape)?;
        }
        Ok(Affected::on(self.hit.on.clone()))
    }

    fn fired(&mut self, world: &mut World) -> Result<String, String> {
        match self.hit.on.iter().map(|number| world.network.shaped(*number)).sum::<u64>() {
            0 => Err("no packet was affected".to_owned()),
            packets => Ok(format!("{packets} packets affected")),
        }
    }

    fn heal(&mut self, world: &mut World) -> Result<(), String> {
        for number in &self.hit.on {
            world.unshape(self.hit.holder, *number);
        }
        Ok(())
    }
}

/// What a [`Filter`] drops.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Dropped {
    LargePackets,
    NewConnections,
    NewInbound,
    NewOutbound,
    OutboundCalls,
}

impl Dropped {
    fn cuts(self, target: usize, other: usize) -> Vec<Cut> {
        let (outbound, inbound) = ((target, other), (other, target));
        let new = |(from, to)| Cut::NewConnections { from, to };
        match self {
            Dropped::LargePackets => {
                [outbound, inbound].map(|(from, to)| Cut::LargePackets { from, to }).into()
            }
            Dropped::NewConnections => vec![new(outbound), new(inbound)],
            Dropped::NewInbound => vec![new(inbound)],
            Dropped::NewOutbound => vec![new(outbound)],
            Dropped::OutboundCalls => vec![Cut::Calls { from: target, to: other }],
        }
    }
}

/// Drops some packets on the links between the targets, or on all links of a single target.
pub(super) struct Filter(pub(super) Targets, pub(super) Dropped);

impl Nemesis for Filter {
    fn inject(&mut self, world: &mut World) -> Result<Affected, InjectError> {
        if let Some(missing) = world.no_namespaces() {
            return Err(InjectError::Unsupported(missing.to_owned()));
        }
        self.0.resolve(world)?;
        let on = &self.0.on;
        let others = if on.len() == 1 { (0..world.founders).collect() } else { on.clone() };
        let cuts: BTreeSet<Cut> =
            on.iter().flat_map(|a| others.iter().flat_map(|b| self.1.cuts(*a, *b))).collect();
        world.cut(self.0.holder, cuts.into_iter().collect())?;
        Ok(Affected::on(on.clone()))
    }

    fn fired(&mut self, world: &mut World) -> Result<String, String> {
        match world.blocked(self.0.holder) {
            0 => Err("no packet was dropped".to_owned()),
            packets => Ok(format!("{packets} packets dropped")),
        }
    }

    fn heal(&mut self, world: &mut World) -> Result<(), String> {
        world.uncut(self.0.holder);
        Ok(())
    }
}

/// Responds to peer traffic for the targets with TCP resets.
pub(super) struct Reset {
    hit: Targets,
}

impl Reset {
    pub(super) fn new(hit: Targets) -> Reset {
        Reset { hit }
    }
}

impl Nemesis for Reset {
    fn inject(&mut self, world: &mut World) -> Result<Affected, InjectError> {
        if let Some(missing) = world.no_namespaces() {
            return Err(InjectError::Unsupported(missing.to_owned()));
        }
        self.hit.resolve(world)?;
        for number in &self.hit.on {
            world.reset(self.hit.holder, *number, true)?;
        }
        Ok(Affected::on(self.hit.on.clone()))
    }

    fn fired(&mut self, world: &mut World) -> Result<String, String> {
        match self.hit.on.iter().map(|number| world.network.resets(*number)).sum::<u64>() {
            0 => Err("nothing was reset".to_owned()),
            packets => Ok(format!("{packets} packets answered with a reset")),
        }
    }

    fn heal(&mut self, world: &mut World) -> Result<(), String> {
        for number in &self.hit.on {
            world.reset(self.hit.holder, *number, false)?;
        }
        Ok(())
    }
}

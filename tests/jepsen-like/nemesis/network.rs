//! Degrades peer links: delay, loss, duplication, reordering, throttling and resets.

use super::whom::Hit;
use super::{Nemesis, Struck, Trouble};
use crate::place::shape::Shape;
use crate::support::tools;
use crate::world::World;

pub(super) struct Spoil {
    hit: Hit,
    shape: Shape,
}

impl Spoil {
    pub(super) fn new(hit: Hit, shape: Shape) -> Spoil {
        Spoil { hit, shape }
    }
}

impl Nemesis for Spoil {
    fn inject(&mut self, world: &mut World) -> Result<Struck, Trouble> {
        if let Some(missing) = world.no_namespaces() {
            return Err(Trouble::Lacking(missing.to_owned()));
        }
        if self.shape.needs_queue() && !tools::installed("iptables") {
            return Err(Trouble::Lacking("iptables".to_owned()));
        }
        self.hit.choose(world)?;
        for number in &self.hit.on {
            world.shape(self.hit.holder, *number, self.shape)?;
        }
        Ok(Struck::on(self.hit.on.clone()))
    }

    fn fired(&mut self, world: &mut World) -> Result<String, String> {
        match self.hit.on.iter().map(|number| world.place.shaped(*number)).sum::<u64>() {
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

/// Responds to peer traffic for the targets with TCP resets.
pub(super) struct Reset {
    hit: Hit,
}

impl Reset {
    pub(super) fn new(hit: Hit) -> Reset {
        Reset { hit }
    }
}

impl Nemesis for Reset {
    fn inject(&mut self, world: &mut World) -> Result<Struck, Trouble> {
        if let Some(missing) = world.no_namespaces() {
            return Err(Trouble::Lacking(missing.to_owned()));
        }
        self.hit.choose(world)?;
        for number in &self.hit.on {
            world.reset(self.hit.holder, *number, true)?;
        }
        Ok(Struck::on(self.hit.on.clone()))
    }

    fn fired(&mut self, world: &mut World) -> Result<String, String> {
        match self.hit.on.iter().map(|number| world.place.resets(*number)).sum::<u64>() {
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

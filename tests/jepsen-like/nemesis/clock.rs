//! Shifts a replica's wall clock, which must affect nothing but push times.

use super::targets::Targets;
use super::{Affected, InjectError, Nemesis};
use crate::replica::status;
use crate::world::World;

/// Smaller or negative shifts do not show in the `Date` header.
const VISIBLE_MS: i64 = 3000;

pub(super) struct Shift {
    hit: Targets,
    milliseconds: i64,
}

impl Shift {
    pub(super) fn new(hit: Targets, milliseconds: i64) -> Shift {
        Shift { hit, milliseconds }
    }
}

impl Nemesis for Shift {
    fn inject(&mut self, world: &mut World) -> Result<Affected, InjectError> {
        self.hit.resolve(world)?;
        for number in &self.hit.on {
            world.shift_clock(*number, self.milliseconds).map_err(InjectError::Unsupported)?;
        }
        Ok(Affected::on(self.hit.on.clone()))
    }

    fn fired(&mut self, world: &mut World) -> Result<String, String> {
        let number = self.hit.on[0];
        let maps = world.replicas[number].pid().map(|pid| format!("/proc/{pid}/maps"));
        let maps = maps.and_then(|maps| std::fs::read_to_string(maps).ok()).unwrap_or_default();
        if !maps.contains("libfaketime") {
            return Err(format!("{} has not loaded libfaketime", world.name(number)));
        }
        if self.milliseconds < VISIBLE_MS {
            // The header has a resolution of 1 s and never goes backwards.
            return Ok(format!("set for {}", world.name(number)));
        }
        let wall = jiff::Timestamp::now().as_second();
        let offset = status::clock_offset(world.network.web(number), wall)?;
        let text = format!("the clock of {} is off by {offset} s", world.name(number));
        if (offset - self.milliseconds / 1000).abs() <= 2 { Ok(text) } else { Err(text) }
    }

    fn heal(&mut self, world: &mut World) -> Result<(), String> {
        self.hit.on.iter().try_for_each(|number| world.shift_clock(*number, 0))
    }
}

//! The CA of the replicas is replaced while they run, which ends every connection between them.

use std::time::Duration;

use super::{Nemesis, Struck, Trouble};
use crate::support::eventually;
use crate::world::World;

const LIMIT: Duration = Duration::from_secs(15);
const RELOADED: &str = "reloaded the configuration";
const CLOSED: &str = "no longer trusted";

#[derive(Default)]
pub(super) struct Rotate {
    closed_before: usize,
}

fn times_said(world: &World, text: &str) -> usize {
    world.replicas.iter().map(|replica| replica.said().matches(text).count()).sum()
}

/// Changes the files of all replicas, and waits until those that run have taken them.
fn step(world: &World, change: impl Fn(usize) -> Result<(), String>) -> Result<(), String> {
    let goal = times_said(world, RELOADED) + world.running().len();
    (0..world.count()).try_for_each(change)?;
    let taken = eventually(LIMIT, || (times_said(world, RELOADED) >= goal).then_some(()));
    taken.ok_or_else(|| "a replica has not taken its new files".to_owned())
}

impl Nemesis for Rotate {
    fn inject(&mut self, world: &mut World) -> Result<Struck, Trouble> {
        // One that is just starting would read the new files without a word.
        let all_listen = || world.running().into_iter().all(|number| world.status(number).is_ok());
        eventually(LIMIT, || all_listen().then_some(())).ok_or(Trouble::Nobody)?;
        self.closed_before = times_said(world, CLOSED);
        let files = world.certificates.as_mut().unwrap();
        let (old, new) = (files.newest, files.new_authority()?);
        let files = world.certificates.as_ref().unwrap();
        step(world, |number| files.trust(number, &[old, new]))?;
        step(world, |number| files.show(number, new))?;
        step(world, |number| files.trust(number, &[new]))?;
        Ok(Struck::on(world.running()))
    }

    fn fired(&mut self, world: &mut World) -> Result<String, String> {
        let closed =
            || Some(times_said(world, CLOSED) - self.closed_before).filter(|count| *count > 0);
        let closed = eventually(LIMIT, closed).ok_or("connections outlive their CA")?;
        Ok(format!("{closed} connections of the old CA were closed"))
    }

    fn heal(&mut self, _world: &mut World) -> Result<(), String> {
        Ok(())
    }
}

//! Rotates the cluster CA while the replicas run, which closes all peer connections.

use std::time::Duration;

use super::{Affected, InjectError, Nemesis};
use crate::support::eventually;
use crate::world::World;

const LIMIT: Duration = Duration::from_secs(15);
const RELOADED: &str = "reloaded the configuration";
const CLOSED: &str = "no longer trusted";

#[derive(Default)]
pub(super) struct Rotate {
    closed_before: usize,
}

fn count_in_logs(world: &World, text: &str) -> usize {
    world.replicas.iter().map(|replica| replica.log_output().matches(text).count()).sum()
}

/// Changes the TLS files of all replicas, and waits until the running ones have reloaded them.
fn step(world: &World, change: impl Fn(usize) -> Result<(), String>) -> Result<(), String> {
    let goal = count_in_logs(world, RELOADED) + world.running().len();
    (0..world.count()).try_for_each(change)?;
    let reloaded = eventually(LIMIT, || (count_in_logs(world, RELOADED) >= goal).then_some(()));
    reloaded.ok_or_else(|| "a replica did not reload its TLS files".to_owned())
}

impl Nemesis for Rotate {
    fn inject(&mut self, world: &mut World) -> Result<Affected, InjectError> {
        // A replica that is still starting would read the new files without logging a reload.
        let all_listen = || world.running().into_iter().all(|number| world.status(number).is_ok());
        eventually(LIMIT, || all_listen().then_some(())).ok_or(InjectError::NoTarget)?;
        self.closed_before = count_in_logs(world, CLOSED);
        let files = world.certificates.as_mut().unwrap();
        let (old, new) = (files.newest, files.new_authority()?);
        let files = world.certificates.as_ref().unwrap();
        step(world, |number| files.trust(number, &[old, new]))?;
        step(world, |number| files.issue(number, new))?;
        step(world, |number| files.trust(number, &[new]))?;
        Ok(Affected::on(world.running()))
    }

    fn fired(&mut self, world: &mut World) -> Result<String, String> {
        let closed =
            || Some(count_in_logs(world, CLOSED) - self.closed_before).filter(|count| *count > 0);
        let closed = eventually(LIMIT, closed).ok_or("connections of the old CA stayed open")?;
        Ok(format!("{closed} connections of the old CA were closed"))
    }

    fn heal(&mut self, _world: &mut World) -> Result<(), String> {
        Ok(())
    }
}

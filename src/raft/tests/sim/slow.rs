//! Disks that are slower than clients are patient, while something is committed all the time.

use std::time::Duration;

use super::clients::{Client, History};
use super::world::{NODES, World};
use super::{FORMING, HEALING, is_whole, simulated, until};
use crate::telemetry::Trouble;

const STALL: Duration = Duration::from_millis(800);
const PATIENCE: Duration = Duration::from_millis(500);
const TOLD_WITHIN: Duration = Duration::from_secs(8);

#[test]
fn slow_commits_are_told_by_every_replica_for_as_long_as_they_last() {
    if let Err(failure) = simulated(1, slow_disks) {
        panic!("{}", failure.report());
    }
}

async fn slow_disks(world: World) -> Result<(), Vec<String>> {
    (0..NODES).for_each(|index| world.start(index));
    until(&world, FORMING, "to form a cluster", || is_whole(&world)).await;
    let mut client = Client::new(world.clone(), History::default(), 1);
    let pushing = tokio::spawn(async move {
        loop {
            client.push_anew(0, PATIENCE).await;
            tokio::time::sleep(PATIENCE / 5).await;
        }
    });
    let all_tell = |wanted: &[Trouble]| {
        (0..NODES).all(|index| world.replica(index).unwrap().0.gauges().troubles == wanted)
    };
    (0..NODES).for_each(|index| world.nodes()[index].pace.stall(STALL));
    until(&world, TOLD_WITHIN, "to tell of slow commits", || all_tell(&[Trouble::Slow])).await;
    world.calm_down();
    until(&world, HEALING, "to take that back", || all_tell(&[])).await;
    pushing.abort();
    if world.is_broken() { Err(world.all_broken()) } else { Ok(()) }
}

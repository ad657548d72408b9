//! A replica that is removed from its cluster, and that nobody stops.

use std::time::Duration;

use tokio::time::Instant;

use super::world::{NODES, World};
use super::{FORMING, is_whole, simulated, until};
use crate::raft::replica::MemberChange;

const REMOVED: usize = 2;
/// For how long it must leave it to others to stop it, and when it must be a member again.
const BACK: (Duration, Duration) = (Duration::from_mins(4), Duration::from_mins(7));

#[test]
fn who_is_removed_and_runs_on_comes_back() {
    if let Err(failure) = simulated(1, removed) {
        panic!("{}", failure.report());
    }
}

async fn removed(world: World) -> Result<(), Vec<String>> {
    (0..NODES).for_each(|index| world.start(index));
    until(&world, FORMING, "to form a cluster", || is_whole(&world)).await;
    let id = world.replica(REMOVED).unwrap().0.state().identity.node;
    let (other, _) = world.replica(0).unwrap();
    let remove = || other.change_members(MemberChange::Remove(id), Instant::now() + FORMING);
    while remove().await.is_err() {
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    let begun = Instant::now();
    let is_back =
        || is_whole(&world) && world.replica(REMOVED).unwrap().0.state().identity.node != id;
    until(&world, BACK.1, "to come back after a removal", is_back).await;
    if begun.elapsed() < BACK.0 {
        world.broken(format!("it came back after {:?} already", begun.elapsed()));
    }
    if world.is_broken() { Err(world.all_broken()) } else { Ok(()) }
}

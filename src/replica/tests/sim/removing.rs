//! A replica that is removed from its cluster but keeps running.

use std::time::Duration;

use tokio::time::Instant;

use super::world::{NODES, World};
use super::{FORMING, is_healthy, simulated, until};
use crate::pb::v1::change_members_request::Change as MemberChange;

const REMOVED: usize = 2;
/// The earliest and latest time at which it rejoins. Before that, the operator can stop it.
const REJOIN_WINDOW: (Duration, Duration) = (Duration::from_mins(4), Duration::from_mins(7));

#[test]
#[ignore = "slow"]
fn a_removed_replica_that_keeps_running_rejoins() {
    if let Err(failure) = simulated(1, removed) {
        panic!("{}", failure.report());
    }
}

async fn removed(world: World) -> Result<(), Vec<String>> {
    (0..NODES).for_each(|index| world.start(index));
    until(&world, FORMING, "to form a cluster", || is_healthy(&world)).await;
    let id = world.replica(REMOVED).unwrap().0.state().identity.node;
    let (other, _) = world.replica(0).unwrap();
    let remove = || other.change_members(MemberChange::Remove(id), Instant::now() + FORMING);
    while remove().await.is_err() {
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    let start = Instant::now();
    let is_back =
        || is_healthy(&world) && world.replica(REMOVED).unwrap().0.state().identity.node != id;
    until(&world, REJOIN_WINDOW.1, "to come back after a removal", is_back).await;
    if start.elapsed() < REJOIN_WINDOW.0 {
        world.add_violation(format!("it came back after {:?} already", start.elapsed()));
    }
    if world.has_violations() { Err(world.violations()) } else { Ok(()) }
}

//! A replica joins through a membership entry that is lost before a quorum has persisted it.

use std::time::Duration;

use super::world::{NODES, World};
use super::{FORMING, is_healthy, simulated, until};
use crate::storage::power::CrashKind;

/// Extra sync latency of the voters, so that the joining replica persists the entry first.
const STALL: Duration = Duration::from_millis(700);
/// The times of the power cut after the joining replica starts: first, step and last.
const MOMENTS_MS: (u64, usize, u64) = (50, 50, 1500);
/// Downtime after which a new node may replace a member of the same name.
const DOWNTIME: Duration = Duration::from_millis(2500);
/// The index of the replica that loses its disk and rejoins.
const JOINER: usize = 2;

/// Regression: the replica considered itself a member, and waited forever for a leader that no
/// longer knew it.
#[test]
#[ignore = "slow"]
fn a_replica_whose_join_entry_is_lost_joins_again() {
    let (from, step, to) = MOMENTS_MS;
    for moment in (from..to).step_by(step) {
        let at = Duration::from_millis(moment);
        if let Err(failure) = simulated(moment, |world| lost_at(world, at)) {
            panic!("power cut after {at:?}:\n{}", failure.report());
        }
    }
}

async fn lost_at(world: World, at: Duration) -> Result<(), Vec<String>> {
    (0..NODES).for_each(|index| world.start(index));
    until(&world, FORMING, "to form a cluster", || is_healthy(&world)).await;
    world.crash(JOINER, CrashKind::Killed);
    world.wipe(JOINER);
    tokio::time::sleep(DOWNTIME).await;
    let voters = || (0..NODES).filter(|index| *index != JOINER);
    voters().for_each(|index| world.nodes()[index].device.stall(STALL));
    world.start(JOINER);
    tokio::time::sleep(at).await;
    voters().for_each(|index| world.crash(index, CrashKind::LosesAll));
    until(&world, FORMING, "to recover after a power cut", || {
        world.clear_faults();
        is_healthy(&world)
    })
    .await;
    if world.has_violations() { Err(world.violations()) } else { Ok(()) }
}

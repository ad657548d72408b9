//! A power cut on a slow disk during bootstrap.

use std::time::Duration;

use super::world::{NODES, World};
use super::{FORMING, is_healthy, simulated, until};
use crate::storage::power::CrashKind;

/// Extra sync latency: long enough for peers to learn of an entry before it is durable.
const STALL: Duration = Duration::from_millis(700);
/// The times of the power cut: first, step, and last, by when the cluster has formed.
const MOMENTS_MS: (u64, usize, u64) = (50, 100, 2000);

/// Regression: a founder announced its cluster before its first entry was durable. Another replica
/// joined, the power cut lost the entry, and both waited forever.
#[test]
#[ignore = "slow"]
fn bootstrap_recovers_from_a_power_cut() {
    let (from, step, to) = MOMENTS_MS;
    for slow in 0..NODES {
        for moment in (from..to).step_by(step) {
            let at = Duration::from_millis(moment);
            if let Err(failure) = simulated(moment, |world| cut_at(world, slow, at)) {
                panic!("replica {slow} slow, cut after {at:?}:\n{}", failure.report());
            }
        }
    }
}

async fn cut_at(world: World, slow: usize, at: Duration) -> Result<(), Vec<String>> {
    world.nodes()[slow].device.stall(STALL);
    (0..NODES).for_each(|index| world.start(index));
    tokio::time::sleep(at).await;
    world.crash(slow, CrashKind::LosesAll);
    until(&world, FORMING, "to form after a power cut", || {
        world.clear_faults();
        is_healthy(&world)
    })
    .await;
    if world.has_violations() { Err(world.violations()) } else { Ok(()) }
}

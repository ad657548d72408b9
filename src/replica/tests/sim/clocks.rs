//! A wrong clock on the leader makes groups expire neither early nor late.

use std::sync::atomic::Ordering;
use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::nemesis::is_leader;
use super::world::{NODES, World};
use super::{FORMING, is_healthy, monitor, simulated, until};
use crate::group::Schedule;
use crate::group::change::Mutation;
use crate::replica::tests::{id, push};
use crate::storage::power::CrashKind;

const TTL: Duration = Duration::from_secs(8);
const MARGIN: Duration = Duration::from_millis(1500);
const DAY: i64 = 86_400_000_000_000;

#[test]
#[ignore = "slow"]
fn groups_expire_on_time_when_the_leaders_clock_jumps() {
    for jumps in [[0, DAY], [0, -DAY], [DAY, -DAY], [-DAY, DAY]] {
        for dies in [false, true] {
            if let Err(failure) = simulated(1, |world| around_a_push(world, jumps, dies)) {
                panic!("{jumps:?}, {dies}: {}", failure.report());
            }
        }
    }
}

async fn around_a_push(world: World, jumps: [i64; 2], dies: bool) -> Result<(), Vec<String>> {
    // The monitor advances the clocks.
    tokio::spawn(monitor::run(world.clone(), monitor::Shared::default(), monitor::INTERVAL));
    (0..NODES).for_each(|index| world.start(index));
    until(&world, FORMING, "to form a cluster", || is_healthy(&world)).await;
    let leader = (0..NODES).find(|index| is_leader(&world, *index)).unwrap();
    let (other, _) = world.replica((leader + 1) % NODES).unwrap();
    let jump = |nanos| world.nodes()[leader].clock.fetch_add(nanos, Ordering::Relaxed);

    jump(jumps[0]);
    let change = push("j", 1.0).scheduled(Schedule { ttl: Some(TTL), ..Schedule::default() });
    other.propose(Mutation::new(id(1), change), Instant::now() + FORMING).await.unwrap();
    jump(jumps[1]);
    if dies {
        world.crash(leader, CrashKind::ALL[0]);
    }
    sleep(TTL.saturating_sub(MARGIN)).await;
    if other.view().group_count() != 1 {
        world.add_violation("the group expired early");
    }
    until(&world, 2 * MARGIN, "for the group to expire", || other.view().group_count() == 0).await;
    if world.has_violations() { Err(world.violations()) } else { Ok(()) }
}

#[test]
fn a_leader_that_just_started_does_not_trust_its_own_clock() {
    for seed in 1..=4 {
        if let Err(failure) = simulated(seed, after_a_power_cut) {
            panic!("{}", failure.report());
        }
    }
}

async fn after_a_power_cut(world: World) -> Result<(), Vec<String>> {
    (0..NODES).for_each(|index| world.start(index));
    until(&world, FORMING, "to form a cluster", || is_healthy(&world)).await;
    let change = push("j", 1.0).scheduled(Schedule { ttl: Some(TTL), ..Schedule::default() });
    world
        .replica(0)
        .unwrap()
        .0
        .propose(Mutation::new(id(1), change), Instant::now() + FORMING)
        .await
        .unwrap();
    sleep(MARGIN).await;
    (0..NODES).for_each(|index| world.crash(index, CrashKind::ALL[0]));
    (0..NODES).for_each(|index| world.start(index));
    let leader = || (0..NODES).find(|index| is_leader(&world, *index));
    until(&world, FORMING, "to elect a leader", || leader().is_some()).await;
    let leader = leader().unwrap();
    let now = world.nodes()[leader].clock.fetch_sub(DAY, Ordering::Relaxed);
    let (replica, _) = world.replica(leader).unwrap();
    replica.propose(Mutation::new(id(2), push("j", 2.0)), Instant::now() + FORMING).await.unwrap();
    let deadline = replica.running().unwrap().raft.machine.next_deadline();
    if deadline.is_some_and(|at| at.0 > now) { Ok(()) } else { Err(vec![format!("{deadline:?}")]) }
}

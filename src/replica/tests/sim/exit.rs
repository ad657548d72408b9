//! Failover after the leader's process has exited, and faults that only resemble an exit.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use tokio::time::{Instant, sleep};

use super::clients::{Client, History};
use super::net::Closed;
use super::partial::{TIMING, leader, term};
use super::run_log::log_event;
use super::world::{World, address};
use super::{
    FORMING, HEALING, POLL_INTERVAL, RunStats, heal_and_check, is_healthy, monitor, simulated,
    try_seeds, until,
};
use crate::storage::power::CrashKind;

const SEEDS: u64 = 12;
/// Less than any election by the timer takes. A message takes up to 3 ms here, and so does an fsync.
const EARLY: Duration = Duration::from_millis(200);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(2);
/// Long enough for a heartbeat to meet a closed link, and shorter than the election timeout.
const OUTAGE: Duration = Duration::from_millis(110);

#[test]
#[ignore = "slow"]
fn a_leader_that_has_exited_is_replaced_before_the_timeout() {
    try_seeds(|seed| simulated(seed, |world| run(world, seed, kill_leaders)), SEEDS);
}

#[test]
#[ignore = "slow"]
fn a_live_leader_keeps_its_term() {
    try_seeds(|seed| simulated(seed, |world| run(world, seed, disturb_leader)), SEEDS);
}

/// Runs a scenario with three or five replicas, busy or idle, and checks the history.
async fn run(
    world: World,
    seed: u64,
    scenario: impl AsyncFnOnce(&World, &History),
) -> Result<RunStats, Vec<String>> {
    let (size, is_busy) = (if seed.is_multiple_of(2) { 3 } else { 5 }, seed % 4 < 2);
    let world = world.with_cluster(size, TIMING);
    let (record, history) = (monitor::Shared::default(), History::default());
    tokio::spawn(monitor::run(world.clone(), Arc::clone(&record), POLL_INTERVAL));
    (0..size).for_each(|index| world.start(index));
    until(&world, FORMING, "to form a cluster", || is_healthy(&world)).await;
    assert!(Client::new(world.clone(), history.clone(), 1).push_new_group(0, FORMING).await);
    // The replicas learn each other's clocks.
    sleep(world.random.millis(2000, 3000)).await;
    if is_busy {
        // Under load, the followers' logs often differ.
        let (world, mut client) = (world.clone(), Client::new(world.clone(), history.clone(), 2));
        tokio::spawn(async move {
            while !world.is_over() {
                let (id, change) = client.change(6);
                client.push(leader(&world).unwrap_or(0), id, change, REQUEST_TIMEOUT).await;
                sleep(world.random.millis(0, 20)).await;
            }
        });
    }
    scenario(&world, &history).await;
    world.end();
    heal_and_check(&world, &record, &history).await
}

/// Kills as many leaders in a row as the cluster tolerates. Requests wait at every survivor.
async fn kill_leaders(world: &World, history: &History) {
    for round in 0..world.size / 2 {
        until(world, HEALING, "to elect a leader", || leader(world).is_some()).await;
        sleep(world.random.millis(10, 300)).await;
        world.crash(leader(world).unwrap_or(0), CrashKind::Killed);
        let start = Instant::now();
        let survivors = (0..world.size).filter(|index| world.replica(*index).is_some());
        let requests = survivors.map(async |at| {
            let number = (10 * (round + 1) + at) as u64;
            let mut client = Client::new(world.clone(), history.clone(), number);
            client.push_new_group(at, REQUEST_TIMEOUT).await
                && client.read(at, REQUEST_TIMEOUT).await
        });
        if join_all(requests).await.contains(&false) || start.elapsed() > EARLY {
            world.add_violation(format!("a request failed, or took {:?}", start.elapsed()));
        }
    }
}

/// Breaks connections in ways that give at most a minority evidence of an exit.
async fn disturb_leader(world: &World, _history: &History) {
    let (leader, net) = (leader(world).unwrap_or(0), &world.net);
    let terms = || (0..world.size).map(|index| term(world, index)).collect::<Vec<_>>();
    let (before, follower) = (terms(), (leader + 1) % world.size);
    let others = |index| (0..world.size).filter(move |other| *other != index);
    let reset_and_refuse = |from, to| {
        net.close(&address(from), &address(to), Closed::Cut);
        net.refuse(&address(from), &address(to));
    };
    for round in 0..8 {
        log_event(format!("disturbance {}", round % 4));
        match round % 4 {
            0 => {
                others(leader)
                    .for_each(|to| net.close(&address(leader), &address(to), Closed::Cut));
            }
            1 => {
                reset_and_refuse(leader, follower);
                net.refuse(&address(follower), &address(leader));
            }
            // The leader's proxy restarts.
            2 => others(leader).for_each(|from| net.refuse(&address(from), &address(leader))),
            // All proxies restart, and that of the leader returns last.
            _ => (0..world.size)
                .for_each(|to| others(to).for_each(|from| reset_and_refuse(from, to))),
        }
        sleep(OUTAGE).await;
        if round % 4 == 3 {
            // A cut ends a stream only at its next message, but a proxy ends all streams when it stops.
            // A stream that ended after the other proxies have returned would be evidence of an exit.
            net.heal();
            (0..world.size).for_each(|to| {
                others(to).for_each(|from| net.refuse(&address(from), &address(to)));
            });
            sleep(Duration::from_millis(1)).await;
            for to in others(leader) {
                others(to)
                    .filter(|from| *from != leader)
                    .for_each(|from| net.reopen(&address(from), &address(to)));
            }
        }
        sleep(world.random.millis(0, 20)).await;
        net.heal();
        sleep(world.random.millis(300, 600)).await;
    }
    if terms() != before {
        world.add_violation(format!("the terms changed from {before:?} to {:?}", terms()));
    }
}

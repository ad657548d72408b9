//! Disks, links and DNS that half fail, one fault per run, in a cluster with the default flags.
//!
//! Besides the history, this checks two invariants. Availability: a working majority serves requests
//! within 10 s, and a slow disk causes no election. Truth: within 10 s, a replica that cannot work is
//! unready and named with its cause, and the failure tolerance is real.

mod case;
mod checker;

use std::sync::Arc;
use std::time::Duration;

use tokio::time::{Instant, sleep};

use self::case::{Case, Event, Kind};
use self::checker::{Checker, WITHIN};
use super::clients::{Client, History};
use super::run_log::log_event;
use super::world::World;
use super::{
    FORMING, POLL_INTERVAL, RunStats, assert_repeats, heal_and_check, is_healthy, monitor,
    simulated, try_seeds, until,
};
use crate::pb::v1::change_members_request::Change as MemberChange;
use crate::peers::Timing;
use crate::storage::power::CrashKind;

pub(super) use self::case::{leader, term};

/// The number of seeds to run by default.
const SEEDS: u64 = 12;
/// The defaults of `--cluster.heartbeat-interval` and `--cluster.election-timeout`.
pub(super) const TIMING: Timing =
    Timing { heartbeat: Duration::from_millis(50), election: Duration::from_millis(250) };
/// The range of pauses between two requests to a busy cluster, in milliseconds.
const PAUSE_MS: (u64, u64) = (1, 300);

#[test]
#[ignore = "slow"]
fn availability_and_truth_hold_under_partial_faults() {
    try_seeds(|seed| simulated(seed, |world| partial_fault(world, Case::from_seed(seed))), SEEDS);
}

#[test]
#[ignore = "slow"]
fn a_seed_repeats() {
    assert_repeats(1, |world| partial_fault(world, Case::from_seed(1)));
}

/// With this seed, the transfer begins before any replica has measured its disk, and just before the probes.
#[test]
fn a_transfer_on_disks_that_have_just_become_slow_ends_in_time() {
    const SEED: u64 = 940_447_122_938;
    if let Err(failure) = simulated(SEED, |world| partial_fault(world, Case::from_seed(SEED))) {
        panic!("{}", failure.report());
    }
}

async fn partial_fault(world: World, case: Case) -> Result<RunStats, Vec<String>> {
    log_event(format!("{case:?}"));
    let world = world.with_cluster(case.size, TIMING);
    world.use_names();
    let (record, history) = (monitor::Shared::default(), History::default());
    tokio::spawn(monitor::run(world.clone(), Arc::clone(&record), POLL_INTERVAL));
    (0..case.size).for_each(|index| world.start(index));
    until(&world, FORMING, "to form a cluster", || is_healthy(&world)).await;
    // The first push ever waits for one more commit after a failover, to choose the log format.
    assert!(Client::new(world.clone(), history.clone(), 1).push_new_group(0, WITHIN).await);
    if case.is_busy {
        tokio::spawn(send_requests(world.clone(), history.clone()));
    }
    sleep(world.random.millis(1000, 3000)).await;
    let hit = case.inject(&world);
    check(&Checker { world: world.clone(), history: history.clone(), case, hit }).await;
    world.end();
    heal_and_check(&world, &record, &history).await
}

/// Checks both invariants, from the start of the fault.
async fn check(checker: &Checker) {
    let Checker { world, case, .. } = checker;
    let mut term = checker.newest_term();
    let check_term = |term| {
        if case.kind == Kind::SlowSync && checker.newest_term() != term {
            world.add_violation("availability: a slow disk caused an election");
        }
    };
    if let Some(event) = case.event {
        sleep(world.random.millis(0, 7000)).await;
        check_term(term);
        replace_leader(world, event);
    }
    let requests = async {
        // An idle cluster must notice the fault without the help of a request.
        if case.is_busy || case.event.is_some() {
            checker.check_availability("the fault").await;
        }
    };
    tokio::join!(biased; requests, async {
        sleep(WITHIN).await;
        checker.check_signals();
    });
    if case.event.is_some() {
        term = checker.newest_term();
    }
    checker.check_availability("the detection of the fault").await;
    checker.check_signals();
    check_term(term);
    checker.check_tolerance().await;
}

fn replace_leader(world: &World, event: Event) {
    let Some(leader) = leader(world) else {
        return world.add_violation("availability: the fault has deposed the leader");
    };
    if event == Event::Crash {
        return world.crash(leader, CrashKind::Killed);
    }
    let (world, (replica, _)) = (world.clone(), world.replica(leader).unwrap());
    tokio::spawn(async move {
        let transfer = MemberChange::TransferLeader(0);
        if let Err(err) = replica.change_members(transfer, Instant::now() + WITHIN).await {
            world.add_violation(format!("availability: the leadership transfer failed: {err:?}"));
        }
    });
}

/// Sends requests to random replicas until the run ends. Like batch jobs, they do not wait for each other.
async fn send_requests(world: World, history: History) {
    // Lower numbers belong to the clients of the checks.
    for number in (10..u64::MAX).take_while(|_| !world.is_over()) {
        let mut client = Client::new(world.clone(), history.clone(), number);
        let (at, kind) = (world.random.index(world.size), world.random.below(5));
        tokio::spawn(async move {
            match kind {
                0 => _ = client.read(at, WITHIN).await,
                1 => client.add_or_retry(at, WITHIN).await,
                _ => {
                    let (id, change) = client.change(5 + kind);
                    client.push(at, id, change, WITHIN).await;
                }
            }
        });
        sleep(world.random.millis(PAUSE_MS.0, PAUSE_MS.1)).await;
    }
}

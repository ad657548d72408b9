//! Simulates an operator who combines disks and flags at random while clients push and scrape.

mod actions;
mod ledger;
mod neighbour;
mod split_brain;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use self::actions::Operator;
use self::ledger::Ledger;
use self::split_brain::{SplitBrainDetector, settled};
use super::clients::{CUMULATIVE, Client, Groups, History, Response, is_ready};
use super::counters::{self, increment_of, totals_of};
use super::run_log::log_event;
use super::world::{NODES, World};
use super::{
    FORMING, Failure, RunStats, is_healthy, monitor, simulated, try_seeds, until, verdict,
};
use crate::group::RequestId;
use crate::group::change::Mutation;
use crate::replica::Replica;
use crate::storage::FenceKind;
use crate::storage::power::CrashKind;

/// The number of seeds to run by default.
const SEEDS: u64 = 24;
const CLIENTS: u64 = 2;
/// The clients' request timeout.
const REQUEST_TIMEOUT: Duration = Duration::from_millis(1500);
/// The polling interval. It can be long, because few events happen per second.
const INTERVAL: Duration = Duration::from_millis(20);
/// Time after the last action by which the ready replicas must agree, and the others give advice.
const SETTLING: Duration = Duration::from_mins(1);
/// How long that state must then remain stable.
const STABLE_FOR: Duration = Duration::from_secs(12);

#[test]
#[ignore = "slow"]
fn one_cluster_survives_any_combination_of_disks() {
    try_seeds(run, SEEDS);
}

fn run(seed: u64) -> Result<RunStats, Failure> {
    simulated(seed, random_actions)
}

async fn random_actions(world: World) -> Result<RunStats, Vec<String>> {
    let (record, history) = (monitor::Shared::default(), History::default());
    let monitoring = tokio::spawn(monitor::run(world.clone(), Arc::clone(&record), INTERVAL));
    (0..NODES).for_each(|index| world.start(index));
    until(&world, FORMING, "to form a cluster", || is_healthy(&world)).await;
    let account = Arc::new(Mutex::new(Ledger::new(world.clone(), history.clone())));
    let observing = tokio::spawn(observe(world.clone(), Arc::clone(&account)));
    let clients: Vec<_> = (1..=CLIENTS)
        .map(|number| tokio::spawn(run_client(Client::new(world.clone(), history.clone(), number))))
        .collect();
    Operator::new(world.clone(), Arc::clone(&account)).run().await;
    world.end();
    for task in clients {
        task.await.unwrap();
    }
    let healed_after = settle(&world, &account, &history).await;
    observing.abort();
    monitor::check(&world, &record);
    monitoring.abort();
    let record = record.lock();
    let operations = history.operations();
    if let Err(violation) = counters::check(&history, world.is_tampered()) {
        world.add_violation(violation);
    }
    if !world.has_violations() && !world.is_tampered() {
        for violation in verdict::check_history(&record, &operations) {
            world.add_violation(violation);
        }
    }
    if world.has_violations() {
        return Err(world.violations());
    }
    let lives = world.nodes().iter().map(|node| node.starts).sum();
    Ok(RunStats {
        schedules: 1,
        responses: operations.len() as u64,
        entries: record.entries.len() as u64,
        leaders: record.leader_changes,
        starts: lives,
        calls: world.net.calls(),
        healed_after,
        simulated: world.elapsed(),
    })
}

/// Pushes, adds and scrapes until the run ends.
async fn run_client(mut client: Client) {
    while !client.world.is_over() {
        let at = client.world.random.index(client.world.count());
        if client.world.random.permille(250) {
            client.read(at, REQUEST_TIMEOUT).await;
        } else if client.world.random.permille(400) {
            client.add_or_retry(at, REQUEST_TIMEOUT).await;
        } else if client.world.random.permille(300) {
            let (id, change) = client.change(CUMULATIVE);
            client.push(at, id, change, REQUEST_TIMEOUT).await;
        } else {
            client.push_new_group(at, REQUEST_TIMEOUT).await;
        }
        let pause = client.world.random.millis(50, 600);
        tokio::time::sleep(pause).await;
    }
}

async fn observe(world: World, account: Arc<Mutex<Ledger>>) {
    let mut sides = SplitBrainDetector::default();
    loop {
        account.lock().observe();
        sides.check(&world);
        tokio::time::sleep(INTERVAL).await;
    }
}

/// Ends all faults, corrects the flags, and checks the outcome. Returns the time it took to settle.
async fn settle(world: &World, account: &Mutex<Ledger>, history: &History) -> Duration {
    log_event("no more faults");
    correct_settings(world);
    world.clear_faults();
    let must_serve = account.lock().must_serve();
    log_event(format!("a cluster must serve: {must_serve}"));
    let (start, mut since) = (Instant::now(), None::<Instant>);
    let mut has_unfenced = false;
    while !world.has_violations() {
        world.clear_faults();
        match settled(world, must_serve && !world.is_forked()) {
            Ok(()) if since.get_or_insert_with(Instant::now).elapsed() >= STABLE_FOR => break,
            Ok(()) => {}
            Err(why) => {
                since = None;
                if start.elapsed() > SETTLING / 3 && !std::mem::replace(&mut has_unfenced, true) {
                    unfence_clones(world);
                    choose_among_copies(world);
                }
                if start.elapsed() > SETTLING {
                    let state = (0..world.count()).map(|index| super::state(world, index));
                    let state = state.collect::<Vec<_>>().join("\n");
                    world.add_violation(format!("{why}\n{state}"));
                }
            }
        }
        tokio::time::sleep(super::POLL_INTERVAL * 4).await;
    }
    let healed_after = since.unwrap_or(start) - start;
    check_serving(world, account, history).await;
    healed_after
}

/// Unfences duplicates, as their message advises when the source of the clone is permanently lost.
fn unfence_clones(world: &World) {
    for (replica, _) in (0..world.count()).filter_map(|index| world.replica(index)) {
        if replica.state().metadata.fence.as_ref().is_some_and(|it| it.kind == FenceKind::Duplicate)
        {
            log_event(format!("{} is unfenced: {:?}", replica.name(), replica.local().unfence()));
        }
    }
}

/// Unfences one of several clusters that have yielded. None continues by itself, as both might.
fn choose_among_copies(world: &World) {
    let has_yielded = |replica: &Replica| {
        replica.state().metadata.fence.as_ref().is_some_and(|it| it.kind == FenceKind::Yielded)
    };
    let replicas = (0..world.count()).filter_map(|index| Some(world.replica(index)?.0));
    let (yielded, others): (Vec<_>, Vec<_>) = replicas.partition(has_yielded);
    let clusters: BTreeSet<_> = yielded.iter().map(|it| it.state().identity.cluster).collect();
    if clusters.len() > 1 && !others.iter().any(is_ready) {
        log_event(format!("{} is unfenced: {:?}", yielded[0].name(), yielded[0].local().unfence()));
    }
}

/// Sets every replica's join list to all replicas, and resets `--cluster.bootstrap-expect`.
fn correct_settings(world: &World) {
    let all: Vec<String> = world.nodes().iter().map(|node| node.address.clone()).collect();
    for index in 0..world.count() {
        let is_right = {
            let node = &world.nodes()[index];
            let listed: BTreeSet<&String> = node.join.iter().collect();
            node.expect == NODES && all.iter().all(|address| listed.contains(address))
        };
        if !is_right {
            world.crash(index, CrashKind::Killed);
            let node = &mut world.nodes()[index];
            (node.join, node.expect) = (all.clone(), NODES);
        }
    }
}

/// Checks that every ready replica accepts a push and serves all pushes that must survive.
async fn check_serving(world: &World, account: &Mutex<Ledger>, history: &History) {
    let ready = |index: &usize| world.replica(*index).is_some_and(|(r, _)| is_ready(&r));
    let ready: Vec<usize> = (0..world.count()).filter(ready).collect();
    let mut client = Client::new(world.clone(), history.clone(), CLIENTS + 1);
    // A push can reveal that a replica's log has diverged; that replica then exits to rejoin.
    let is_running = |index: &usize| world.replica(*index).is_some();
    for index in &ready {
        let is_accepted =
            world.has_violations() || client.push_new_group(*index, REQUEST_TIMEOUT * 4).await;
        if !is_accepted && is_running(index) {
            let why = describe_failed_push(world, &mut client, *index).await;
            world
                .add_violation(format!("a push to replica {index} fails after all actions: {why}"));
        }
    }
    let mut account = account.lock().clone();
    account.observe();
    for index in ready.into_iter().filter(is_running) {
        if world.has_violations() {
            return;
        }
        if !client.read(index, REQUEST_TIMEOUT * 4).await {
            world.add_violation(format!("a read at replica {index} fails after all actions"));
            return;
        }
        let operation = history.operations().pop().unwrap();
        if let (Response::Read { at, groups, .. }, Some(cluster)) =
            (&operation.response, operation.cluster)
        {
            account.check(world, at, cluster, groups);
        }
    }
}

/// Describes a failed push: the result of one more attempt, and the state of all replicas.
async fn describe_failed_push(world: &World, client: &mut Client, index: usize) -> String {
    let Some((replica, _)) = world.replica(index) else { return "the replica is down".to_owned() };
    let (id, change) = client.change(4);
    let result = replica.propose(Mutation::new(id, change), Instant::now() + REQUEST_TIMEOUT).await;
    let state = (0..world.count()).map(|index| super::state(world, index));
    format!("{result:?}\n{}", state.collect::<Vec<_>>().join("\n"))
}

/// Whether `groups` contains the new group of this request, or counts its increment once.
fn contains_push(groups: &Groups, id: RequestId) -> bool {
    if let Some(increment) = increment_of(id) {
        return totals_of(groups).count(increment) == 1;
    }
    let number = u64::from_be_bytes(id.0[..8].try_into().unwrap());
    groups.contains_key(&format!("own{number}"))
}

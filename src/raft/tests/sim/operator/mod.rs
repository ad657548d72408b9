//! Somebody who puts disks and settings together in any way, while clients push and scrape.

mod account;
mod deeds;
mod neighbour;
mod sides;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use self::account::Account;
use self::deeds::Operator;
use self::sides::{Sides, settled};
use super::clients::{Client, Groups, History, What, is_ready};
use super::story::tell;
use super::world::{NODES, World};
use super::{FORMING, Failure, Figures, is_whole, monitor, simulated, try_seeds, until, verdict};
use crate::storage::FenceKind;
use crate::storage::power::Cut;

/// What a run without other wishes tries.
const SEEDS: u64 = 24;
const CLIENTS: u64 = 2;
/// How long a client waits.
const PATIENCE: Duration = Duration::from_millis(1500);
/// How often the replicas are looked at: few things happen within a second.
const INTERVAL: Duration = Duration::from_millis(20);
/// How long it may take after the last deed until one cluster is left, or each says what to do.
const SETTLING: Duration = Duration::from_mins(1);
/// How long that has to last.
const LASTING: Duration = Duration::from_secs(12);

#[test]
fn whatever_disks_are_put_together_one_cluster_goes_on() {
    try_seeds(run, SEEDS);
}

fn run(seed: u64) -> Result<Figures, Failure> {
    simulated(seed, live)
}

async fn live(world: World) -> Result<Figures, Vec<String>> {
    let (record, history) = (monitor::Shared::default(), History::default());
    let watching = tokio::spawn(monitor::run(world.clone(), Arc::clone(&record), INTERVAL));
    (0..NODES).for_each(|index| world.start(index));
    until(&world, FORMING, "to form a cluster", || is_whole(&world)).await;
    let account = Arc::new(Mutex::new(Account::new(world.clone(), history.clone())));
    let looking = tokio::spawn(look(world.clone(), Arc::clone(&account)));
    let clients: Vec<_> = (1..=CLIENTS)
        .map(|number| tokio::spawn(ask(Client::new(world.clone(), history.clone(), number))))
        .collect();
    Operator::new(world.clone(), Arc::clone(&account)).run().await;
    world.end();
    for task in clients {
        task.await.unwrap();
    }
    let healed_after = settle(&world, &account, &history).await;
    looking.abort();
    monitor::look(&world, &record);
    watching.abort();
    let record = record.lock();
    let told = history.told();
    if !world.is_broken() && !world.is_explained() {
        for wrong in verdict::of(&record, &told) {
            world.broken(wrong);
        }
    }
    if world.is_broken() {
        return Err(world.all_broken());
    }
    let lives = world.nodes().iter().map(|node| node.lives).sum();
    Ok(Figures {
        schedules: 1,
        answers: told.len() as u64,
        entries: record.entries.len() as u64,
        leaders: record.leader_changes,
        lives,
        calls: world.net.calls(),
        healed_after,
        simulated: world.elapsed(),
    })
}

/// Pushes and scrapes until the world says that it is over.
async fn ask(mut client: Client) {
    while !client.world.is_over() {
        let at = client.world.random.index(client.world.count());
        if client.world.random.permille(250) {
            client.read(at, PATIENCE).await;
        } else {
            client.push_anew(at, PATIENCE).await;
        }
        let pause = client.world.random.millis(50, 600);
        tokio::time::sleep(pause).await;
    }
}

async fn look(world: World, account: Arc<Mutex<Account>>) {
    let mut sides = Sides::default();
    loop {
        account.lock().look();
        sides.look(&world);
        tokio::time::sleep(INTERVAL).await;
    }
}

/// Ends all faults, has everybody know everybody, and waits for what must come of it.
async fn settle(world: &World, account: &Mutex<Account>, history: &History) -> Duration {
    tell("no more faults");
    correct_settings(world);
    world.calm_down();
    let must_serve = account.lock().must_serve();
    tell(format!("somebody must serve: {must_serve}"));
    let (begun, mut since) = (Instant::now(), None::<Instant>);
    let mut has_unfenced = false;
    while !world.is_broken() {
        world.calm_down();
        match settled(world, must_serve && !world.is_forked()) {
            Ok(()) if since.get_or_insert_with(Instant::now).elapsed() >= LASTING => break,
            Ok(()) => {}
            Err(why) => {
                since = None;
                if begun.elapsed() > SETTLING / 3 && !std::mem::replace(&mut has_unfenced, true) {
                    unfence_clones(world);
                }
                if begun.elapsed() > SETTLING {
                    let state = (0..world.count()).map(|index| super::state(world, index));
                    let state = state.collect::<Vec<_>>().join("\n");
                    world.broken(format!("{why}\n{state}"));
                }
            }
        }
        tokio::time::sleep(super::LOOK * 4).await;
    }
    let healed_after = since.unwrap_or(begun) - begun;
    serve(world, account, history).await;
    healed_after
}

/// Does what a clone advises whose source is gone.
fn unfence_clones(world: &World) {
    for (replica, _) in (0..world.count()).filter_map(|index| world.replica(index)) {
        if replica.state().notes.fence.as_ref().is_some_and(|it| it.kind == FenceKind::Duplicate) {
            tell(format!("{} is unfenced: {:?}", replica.name(), replica.unfence()));
        }
    }
}

/// Gives all of them the same list, with everybody on it.
fn correct_settings(world: &World) {
    let all: Vec<String> = world.nodes().iter().map(|node| node.address.clone()).collect();
    for index in 0..world.count() {
        let is_right = {
            let node = &world.nodes()[index];
            let listed: BTreeSet<&String> = node.join.iter().collect();
            node.expect == NODES && all.iter().all(|address| listed.contains(address))
        };
        if !is_right {
            world.end_process(index, Cut::Killed);
            let node = &mut world.nodes()[index];
            (node.join, node.expect) = (all.clone(), NODES);
        }
    }
}

/// Whoever is ready takes a push and shows everybody's, and what was acknowledged before.
async fn serve(world: &World, account: &Mutex<Account>, history: &History) {
    let ready = |index: &usize| world.replica(*index).is_some_and(|(r, _)| is_ready(&r));
    let ready: Vec<usize> = (0..world.count()).filter(ready).collect();
    let mut client = Client::new(world.clone(), history.clone(), CLIENTS + 1);
    // Whoever learns by a push that the others have something else in its place ends, and joins anew.
    let is_there = |index: &usize| world.replica(*index).is_some();
    for index in &ready {
        let is_taken = world.is_broken() || client.push_anew(*index, PATIENCE * 4).await;
        if !is_taken && is_there(index) {
            let why = refusal(world, &mut client, *index).await;
            world.broken(format!("a push to replica {index} fails after all deeds: {why}"));
        }
    }
    let mut account = account.lock().clone();
    account.look();
    for index in ready.into_iter().filter(is_there) {
        if world.is_broken() {
            return;
        }
        if !client.read(index, PATIENCE * 4).await {
            world.broken(format!("a read at replica {index} fails after all deeds"));
            return;
        }
        let told = history.told().pop().unwrap();
        if let (What::Read { at, groups, .. }, Some(cluster)) = (&told.what, told.cluster) {
            account.check(world, at, cluster, groups);
        }
    }
}

/// What one more push there is answered, and how all of them are.
async fn refusal(world: &World, client: &mut Client, index: usize) -> String {
    let Some((replica, _)) = world.replica(index) else { return "it is gone".to_owned() };
    let (id, change) = client.change(4);
    let answer = replica.propose(id, change, Instant::now() + PATIENCE).await;
    let state = (0..world.count()).map(|index| super::state(world, index));
    format!("{answer:?}\n{}", state.collect::<Vec<_>>().join("\n"))
}

/// What the group of a push is called.
fn shows(groups: &Groups, number: u64) -> bool {
    groups.contains_key(&format!("own{number}"))
}

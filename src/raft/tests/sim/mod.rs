//! The simulator: three replicas in one thread, in a time of its own, through whatever chance has it.
//!
//! A replica here is the replica, from its storage folder to its answers: start, bootstrap, openraft,
//! log, high-water mark, snapshots, proposer, reader, members, what it answers its peers. In the place
//! of gRPC is [`net`], in the place of the disk's fsync [`crate::storage::power`], in the place of the
//! log's thread [`disk`]; the state database is left out, as after a start that set it aside, and so
//! is HTTP.
//!
//! A seed decides about everything, so it repeats: see `docs/testing.md`. What would break that is a
//! `select!` that is not `biased`, tokio's own `watch`, or a thread that wakes a task. `SIM_SEEDS=n`
//! runs n seeds from a random one, `SIM_SEED=s` one.

mod clients;
mod clocks;
mod disk;
mod far;
mod forming;
mod joining;
mod monitor;
mod nemesis;
mod net;
mod operator;
pub(in crate::raft) mod random;
mod removing;
mod runtime;
mod slow;
mod story;
#[cfg(feature = "trials")]
mod trials;
mod verdict;
pub(in crate::raft) mod watch;
mod world;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use clients::{Client, History};
pub(in crate::raft) use disk::HandsOn;
pub(crate) use runtime::Runtime;
use story::{Story, tell};
use world::{NODES, World};

use crate::raft::replica::Replica;

/// What a run without other wishes tries.
const SEEDS: u64 = 60;
/// How many of them are run twice.
const SEEDS_TWICE: u64 = 10;
const CLIENTS: u64 = 3;
/// How long faults last, in milliseconds.
const STORM: (u64, u64) = (1000, 3500);
/// How long a new cluster may take to form.
const FORMING: Duration = Duration::from_secs(20);
/// How long it may take until all is well again after the last fault.
const HEALING: Duration = Duration::from_secs(30);
const LOOK: Duration = Duration::from_millis(50);

/// What happened in a run, in figures.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
struct Figures {
    schedules: u64,
    answers: u64,
    entries: u64,
    leaders: u64,
    lives: u64,
    calls: u64,
    healed_after: Duration,
    simulated: Duration,
}

/// What is wrong, and what happened.
struct Failure {
    seed: u64,
    broken: Vec<String>,
    story: String,
}

impl Failure {
    fn report(&self) -> String {
        let (seed, broken, story) = (self.seed, self.broken.join("\n"), &self.story);
        format!("SIM_SEED={seed}\n{story}\n--- broken:\n{broken}\n--- repeat with SIM_SEED={seed}")
    }
}

/// Runs one schedule.
fn run(seed: u64) -> Result<Figures, Failure> {
    simulated(seed, live)
}

/// Runs something in a time of its own, with the chance that follows from a seed.
fn simulated<T, F>(seed: u64, live: impl FnOnce(World) -> F) -> Result<T, Failure>
where
    F: Future<Output = Result<T, Vec<String>>>,
{
    let (result, story) = told(seed, live);
    result.map_err(|broken| Failure { seed, broken, story })
}

/// The same with the account of what happened, however it went. Files are named in it as from the folder
/// of the run.
fn told<T, F>(seed: u64, live: impl FnOnce(World) -> F) -> (Result<T, Vec<String>>, String)
where
    F: Future<Output = Result<T, Vec<String>>>,
{
    random::begin(seed);
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_time()
        .start_paused(true)
        .build()
        .unwrap();
    let account = Story::default();
    let (result, folder) = runtime.block_on(async {
        let _written = account.begin();
        let world = World::new(seed);
        let result = live(world.clone()).await;
        world.close();
        (result, format!("{}/", world.folder().display()))
    });
    drop(runtime);
    random::end();
    (result, account.lines().replace(&folder, ""))
}

async fn live(world: World) -> Result<Figures, Vec<String>> {
    let (record, history) = (monitor::Shared::default(), History::default());
    let watching =
        tokio::spawn(monitor::run(world.clone(), Arc::clone(&record), monitor::INTERVAL));
    let early = world.random.permille(200);
    for index in 0..NODES {
        world.start(index);
    }
    if !early {
        until(&world, FORMING, "to form a cluster", || is_whole(&world)).await;
    }
    let clients: Vec<_> = (1..=CLIENTS)
        .map(|number| tokio::spawn(Client::new(world.clone(), history.clone(), number).run()))
        .collect();
    let nemesis = tokio::spawn(nemesis::Nemesis::new(world.clone()).run());
    tokio::time::sleep(world.random.millis(STORM.0, STORM.1)).await;
    world.end();
    for task in clients.into_iter().chain([nemesis]) {
        task.await.unwrap();
    }
    let healed_after = heal(&world, &history).await;
    monitor::look(&world, &record);
    watching.abort();
    let record = record.lock();
    let told = history.told();
    if !world.is_broken() {
        for wrong in verdict::of(&record, &told) {
            world.broken(wrong);
        }
    }
    let lives = world.nodes().iter().map(|node| node.lives).sum();
    if world.is_broken() {
        return Err(world.all_broken());
    }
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

/// Ends all faults; then all must be well soon, and serve.
async fn heal(world: &World, history: &History) -> Duration {
    tell("no more faults");
    let begun = tokio::time::Instant::now();
    until(world, HEALING, "to be whole again", || {
        world.calm_down();
        is_whole(world)
    })
    .await;
    let mut client = Client::new(world.clone(), history.clone(), CLIENTS + 1);
    let patience = Duration::from_secs(10);
    for index in 0..NODES {
        if world.is_broken() {
            break;
        }
        if !client.push_anew(index, patience).await {
            world.broken(format!("a push to replica {index} fails after all faults"));
        }
        if !client.read(index, patience).await {
            world.broken(format!("a read at replica {index} fails after all faults"));
        }
    }
    let healed_after = begun.elapsed();
    let mut clocks: Vec<_> =
        world.nodes().iter().map(|it| it.clock.load(Ordering::Relaxed)).collect();
    clocks.sort_unstable();
    let has_swept = |(replica, _): (Replica, _)| {
        replica
            .running()
            .is_ok_and(|it| it.machine.next_deadline().is_none_or(|at| at.0 > clocks[NODES / 2]))
    };
    let all_have = || (0..NODES).filter_map(|index| world.replica(index)).all(has_swept);
    until(world, HEALING, "to act on the deadlines that most clocks have passed", all_have).await;
    healed_after
}

/// Whether all replicas run, are ready, and know each other as the voters.
fn is_whole(world: &World) -> bool {
    let replicas: Vec<_> = (0..NODES).filter_map(|index| world.replica(index)).collect();
    let nodes: BTreeSet<u64> = replicas.iter().map(|(r, _)| r.state().identity.node).collect();
    nodes.len() == NODES
        && replicas.iter().all(|(replica, _)| {
            let members = replica.status().members;
            let voters = members.iter().filter(|member| member.voter).map(|member| member.id);
            clients::is_ready(replica) && voters.collect::<BTreeSet<_>>() == nodes
        })
}

async fn until(world: &World, patience: Duration, what: &str, is: impl Fn() -> bool) {
    let begun = tokio::time::Instant::now();
    while !is() && !world.is_broken() {
        if begun.elapsed() > patience {
            let state = (0..world.count()).map(|index| state(world, index)).collect::<Vec<_>>();
            world.broken(format!("it took too long {what}:\n{}", state.join("\n")));
        }
        tokio::time::sleep(LOOK).await;
    }
}

fn state(world: &World, index: usize) -> String {
    let Some((replica, _)) = world.replica(index) else { return format!("{index}: down") };
    let metrics = replica.running().map(|running| running.metrics().to_string());
    format!("{index}: {:?}; {metrics:?}", replica.health())
}

/// Runs seeds on as many threads as there are processors, until one fails.
fn run_all(
    run: fn(u64) -> Result<Figures, Failure>,
    seeds: impl Iterator<Item = u64> + Send,
) -> (Figures, Option<Failure>) {
    let seeds = parking_lot::Mutex::new(seeds);
    let threads = std::thread::available_parallelism().map_or(1, usize::from);
    let (total, failure) =
        (parking_lot::Mutex::new(Figures::default()), parking_lot::Mutex::new(None));
    std::thread::scope(|scope| {
        for _ in 0..threads {
            scope.spawn(|| {
                loop {
                    let seed = seeds.lock().next();
                    let Some(seed) = seed.filter(|_| failure.lock().is_none()) else {
                        return;
                    };
                    match run(seed) {
                        Ok(figures) => add(&mut total.lock(), figures),
                        Err(found) => *failure.lock() = Some(found),
                    }
                }
            });
        }
    });
    (total.into_inner(), failure.into_inner())
}

fn add(total: &mut Figures, one: Figures) {
    total.schedules += 1;
    total.answers += one.answers;
    total.entries += one.entries;
    total.leaders += one.leaders;
    total.lives += one.lives;
    total.calls += one.calls;
    total.healed_after = total.healed_after.max(one.healed_after);
    total.simulated += one.simulated;
}

fn asked(variable: &str) -> Option<u64> {
    std::env::var(variable).ok().map(|value| value.parse().unwrap())
}

#[test]
fn whatever_chance_has_the_promises_hold() {
    try_seeds(run, SEEDS);
}

/// Runs the seeds that are asked for, or so many, until one fails.
#[expect(clippy::print_stderr, reason = "what was tried is a part of the result")]
fn try_seeds(run: fn(u64) -> Result<Figures, Failure>, unasked: u64) {
    let begun = Instant::now();
    let seeds = match (asked("SIM_SEED"), asked("SIM_SEEDS")) {
        (Some(seed), _) => seed..seed + 1,
        (None, Some(count)) => {
            let first: u64 = rand::random_range(0..1 << 40);
            first..first + count
        }
        (None, None) => 0..unasked,
    };
    let (figures, failure) = run_all(run, seeds);
    let took = begun.elapsed();
    let count = figures.schedules;
    let rate = f64::from(u32::try_from(count).unwrap()) * 60.0 / took.as_secs_f64();
    eprintln!("{count} schedules in {took:?}, {rate:.0} per minute: {figures:?}");
    if let Some(failure) = failure {
        panic!("{}\nafter {count} schedules in {} ms", failure.report(), took.as_millis());
    }
    assert!(figures.answers > 0 && figures.entries > 0, "nothing was tried");
}

#[test]
fn a_seed_repeats() {
    for seed in 0..SEEDS_TWICE {
        let (first, second) = std::thread::scope(|scope| {
            let other = scope.spawn(|| told(seed, live));
            (told(seed, live), other.join().unwrap())
        });
        let ((figures, story), (other_figures, other_story)) = (&first, &second);
        let parting = std::iter::zip(story.lines(), other_story.lines()).find(|(a, b)| a != b);
        assert!(
            first == second,
            "seed {seed} does not repeat: {parting:?}\n{story}{figures:?}\n---\n{other_story}{other_figures:?}"
        );
    }
}

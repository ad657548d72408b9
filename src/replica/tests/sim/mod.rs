//! The deterministic simulator: a cluster on one thread, in virtual time, under random faults.
//!
//! Each replica runs the real code, from the data directory to its responses: startup, bootstrap,
//! openraft, log, high-water mark, snapshots, proposer, reader, membership and the peer service.
//! [`net`] replaces gRPC, [`crate::storage::power`] replaces fsync, and [`disk`] replaces the log's
//! writer thread. HTTP is left out, and so is the state database, as if it had been quarantined.
//!
//! The seed determines the entire run; see `tests/README.md`. A `select!` that is not `biased`,
//! tokio's own `watch`, or a thread that wakes a task would break that. `SIM_SEEDS=n` runs n seeds
//! starting at a random one, and `SIM_SEED=s` runs the seed s.

mod clients;
mod clocks;
mod counters;
mod disk;
mod dns;
mod exit;
mod far;
mod forming;
mod joining;
mod monitor;
mod nemesis;
mod net;
mod operator;
mod partial;
mod promises;
pub(crate) mod random;
mod removing;
mod run_log;
mod runtime;
mod slow;
mod tcp;
mod totals;
#[cfg(feature = "trials")]
mod trials;
mod verdict;
pub(crate) mod watch;
mod world;
pub(super) mod writers;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use clients::{Client, History};
use run_log::{RunLog, log_event};
use world::{NODES, World};

use crate::quorum::Fault;
use crate::replica::Replica;
use crate::telemetry::HealthIssue;

pub(crate) use disk::{LogDriver, free_bytes, until_readable};
pub(crate) use runtime::Runtime;

/// The number of seeds to run by default.
const SEEDS: u64 = 60;
/// The number of seeds that the determinism test runs twice.
const REPEATED_SEEDS: u64 = 10;
const CLIENTS: u64 = 3;
/// The range of durations of the fault phase, in milliseconds.
const FAULT_PHASE_MS: (u64, u64) = (1000, 3500);
/// The same for one run in 20, which lasts until the replicas act on stalled disks and links.
const LONG_FAULT_PHASE_MS: (u64, u64) = (8000, 11000);
/// How long a new cluster may take to form.
const FORMING: Duration = Duration::from_secs(20);
/// How long the cluster may take to recover after the last fault.
const HEALING: Duration = Duration::from_secs(30);
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Statistics of one or more runs.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
struct RunStats {
    schedules: u64,
    responses: u64,
    entries: u64,
    leaders: u64,
    starts: u64,
    calls: u64,
    healed_after: Duration,
    simulated: Duration,
}

/// A failed run: its seed, the violated invariants, and its log.
struct Failure {
    seed: u64,
    violations: Vec<String>,
    log: String,
}

impl Failure {
    fn report(&self) -> String {
        let (seed, broken, story) = (self.seed, self.violations.join("\n"), &self.log);
        format!("SIM_SEED={seed}\n{story}\n--- broken:\n{broken}\n--- repeat with SIM_SEED={seed}")
    }
}

/// Runs one schedule.
fn run(seed: u64) -> Result<RunStats, Failure> {
    simulated(seed, random_faults)
}

/// Runs `scenario` in virtual time, with all randomness derived from `seed`.
fn simulated<T, F>(seed: u64, scenario: impl FnOnce(World) -> F) -> Result<T, Failure>
where
    F: Future<Output = Result<T, Vec<String>>>,
{
    let (result, story) = with_log(seed, scenario);
    result.map_err(|broken| Failure { seed, violations: broken, log: story })
}

/// Like [`simulated`], but always returns the run's log, with paths relative to the run's directory.
fn with_log<T, F>(seed: u64, scenario: impl FnOnce(World) -> F) -> (Result<T, Vec<String>>, String)
where
    F: Future<Output = Result<T, Vec<String>>>,
{
    random::begin(seed);
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_time()
        .start_paused(true)
        .build()
        .unwrap();
    let run_log = RunLog::default();
    let (result, dir) = runtime.block_on(async {
        let _written = run_log.capture();
        let world = World::new(seed);
        let result = scenario(world.clone()).await;
        world.close();
        (result, format!("{}/", world.dir().display()))
    });
    drop(runtime);
    random::end();
    disk::end();
    (result, run_log.lines().replace(&dir, ""))
}

/// The default scenario: clients and random faults, then recovery, then a check of the history.
async fn random_faults(world: World) -> Result<RunStats, Vec<String>> {
    let (record, history) = (monitor::Shared::default(), History::default());
    let monitoring =
        tokio::spawn(monitor::run(world.clone(), Arc::clone(&record), monitor::INTERVAL));
    if world.random.permille(500) {
        world.use_names();
    }
    let early = world.random.permille(200);
    for index in 0..NODES {
        world.start(index);
    }
    if !early {
        until(&world, FORMING, "to form a cluster", || is_healthy(&world)).await;
    }
    let clients: Vec<_> = (1..=CLIENTS)
        .map(|number| tokio::spawn(Client::new(world.clone(), history.clone(), number).run()))
        .collect();
    let nemesis = tokio::spawn(nemesis::Nemesis::new(world.clone()).run());
    let (from, to) = if world.random.permille(50) { LONG_FAULT_PHASE_MS } else { FAULT_PHASE_MS };
    tokio::time::sleep(world.random.millis(from, to)).await;
    world.end();
    for task in clients.into_iter().chain([nemesis]) {
        task.await.unwrap();
    }
    let result = heal_and_check(&world, &record, &history).await;
    monitoring.abort();
    result
}

/// Ends all faults, and checks the recovery and the history.
async fn heal_and_check(
    world: &World,
    record: &monitor::Shared,
    history: &History,
) -> Result<RunStats, Vec<String>> {
    let healed_after = heal(world, history).await;
    monitor::check(world, record);
    let record = record.lock();
    let operations = history.operations();
    if !world.has_violations() {
        let totals = counters::check(history, false).err();
        for violation in totals.into_iter().chain(verdict::check_history(&record, &operations)) {
            world.add_violation(violation);
        }
    }
    let lives = world.nodes().iter().map(|node| node.starts).sum();
    if world.has_violations() {
        return Err(world.violations());
    }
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

/// Ends all faults and checks that every replica serves again. Returns the recovery time.
async fn heal(world: &World, history: &History) -> Duration {
    log_event("no more faults");
    let start = tokio::time::Instant::now();
    // Replicas stay ready on full disks, so readiness does not show that they have noticed free space.
    let has_room = |(replica, _): (Replica, _)| {
        let status = replica.status();
        status.members.iter().all(|member| member.fault != Some(Fault::Space))
            && status.troubles.iter().all(|finding| finding.issue != HealthIssue::NoRoom)
    };
    until(world, HEALING, "to recover", || {
        world.clear_faults();
        is_healthy(world) && (0..world.size).filter_map(|index| world.replica(index)).all(has_room)
    })
    .await;
    let mut client = Client::new(world.clone(), history.clone(), CLIENTS + 1);
    let timeout = Duration::from_secs(10);
    for index in 0..world.size {
        if world.has_violations() {
            break;
        }
        if !client.push_new_group(index, timeout).await {
            world.add_violation(format!("a push to replica {index} fails after all faults"));
        }
        // The retry of increment 0 follows all restarts and snapshots.
        let new = history.increments().len() as u64;
        if !client.add(index, new, timeout).await || !client.add(index, 0, timeout).await {
            world.add_violation(format!("an addition at replica {index} fails after all faults"));
        }
        if !client.read(index, timeout).await {
            world.add_violation(format!("a read at replica {index} fails after all faults"));
        }
    }
    let healed_after = start.elapsed();
    let mut clocks: Vec<_> =
        world.nodes().iter().map(|it| it.clock.load(Ordering::Relaxed)).collect();
    clocks.sort_unstable();
    let has_swept = |(replica, _): (Replica, _)| {
        replica.running().is_ok_and(|it| {
            it.raft.machine.next_deadline().is_none_or(|at| at.0 > clocks[world.size / 2])
        })
    };
    let all_have = || (0..world.size).filter_map(|index| world.replica(index)).all(has_swept);
    until(world, HEALING, "to act on the deadlines that most clocks have passed", all_have).await;
    healed_after
}

/// Whether all replicas run, are ready, and know each other as the voters.
fn is_healthy(world: &World) -> bool {
    let replicas: Vec<_> = (0..world.size).filter_map(|index| world.replica(index)).collect();
    let nodes: BTreeSet<u64> = replicas.iter().map(|(r, _)| r.state().identity.node).collect();
    nodes.len() == world.size
        && replicas.iter().all(|(replica, _)| {
            let members = replica.status().members;
            let voters = members.iter().filter(|member| member.voter).map(|member| member.id);
            clients::is_ready(replica) && voters.collect::<BTreeSet<_>>() == nodes
        })
}

/// Waits for `condition`, and records a violation if `timeout` passes first.
async fn until(world: &World, timeout: Duration, what: &str, condition: impl Fn() -> bool) {
    let start = tokio::time::Instant::now();
    while !condition() && !world.has_violations() {
        if start.elapsed() > timeout {
            let state = (0..world.count()).map(|index| state(world, index)).collect::<Vec<_>>();
            world.add_violation(format!("it took too long {what}:\n{}", state.join("\n")));
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

fn state(world: &World, index: usize) -> String {
    let Some((replica, _)) = world.replica(index) else { return format!("{index}: down") };
    let metrics = replica.running().map(|running| format!("{:?}", running.raft.status()));
    format!("{index}: {:?}; {metrics:?}", replica.health())
}

/// Runs seeds on one thread per CPU, until one fails.
fn run_all(
    run: fn(u64) -> Result<RunStats, Failure>,
    seeds: impl Iterator<Item = u64> + Send,
) -> (RunStats, Option<Failure>) {
    let seeds = parking_lot::Mutex::new(seeds);
    let threads = std::thread::available_parallelism().map_or(1, usize::from);
    let (total, failure) =
        (parking_lot::Mutex::new(RunStats::default()), parking_lot::Mutex::new(None));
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

fn add(total: &mut RunStats, one: RunStats) {
    total.schedules += 1;
    total.responses += one.responses;
    total.entries += one.entries;
    total.leaders += one.leaders;
    total.starts += one.starts;
    total.calls += one.calls;
    total.healed_after = total.healed_after.max(one.healed_after);
    total.simulated += one.simulated;
}

fn env_number(variable: &str) -> Option<u64> {
    std::env::var(variable).ok().map(|value| value.parse().unwrap())
}

#[test]
#[ignore = "slow"]
fn invariants_hold_under_random_faults() {
    try_seeds(run, SEEDS);
}

#[test]
fn a_few_more_seeds_keep_the_invariants() {
    assert_seeds(run, SEEDS..SEEDS + 4);
}

/// Runs the seeds from `SIM_SEED` or `SIM_SEEDS`, or else `default_count` seeds, until one fails.
fn try_seeds(run: fn(u64) -> Result<RunStats, Failure>, default_count: u64) {
    let seeds = match (env_number("SIM_SEED"), env_number("SIM_SEEDS")) {
        (Some(seed), _) => seed..seed + 1,
        (None, Some(count)) => {
            let first: u64 = rand::random_range(0..1 << 40);
            first..first + count
        }
        (None, None) => 0..default_count,
    };
    assert_seeds(run, seeds);
}

#[expect(clippy::print_stderr, reason = "the statistics are part of the result")]
fn assert_seeds(run: fn(u64) -> Result<RunStats, Failure>, seeds: std::ops::Range<u64>) {
    let start = Instant::now();
    let (figures, failure) = run_all(run, seeds);
    let took = start.elapsed();
    let count = figures.schedules;
    let rate = f64::from(u32::try_from(count).unwrap()) * 60.0 / took.as_secs_f64();
    eprintln!("{count} schedules in {took:?}, {rate:.0} per minute: {figures:?}");
    if let Some(failure) = failure {
        panic!("{}\nafter {count} schedules in {} ms", failure.report(), took.as_millis());
    }
    assert!(figures.responses > 0 && figures.entries > 0, "no request completed");
}

#[test]
#[ignore = "slow"]
fn a_seed_repeats() {
    for seed in 0..REPEATED_SEEDS {
        assert_repeats(seed, random_faults);
    }
}

fn assert_repeats<F>(seed: u64, scenario: impl Fn(World) -> F + Sync)
where
    F: Future<Output = Result<RunStats, Vec<String>>>,
{
    let (first, second) = std::thread::scope(|scope| {
        let other = scope.spawn(|| with_log(seed, &scenario));
        (with_log(seed, &scenario), other.join().unwrap())
    });
    let ((figures, story), (other_figures, other_story)) = (&first, &second);
    let first_difference = std::iter::zip(story.lines(), other_story.lines()).find(|(a, b)| a != b);
    assert!(
        first == second,
        "seed {seed} does not repeat: {first_difference:?}\n{story}{figures:?}\n---\n{other_story}{other_figures:?}"
    );
}

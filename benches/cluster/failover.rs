//! Measures how long writes are unavailable when the leader fails.
//!
//! The load is open-loop: a push starts every few milliseconds at each survivor, and less often at the
//! leader. The gap is the longest interval without a successful push at a survivor.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::task::JoinSet;

use crate::client::{Client, Failure, channel};
use crate::common::figure::Figure;
use crate::common::payload::Body;
use crate::common::table::{Cell, Table};
use crate::common::{Effort, MIB, is_row_selected, values};
use crate::load::{Store, clients};
use crate::progress;
use crate::servers::load::{Pushes, Until};
use crate::servers::usage::{resident, settle};
use crate::support::process::signal;
use crate::trio::{MEMBERS, Program, Trio};

/// Interval between pushes at one survivor.
const PERIOD: Duration = Duration::from_millis(5);
/// The interval between pushes at the leader, as a multiple of `PERIOD`.
const LEADER_PERIOD_FACTOR: u32 = 2;
/// Timeout of a push at the leader, after which it is retried at a survivor.
const LEADER_TIMEOUT: Duration = Duration::from_secs(1);
/// Timeout of a push at a survivor.
const SURVIVOR_TIMEOUT: Duration = Duration::from_secs(15);
/// How long the load runs before the fault.
const WARM_UP: Duration = Duration::from_millis(500);
/// How long pushes must succeed for a round to end. It exceeds quorumgate's longest election timer
/// (500 ms), so that the round includes a second election that this timer starts.
const STABLE: Duration = Duration::from_millis(600);
/// A gap of this length restarts the wait for `STABLE`.
const INTERRUPTION: Duration = Duration::from_millis(100);
/// How long the load continues after the fault at most.
const ROUND_TIMEOUT: Duration = Duration::from_secs(30);
/// How long a round waits for responses after its load. etcd holds some pushes for 7 s.
const DRAIN_TIMEOUT: Duration = Duration::from_millis(500);

/// The name, the fault and the number of stored series of each row.
const ROWS: [(&str, Fault, usize); 4] = [
    ("kill -9", Fault::Kill, 0),
    ("kill -9, 1M series", Fault::Kill, 1_000_000),
    ("SIGTERM", Fault::Stop, 0),
    ("SIGSTOP", Fault::Freeze, 0),
];
const COLUMNS: [&str; 15] = [
    "gain",
    "median",
    "max",
    "fsync",
    "failed",
    "pending",
    "lost",
    "total",
    "etcd",
    "max (etcd)",
    "fsync (etcd)",
    "failed (etcd)",
    "pending (etcd)",
    "lost (etcd)",
    "total (etcd)",
];

/// The fault injected into the leader.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Fault {
    Kill,
    Freeze,
    Stop,
}

impl Fault {
    fn signal(self) -> &'static str {
        match self {
            Fault::Kill => "KILL",
            Fault::Freeze => "STOP",
            Fault::Stop => "TERM",
        }
    }
}

/// The outcomes of the pushes in one round.
#[derive(Debug, Default, Clone)]
struct Tally {
    /// The times of successful pushes at a survivor.
    successes: Vec<Instant>,
    pushes: usize,
    /// Attempts that were rejected, or that got no response from a survivor.
    failed: usize,
    /// Attempts that still wait for a survivor's response.
    pending: usize,
    /// Attempts that got no response from the failed leader.
    lost: usize,
    /// The first error.
    detail: Option<String>,
}

pub(crate) async fn measure(programs: &[Program; 2], effort: Effort) -> Table {
    let mut table = Table::new(
        "Failover: longest gap without a successful push at the survivors (ms), and failed pushes",
        &COLUMNS,
    );
    let requested = values("rounds").pop().map(|rounds| rounds.parse().unwrap());
    let rounds: usize = requested.unwrap_or_else(|| effort.pick(3, 30));
    for (name, fault, series) in ROWS.into_iter().filter(|row| is_row_selected(row.0)) {
        progress(&format!("  {name}"));
        // The load replaces one additional group.
        let stored = Body::named("10x10");
        let groups = series / effort.pick(100, 1) / stored.series + 1;
        let mut pair = Store::pair(programs, stored, groups).await;
        let mut gaps = [Figure::default(), Figure::default()];
        let mut worst = [0.0_f64; 2];
        let mut counts = [[0; 4]; 2];
        for round in 0..rounds {
            for (at, Store { trio, .. }) in pair.iter_mut().enumerate() {
                let (gap, tally, mib) = run(trio, fault).await;
                gaps[at].add(gap);
                worst[at] = worst[at].max(gap);
                let counted = [tally.failed, tally.pending, tally.lost, tally.pushes];
                std::iter::zip(&mut counts[at], counted).for_each(|(sum, more)| *sum += more);
                let detail = tally.detail.unwrap_or_default();
                progress(&format!("    {round}: {gap:.0} ms, {mib:.0} MiB, {counted:?} {detail}"));
            }
        }
        let one = |value: f64| Cell::Measured(Figure::from_iter([value]));
        let mut cells = vec![Cell::Ratio(gaps[1].median() / gaps[0].median())];
        for (at, store) in pair.iter().enumerate() {
            let fsync = fsync_ms(&store.trio).await;
            cells.extend([Cell::Measured(gaps[at].clone()), one(worst[at]), one(fsync)]);
            cells.extend(counts[at].map(|count| one(count as f64)));
        }
        table.row(name, cells);
    }
    table
}

/// The mean fsync latency of the log in milliseconds, from the metrics of the members that are running.
async fn fsync_ms(trio: &Trio) -> f64 {
    let (path, histogram) = if trio.is_quorumgate() {
        ("/-/metrics", "quorumgate_log_fsync_duration_seconds")
    } else {
        ("/metrics", "etcd_disk_wal_fsync_duration_seconds")
    };
    let mut text = String::new();
    for member in 0..MEMBERS {
        // With HTTP/1.0, etcd does not split the body into chunks.
        let mut stream = TcpStream::connect(trio.addr(member)).await.unwrap();
        stream.write_all(format!("GET {path} HTTP/1.0\r\n\r\n").as_bytes()).await.unwrap();
        stream.read_to_string(&mut text).await.unwrap();
    }
    let total = |suffix: &str| -> f64 {
        let name = format!("{histogram}_{suffix} ");
        text.lines().filter_map(|line| line.strip_prefix(&name)?.parse::<f64>().ok()).sum()
    };
    1e3 * total("sum") / total("count")
}

/// Runs one round. Returns the gap in milliseconds, the outcomes of the pushes, and the leader's
/// resident MiB before the fault.
async fn run(trio: &mut Trio, fault: Fault) -> (f64, Tally, f64) {
    let leadership = trio.wait_for_leader().await;
    let (leader, survivors) = (leadership.leader, leadership.followers());
    let pid = trio.pids()[leader];
    let mib = resident(pid) / MIB;
    let pushes = Pushes::new(Body::named("1 KiB"), 1);
    let (tally, is_over) = (Arc::<Mutex<Tally>>::default(), Arc::<AtomicBool>::default());
    let mut streams = JoinSet::new();
    let mut start = |leader, order: [usize; 2], period| {
        let fallbacks = order.map(|at| Pool::new(trio, &pushes, survivors[at]));
        let targets = Targets { leader, fallbacks };
        streams.spawn(generate_load(targets, period, Arc::clone(&is_over), Arc::clone(&tally)));
    };
    start(None, [0, 1], PERIOD);
    start(None, [1, 0], PERIOD);
    let at_leader = (Pool::new(trio, &pushes, leader), Arc::default());
    start(Some(at_leader), [0, 1], PERIOD * LEADER_PERIOD_FACTOR);

    tokio::time::sleep(WARM_UP).await;
    let at = Instant::now();
    // This starts a shell, which would pause the load on this thread and lengthen the gap.
    assert!(tokio::task::spawn_blocking(move || signal(fault.signal(), &[pid])).await.unwrap());
    if fault != Fault::Freeze {
        trio.wait_for_exit(leader).await;
    }
    let down = Instant::now();
    while !is_stable(&tally.lock().unwrap().successes, down) && at.elapsed() < ROUND_TIMEOUT {
        tokio::time::sleep(PERIOD).await;
    }
    let end = Instant::now();
    is_over.store(true, Ordering::Relaxed);
    while tally.lock().unwrap().pending > 0 && end.elapsed() < DRAIN_TIMEOUT {
        tokio::time::sleep(PERIOD).await;
    }
    let outcomes = tally.lock().unwrap().clone();
    streams.shutdown().await;

    match fault {
        Fault::Freeze => trio.signal(leader, "CONT"),
        Fault::Kill | Fault::Stop => trio.start_member(leader),
    }
    // A replica is ready once it has caught up. etcd responds to a put once it has applied it.
    trio.wait_for_leader().await;
    pushes.run(clients(trio, &[leader], 1), Until::Pushes(1)).await;
    settle(&trio.pids(), Duration::ZERO).await;
    (gap(outcomes.successes.clone(), at, end).as_secs_f64() * 1e3, outcomes, mib)
}

/// Whether the latest successes after `down` span `STABLE` without an interruption.
fn is_stable(successes: &[Instant], down: Instant) -> bool {
    let after = &successes[successes.partition_point(|at| *at < down)..];
    let latest = after.chunk_by(|earlier, later| *later - *earlier < INTERRUPTION).next_back();
    latest.is_some_and(|run| run[run.len() - 1] - run[0] >= STABLE)
}

/// The longest interval without a success that ends after `fault`, or is still open at `end`.
fn gap(mut successes: Vec<Instant>, fault: Instant, end: Instant) -> Duration {
    successes.retain(|at| *at < end);
    successes.push(end);
    successes.sort();
    let pairs = successes.windows(2).filter(|pair| pair[1] > fault);
    pairs.map(|pair| pair[1] - pair[0]).max().unwrap()
}

/// A pool of idle clients of one member.
#[derive(Clone)]
struct Pool {
    idle: Arc<Mutex<Vec<Client>>>,
    pushes: Pushes,
    make: Arc<dyn Fn() -> Client + Send + Sync>,
}

impl Pool {
    fn new(trio: &Trio, pushes: &Pushes, at: usize) -> Pool {
        let addr = trio.addr(at);
        let make: Arc<dyn Fn() -> Client + Send + Sync> = if trio.is_quorumgate() {
            Arc::new(move || Client::open(true, addr))
        } else {
            let channel = channel(addr);
            Arc::new(move || Client::from_channel(&channel))
        };
        Pool { idle: Arc::default(), pushes: pushes.clone(), make }
    }

    async fn push(&self, limit: Duration) -> Result<(), Failure> {
        let idle = self.idle.lock().unwrap().pop();
        let mut client = idle.unwrap_or_else(|| (self.make)());
        let (group, text) = self.pushes.take();
        let pushed = tokio::time::timeout(limit, client.push(group, text)).await;
        let pushed = pushed.unwrap_or(Err(Failure::NoResponse));
        if pushed.is_ok() {
            self.idle.lock().unwrap().push(client);
        }
        pushed
    }
}

/// The members at which a push is tried, in order.
#[derive(Clone)]
struct Targets {
    /// The leader, and whether it is known to be down.
    leader: Option<(Pool, Arc<AtomicBool>)>,
    fallbacks: [Pool; 2],
}

/// Starts a push every `period` until `is_over`, without waiting for earlier ones.
async fn generate_load(
    targets: Targets,
    period: Duration,
    is_over: Arc<AtomicBool>,
    tally: Arc<Mutex<Tally>>,
) {
    let mut ticks = tokio::time::interval(period);
    let mut in_flight = JoinSet::new();
    loop {
        ticks.tick().await;
        if is_over.load(Ordering::Relaxed) {
            break;
        }
        let (targets, tally) = (targets.clone(), Arc::clone(&tally));
        in_flight.spawn(async move { push_with_retries(targets, &tally).await });
        while in_flight.try_join_next().is_some() {}
    }
    in_flight.join_all().await;
}

/// Tries one push at each target until it succeeds.
async fn push_with_retries(targets: Targets, tally: &Mutex<Tally>) {
    tally.lock().unwrap().pushes += 1;
    if let Some((leader, is_down)) =
        targets.leader.as_ref().filter(|it| !it.1.load(Ordering::Relaxed))
    {
        // Counted in advance, since the round may end during the attempt.
        tally.lock().unwrap().lost += 1;
        let pushed = leader.push(LEADER_TIMEOUT).await;
        tally.lock().unwrap().lost -= usize::from(pushed != Err(Failure::NoResponse));
        match pushed {
            Ok(()) => return,
            Err(Failure::NoResponse) => is_down.store(true, Ordering::Relaxed),
            Err(Failure::Rejected(why)) => record_failure(tally, why),
        }
    }
    for survivor in &targets.fallbacks {
        tally.lock().unwrap().pending += 1;
        let pushed = survivor.push(SURVIVOR_TIMEOUT).await;
        tally.lock().unwrap().pending -= 1;
        match pushed {
            Ok(()) => {
                tally.lock().unwrap().successes.push(Instant::now());
                return;
            }
            Err(Failure::NoResponse) => record_failure(tally, "no response".to_owned()),
            Err(Failure::Rejected(why)) => record_failure(tally, why),
        }
    }
}

/// Counts a failed attempt: a client without retries would have lost this push.
fn record_failure(tally: &Mutex<Tally>, why: String) {
    let mut tally = tally.lock().unwrap();
    tally.failed += 1;
    tally.detail.get_or_insert(why);
}

//! The clients that add distinct increments to counters, beside every workload. Half of them act as
//! cumulative writers, which push their own totals.
//!
//! They do not scrape: the workload's own scrapes read the totals.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::thread::JoinHandle;
use std::time::Duration;

use super::Load;
use super::client::Shared;
use super::kind::SECOND;
use super::source::retry_delay;
use crate::client::perform;
use crate::history::writers::{STEPS, WriterTotal};
use crate::history::{Action, Op, Outcome};
use crate::random::Random;

const CLIENTS: u32 = 6;
/// The workload's rate divided by that of the additions.
const RATE_DIVISOR: u32 = 3;
/// The first client and operation id of the additions.
const FIRST_ID: u64 = 1 << 50;
/// The share of increments with an `Idempotency-Key`. The others are sent once.
const KEYED_PERCENT: u64 = 80;
/// The share of retries after a success, as if the response had been lost, and after a failure.
const RETRIED_PERCENT: [u64; 2] = [30, 70];
/// `--add.writer-retention`, in nanoseconds.
pub(crate) const WRITER_RETENTION: u64 = 2 * SECOND;
/// The share of steps before which a writer is idle for long enough to be forgotten.
const IDLE_PERCENT: u64 = 10;
/// The share of a writer's pushes that are delayed, so that later ones may overtake them.
const DELAYED_PERCENT: u64 = 20;

/// One attempt at an increment or a writer's total.
struct Attempt {
    due: u64,
    action: Action,
    key: Option<String>,
    /// The replica, modulo the number of targets.
    replica: usize,
}

impl Attempt {
    fn new(due: u64, action: Action, random: &mut Random) -> Attempt {
        Attempt { due, action, key: None, replica: usize::try_from(random.next() >> 32).unwrap() }
    }
}

/// Starts the clients, which run until the workload stops.
pub(super) fn start(load: &Load, shared: &Arc<Shared>) -> Vec<JoinHandle<Vec<Op>>> {
    let start = |number| {
        let (load, shared) = (load.clone(), Arc::clone(shared));
        std::thread::spawn(move || run(&load, &shared, u64::from(number)))
    };
    (0..CLIENTS).map(start).collect()
}

fn run(load: &Load, shared: &Shared, number: u64) -> Vec<Op> {
    let mut random = Random::stream(load.seed, FIRST_ID + number);
    let per_second = (load.ops_per_second / RATE_DIVISOR).max(CLIENTS);
    let pause = Duration::from_secs(CLIENTS.into()) / per_second;
    let (mut ops, mut pending) = (Vec::new(), Vec::<Attempt>::new());
    let is_cumulative = number % 2 == 1;
    loop {
        std::thread::sleep(pause.mul_f64(2.0 * random.fraction()));
        if shared.stop.load(Ordering::Relaxed) {
            return ops;
        }
        let now = shared.now();
        if !load.kind.writes_at(now) {
            continue;
        }
        let attempt = match pending.iter().position(|it| it.due <= now) {
            Some(at) => pending.remove(at),
            None if is_cumulative => start_writer(shared, &mut random, &mut pending),
            None => {
                let increment = shared.increments.fetch_add(1, Ordering::Relaxed);
                let key = random.percent(KEYED_PERCENT).then(|| format!("increment-{increment}"));
                Attempt { key, ..Attempt::new(now, Action::Add { increment }, &mut random) }
            }
        };
        let op = send(shared, &attempt, FIRST_ID + ops.len() as u64 * u64::from(CLIENTS) + number);
        let has_failed = !matches!(op.outcome, Outcome::Ok(_));
        let may_retry = is_cumulative || attempt.key.is_some();
        if may_retry && random.percent(RETRIED_PERCENT[usize::from(has_failed)]) {
            let due = op.returned + retry_delay(&mut random);
            pending.push(Attempt { due, replica: attempt.replica + 1, ..attempt });
        }
        ops.push(op);
    }
}

/// Returns the first push of a new writer, and schedules the others until it dies.
fn start_writer(shared: &Shared, random: &mut Random, pending: &mut Vec<Attempt>) -> Attempt {
    let writer = shared.writers.fetch_add(1, Ordering::Relaxed);
    let push = |step| Action::Sum(WriterTotal { writer, step });
    let mut at = shared.now();
    for step in 1..=random.below(STEPS) {
        let is_idle = random.percent(IDLE_PERCENT);
        at += if is_idle { WRITER_RETENTION + SECOND } else { random.below(SECOND / 4) };
        let delay = if random.percent(DELAYED_PERCENT) { random.below(SECOND) } else { 0 };
        pending.push(Attempt::new(at + delay, push(step), random));
    }
    Attempt::new(0, push(0), random)
}

fn send(shared: &Shared, attempt: &Attempt, id: u64) -> Op {
    let target = &shared.targets[attempt.replica % shared.targets.len()];
    let (action, key) = (attempt.action.clone(), attempt.key.clone());
    let called = shared.now();
    let (outcome, scraped) =
        perform(target.web, &action, key.as_deref(), &shared.job, shared.timeout);
    let (replica, returned) = (target.name.clone(), shared.now());
    Op { id, client: id, replica, called, returned, action, key, outcome, scraped, last: false }
}

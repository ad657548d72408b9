//! An open-loop source: starts each operation when it is due, even if earlier ones are pending.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::thread::JoinHandle;
use std::time::Duration;

use super::client::{Client, Retry, Shared};
use super::plan::Generator;
use super::{Load, nanos};
use crate::history::Op;
use crate::random::Random;

/// One in this many sources switches replicas with every operation.
const HOPPING: u64 = 4;
/// The most clients per source; more operations than this never fall due within one timeout.
const CLIENTS_MAX: usize = 64;
/// The longest normal delay of a retry, in nanoseconds.
const REPEAT_WITHIN: u64 = 400_000_000;
/// One in this many retries is late, so that elections, restarts and snapshots can intervene.
const LATE: u64 = 6;
const REPEAT_LATE_WITHIN: u64 = 8_000_000_000;
/// How often a source checks for the stop flag.
const STOP_POLL: Duration = Duration::from_millis(50);

/// A client on its own thread.
struct Worker {
    busy: Arc<AtomicBool>,
    tasks: SyncSender<Option<Retry>>,
    thread: JoinHandle<Vec<Op>>,
}

pub(super) struct Source {
    shared: Arc<Shared>,
    load: Load,
    number: u64,
    /// Send times and retry delays use separate random streams from the operations.
    timing: Random,
    retry_timing: Random,
    /// Mean nanoseconds between two operations.
    pause: f64,
    /// When the next operation is due.
    due: u64,
    workers: Vec<Worker>,
    /// Pending retries and their due times.
    retries: Vec<(u64, Retry)>,
    /// Retries requested by clients and not yet scheduled; at most one per client.
    retry_requests: (SyncSender<Retry>, Receiver<Retry>),
}

impl Source {
    pub(super) fn new(load: &Load, number: u64, shared: Arc<Shared>) -> Source {
        let sources = f64::from(load.clients);
        Source {
            due: shared.now(),
            shared,
            load: load.clone(),
            number,
            timing: Random::stream(load.seed, 3 * load.stream(number) + 1),
            retry_timing: Random::stream(load.seed, 3 * load.stream(number) + 2),
            pause: 1e9 * sources / f64::from(load.ops_per_second),
            workers: Vec::new(),
            retries: Vec::new(),
            retry_requests: sync_channel(CLIENTS_MAX),
        }
    }

    /// Runs until the workload is stopped, and returns the operations of all its clients.
    pub(super) fn run(mut self) -> Vec<Op> {
        while self.wait() {
            let retry = self.repeat_due();
            let free = self.workers.iter().position(|worker| !worker.busy.load(Ordering::Acquire));
            let free = free.unwrap_or_else(|| self.add_worker());
            if let Some(worker) = self.workers.get(free) {
                worker.busy.store(true, Ordering::Release);
                // A client that panicked has already printed its message.
                let _gone = worker.tasks.send(retry);
            }
        }
        let mut ops = Vec::new();
        for Worker { tasks, thread, .. } in self.workers {
            drop(tasks);
            ops.extend(thread.join().unwrap_or_default());
        }
        ops
    }

    /// Waits until the next operation is due. Returns false if the workload is stopped.
    fn wait(&mut self) -> bool {
        // Poisson arrivals, as from many independent jobs.
        let draw = -(1.0 - self.timing.fraction()).ln() * self.pause;
        self.due += nanos(Duration::from_secs_f64(draw / 1e9));
        loop {
            if self.shared.stop.load(Ordering::Relaxed) {
                return false;
            }
            let left = Duration::from_nanos(self.due.saturating_sub(self.shared.now()));
            if left.is_zero() {
                return true;
            }
            std::thread::sleep(left.min(STOP_POLL));
        }
    }

    fn repeat_due(&mut self) -> Option<Retry> {
        let now = self.shared.now();
        for retry in self.retry_requests.1.try_iter() {
            self.retries.push((now + retry_delay(&mut self.retry_timing), retry));
        }
        let at = self.retries.iter().position(|(at, _)| *at <= now)?;
        Some(self.retries.swap_remove(at).1)
    }

    /// Adds a client unless the limit is reached, and returns its index.
    fn add_worker(&mut self) -> usize {
        let index = self.workers.len();
        if index == CLIENTS_MAX {
            return index;
        }
        let (cohort, sources) = (index as u64, u64::from(self.load.clients));
        let number = cohort * sources + self.number;
        let client = Client {
            shared: Arc::clone(&self.shared),
            plan: Generator {
                kind: self.load.kind,
                random: Random::stream(self.load.seed, 3 * self.load.stream(number)),
                number,
                clients: sources * CLIENTS_MAX as u64,
                cohort,
                ops_per_second: u64::from(self.load.ops_per_second),
                pushed: 0,
            },
            hops: self.number % HOPPING == HOPPING - 1,
            turn: usize::try_from(self.number).unwrap_or_default(),
            generation: 0,
            ops: Vec::new(),
        };
        let (tasks, inbox) = sync_channel(1);
        let busy = Arc::new(AtomicBool::new(false));
        let (is_busy, retry_requests) = (Arc::clone(&busy), self.retry_requests.0.clone());
        let thread = std::thread::spawn(move || serve(client, &inbox, &is_busy, &retry_requests));
        self.workers.push(Worker { busy, tasks, thread });
        index
    }
}

/// The nanoseconds until a retry.
pub(super) fn retry_delay(random: &mut Random) -> u64 {
    let within = if random.below(LATE) == 0 { REPEAT_LATE_WITHIN } else { REPEAT_WITHIN };
    random.below(within)
}

/// A worker thread's main loop: performs one operation per task.
fn serve(
    mut client: Client,
    inbox: &Receiver<Option<Retry>>,
    busy: &AtomicBool,
    retry_requests: &SyncSender<Retry>,
) -> Vec<Op> {
    for retry in inbox {
        if let Some(retry) = client.step(retry) {
            // The source outlives its clients.
            let _sent = retry_requests.send(retry);
        }
        busy.store(false, Ordering::Release);
    }
    client.ops
}

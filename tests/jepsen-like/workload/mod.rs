//! Open-loop clients that push, delete and scrape at a steady rate, whatever the responses.
//!
//! The seed determines the send times, so slow responses increase the number of active clients. Most
//! sources stick to one replica; the others switch with every operation.

mod adders;
mod client;
mod kind;
mod plan;
mod source;
mod sweepers;

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread::JoinHandle;
use std::time::{Duration, Instant, SystemTime};

use crate::history::{Action, History, Op, Outcome};
pub(crate) use adders::WRITER_RETENTION;
use client::Shared;
pub(crate) use kind::Kind;
use source::Source;
pub(crate) use sweepers::ExpiryClients;

/// How long a final read is retried.
const LAST_READ_MAX: Duration = Duration::from_secs(10);
const LAST_READ_TIMEOUT: Duration = Duration::from_secs(5);
const LAST_READ_PAUSE: Duration = Duration::from_millis(100);
/// The first client and operation id of the final reads.
const LAST_IDS: u64 = 1 << 60;

/// A replica as clients see it.
#[derive(Debug, Clone)]
pub(crate) struct Target {
    pub(crate) name: String,
    pub(crate) web: SocketAddr,
}

/// A workload's parameters.
#[derive(Debug, Clone)]
pub(crate) struct Load {
    pub(crate) kind: Kind,
    pub(crate) seed: u64,
    pub(crate) ops_per_second: u32,
    /// The number of independent sources.
    pub(crate) clients: u32,
    /// How long a client waits for a response.
    pub(crate) timeout: Duration,
}

impl Load {
    /// A copy with at least one client and one operation a second.
    fn bounded(&self) -> Load {
        let ops_per_second = self.ops_per_second.max(1);
        Load { ops_per_second, clients: self.clients.max(1), ..self.clone() }
    }

    /// The number of this client's random stream.
    fn stream(&self, client: u64) -> u64 {
        self.kind as u64 * 1_000_000 + client
    }
}

/// A running workload.
pub(crate) struct Running {
    history: History,
    shared: Arc<Shared>,
    sources: Vec<JoinHandle<Vec<Op>>>,
    adders: Vec<JoinHandle<Vec<Op>>>,
}

/// Starts the workload. Times count from `epoch`, which must be in the past.
pub(crate) fn start(load: &Load, targets: &[Target], epoch: Instant) -> Running {
    let load = load.bounded();
    let job = format!("{}-{:x}", load.kind.name(), load.seed);
    let shared = Arc::new(Shared {
        targets: targets.to_vec(),
        epoch,
        job: job.clone(),
        timeout: load.timeout,
        stop: AtomicBool::new(false),
        acknowledged: AtomicU64::new(0),
        increments: AtomicU64::new(0),
        writers: AtomicU64::new(0),
    });
    let sources = (0..u64::from(load.clients))
        .map(|number| {
            let source = Source::new(&load, number, Arc::clone(&shared));
            std::thread::spawn(move || source.run())
        })
        .collect();
    let timeout = nanos(load.timeout);
    let history = History { started: wall_at(epoch), timeout, job, ..History::default() };
    let adders = adders::start(&load, &shared);
    Running { history, shared, sources, adders }
}

impl Running {
    /// The number of writes acknowledged so far.
    pub(crate) fn acknowledged(&self) -> u64 {
        self.shared.acknowledged.load(Ordering::Relaxed)
    }

    /// Stops all clients and returns their history. Blocks for up to one client timeout.
    pub(crate) fn stop(mut self) -> History {
        self.shared.stop.store(true, Ordering::Relaxed);
        let mut history = std::mem::take(&mut self.history);
        for source in std::mem::take(&mut self.sources) {
            // A thread that panicked has already printed its message.
            history.ops.extend(source.join().unwrap_or_default());
        }
        for adder in std::mem::take(&mut self.adders) {
            history.additions.extend(adder.join().unwrap());
        }
        history.additions.sort_by_key(|op| (op.called, op.id));
        history.ops.sort_by_key(|op| (op.called, op.id));
        history
    }
}

impl Drop for Running {
    /// Stops the clients if the run panics.
    fn drop(&mut self) {
        self.shared.stop.store(true, Ordering::Relaxed);
    }
}

/// Appends a final read of every replica, each retried for up to 10 s.
pub(crate) fn final_reads(history: &mut History, targets: &[Target], epoch: Instant) {
    let (job, base) = (history.job.clone(), LAST_IDS + history.ops.len() as u64);
    let reads: Vec<Op> = std::thread::scope(|scope| {
        let job = &job;
        let threads: Vec<_> = targets
            .iter()
            .zip(base..)
            .map(|(target, id)| scope.spawn(move || last_read(target, id, job, epoch)))
            .collect();
        threads.into_iter().filter_map(|read| read.join().ok()).collect()
    });
    history.ops.extend(reads);
}

fn last_read(target: &Target, id: u64, job: &str, epoch: Instant) -> Op {
    let start = Instant::now();
    loop {
        let called = nanos(epoch.elapsed());
        let result =
            crate::client::perform(target.web, &Action::Scrape, None, job, LAST_READ_TIMEOUT);
        let (outcome, scraped) = result;
        if matches!(outcome, Outcome::Ok(_)) || start.elapsed() > LAST_READ_MAX {
            return Op {
                id,
                client: id,
                replica: target.name.clone(),
                called,
                returned: nanos(epoch.elapsed()),
                action: Action::Scrape,
                key: None,
                outcome,
                scraped,
                last: true,
            };
        }
        std::thread::sleep(LAST_READ_PAUSE);
    }
}

fn nanos(time: Duration) -> u64 {
    u64::try_from(time.as_nanos()).unwrap_or(u64::MAX)
}

/// The Unix time of `epoch`, in nanoseconds.
#[expect(
    clippy::disallowed_methods,
    reason = "push times are compared with the clients' own clock"
)]
fn wall_at(epoch: Instant) -> u64 {
    let now = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
    nanos(now.saturating_sub(epoch.elapsed()))
}

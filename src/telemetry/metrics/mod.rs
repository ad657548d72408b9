//! The process's own metrics: what is recorded, and how it becomes metric families.
//!
//! Counters and histograms are atomics; the two summaries hold a short lock. Everything that can be
//! read elsewhere (the state's size, the process's memory) is read when it is asked for.

mod histogram;
mod labels;
mod process;
mod summary;
mod table;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use histogram::Histogram;
use labels::Method;
pub(crate) use labels::{Handler, Refusal, Trouble};
use parking_lot::{Mutex, RwLock};
use summary::Summary;
pub use table::own_families;

use crate::limits::{EXPIRED_JOBS_MAX, USAGE_NAME_BYTES_MAX};
use crate::pb::client::MetricFamily;

/// Figures about the replicated state and the disk, taken by the replica at one moment.
#[derive(Debug, Clone, PartialEq, Default)]
pub(crate) struct StateGauges {
    /// Index of the last log entry applied.
    pub(crate) applied_index: u64,
    /// The current Raft term.
    pub(crate) term: u64,
    /// Times that another leader was seen since the start.
    pub(crate) leader_changes: u64,
    /// Whether this replica leads.
    pub(crate) is_leader: bool,
    /// Whether a leader is known that a quorum follows and that this replica reaches.
    pub(crate) has_leader: bool,
    /// What is wrong.
    pub(crate) troubles: Vec<Trouble>,
    /// For how long the leader has committed nothing although something waits.
    pub(crate) uncommitted: Duration,
    /// Members of the cluster.
    pub(crate) members: u64,
    /// Those of them that vote.
    pub(crate) voters: u64,
    /// Voters that follow as far as this replica knows, itself included.
    pub(crate) voters_reachable: u64,
    /// How many voters the cluster wants; 0: any number.
    pub(crate) voters_wanted: u64,
    /// How old the applied state can be at most; none when that cannot be told.
    pub(crate) staleness: Option<Duration>,
    /// The format of log entries in use; none without a cluster.
    pub(crate) log_format: Option<u32>,
    /// What is left of the downgrade window; none before it has begun.
    pub(crate) downgrade_window_left: Option<Duration>,
    /// Groups stored.
    pub(crate) groups: u64,
    /// Series stored, those of the push times included.
    pub(crate) series: u64,
    /// The largest jobs, by name.
    pub(crate) jobs: BTreeMap<String, JobFigures>,
    /// Distinct metric family names stored.
    pub(crate) families: u64,
    /// Bytes that the groups take in memory.
    pub(crate) state_bytes: u64,
    /// Bytes of rendered expositions kept for the next scrape.
    pub(crate) cache_bytes: u64,
    /// Bytes of the Raft log on disk.
    pub(crate) log_bytes: u64,
    /// Entries of the Raft log that are not purged.
    pub(crate) log_entries: u64,
    /// Time since the newest snapshot was finished; none when there is none.
    pub(crate) snapshot_age: Option<Duration>,
    /// Bytes of the newest snapshot; none when there is none.
    pub(crate) snapshot_last_bytes: Option<u64>,
    /// Free bytes on the data's file system; none when that is not known.
    pub(crate) disk_free_bytes: Option<u64>,
    /// Free bytes below which no push is taken.
    pub(crate) disk_reserve_bytes: u64,
    /// Whether the state database takes writes.
    pub(crate) state_db_up: bool,
    /// The `set-aside-*` directories, and what they occupy.
    pub(crate) set_aside_directories: u64,
    pub(crate) set_aside_bytes: u64,
}

/// What one job costs.
#[derive(Debug, Clone, Copy, PartialEq, Default)]
pub(crate) struct JobFigures {
    pub(crate) series: u64,
    pub(crate) bytes: u64,
    pub(crate) pushes: u64,
}

/// The process's own metrics. Clones share them.
#[derive(Debug, Clone)]
pub(crate) struct Metrics {
    inner: Arc<Inner>,
}

#[derive(Debug)]
struct Inner {
    /// A new key takes the write lock once; from then on readers add to its counter.
    requests: RwLock<BTreeMap<RequestKey, AtomicU64>>,
    pushes: [PushSummaries; PUSH_METHODS.len()],
    in_flight: AtomicU64,
    refused: [AtomicU64; Refusal::ALL.len()],
    redirected_changes: AtomicU64,
    /// Groups by their jobs.
    expired: Mutex<BTreeMap<String, u64>>,
    failed_scrapes: AtomicU64,
    denied: Named,
    log_append_entries: Histogram,
    proposal_mutations: Histogram,
    log_fsync: Histogram,
    proposal: Histogram,
    apply: Histogram,
    read_index: Histogram,
    scrape: Histogram,
    reloaded: Named,
    certificate_ends: Named,
}

/// Figures by the value of their one label.
type Named = Mutex<BTreeMap<&'static str, u64>>;

/// Status, handler and method of an answered request, in the order of their label names.
type RequestKey = (u16, Handler, Method);

/// The methods that push, in the order of their label values.
const PUSH_METHODS: [Method; 2] = [Method::Post, Method::Put];

#[derive(Debug)]
struct PushSummaries {
    size_bytes: Mutex<Summary>,
    duration_seconds: Mutex<Summary>,
}

impl Metrics {
    /// A set of metrics in which nothing has happened yet.
    pub(crate) fn new() -> Self {
        let now = Instant::now();
        let summaries = || PushSummaries {
            size_bytes: Mutex::new(Summary::new(now)),
            duration_seconds: Mutex::new(Summary::new(now)),
        };
        Metrics {
            inner: Arc::new(Inner {
                requests: RwLock::default(),
                pushes: [summaries(), summaries()],
                in_flight: AtomicU64::new(0),
                refused: Refusal::ALL.map(|_| AtomicU64::new(0)),
                redirected_changes: AtomicU64::new(0),
                expired: Mutex::default(),
                failed_scrapes: AtomicU64::new(0),
                denied: Named::default(),
                log_append_entries: Histogram::of_counts(),
                proposal_mutations: Histogram::of_counts(),
                log_fsync: Histogram::of_durations(),
                proposal: Histogram::of_durations(),
                apply: Histogram::of_durations(),
                read_index: Histogram::of_durations(),
                scrape: Histogram::of_durations(),
                reloaded: Named::default(),
                certificate_ends: Named::default(),
            }),
        }
    }

    /// Counts an answered request. Scrapes, redirects and requests without a route do not count.
    pub(crate) fn observe_request(&self, handler: Handler, method: &str, status: u16) {
        let key = (status, handler, Method::of(method));
        let requests = &self.inner.requests;
        let known = requests.read();
        if let Some(count) = known.get(&key) {
            count.fetch_add(1, Ordering::Relaxed);
            return;
        }
        drop(known);
        let mut all = requests.write();
        all.entry(key).or_default().fetch_add(1, Ordering::Relaxed);
    }

    /// Records an answered push: its approximate size on the wire and the time it took.
    pub(crate) fn observe_push(&self, method: &str, size_bytes: u64, took: Duration) {
        let method = Method::of(method);
        let summaries = PUSH_METHODS.iter().zip(&self.inner.pushes);
        let Some((_, summaries)) = summaries.into_iter().find(|(of, _)| **of == method) else {
            return;
        };
        let now = Instant::now();
        summaries.size_bytes.lock().observe(to_f64(size_bytes), now);
        summaries.duration_seconds.lock().observe(took.as_secs_f64(), now);
    }

    /// Counts a request as being served for as long as the guard lives.
    pub(crate) fn request_in_flight(&self) -> InFlight {
        self.inner.in_flight.fetch_add(1, Ordering::Relaxed);
        InFlight(Arc::clone(&self.inner))
    }

    /// Counts a refused request or connection.
    pub(crate) fn observe_refusal(&self, reason: Refusal) {
        let counters = Refusal::ALL.iter().zip(&self.inner.refused);
        for (_, count) in counters.filter(|(of, _)| **of == reason) {
            count.fetch_add(1, Ordering::Relaxed);
        }
    }

    /// Counts requests or connections that were not let in.
    pub(crate) fn count_denials(&self, reason: &'static str, count: u64) {
        *self.inner.denied.lock().entry(reason).or_default() += count;
    }

    /// Counts a push or delete that was sent elsewhere because of its path.
    pub(crate) fn observe_redirected_change(&self) {
        self.inner.redirected_changes.fetch_add(1, Ordering::Relaxed);
    }

    /// Counts a group that went because its time was up.
    pub(crate) fn observe_expired(&self, job: &str) {
        let (name, _) = job.split_at(job.floor_char_boundary(USAGE_NAME_BYTES_MAX));
        let mut jobs = self.inner.expired.lock();
        let has_room = jobs.len() < EXPIRED_JOBS_MAX || jobs.contains_key(name);
        *jobs.entry(if has_room { name } else { "" }.to_owned()).or_default() += 1;
    }

    /// Records how many entries one append brought to the Raft log.
    pub(crate) fn observe_log_append(&self, entries: usize) {
        self.inner.log_append_entries.observe(entries as u64);
    }

    /// Records how long the Raft log's fsync took.
    pub(crate) fn observe_log_fsync(&self, took: Duration) {
        self.inner.log_fsync.observe_duration(took);
    }

    /// Records how many mutations share one log entry.
    pub(crate) fn observe_batch(&self, mutations: usize) {
        self.inner.proposal_mutations.observe(mutations as u64);
    }

    /// Records the time from handing in a mutation until its outcome is known.
    pub(crate) fn observe_proposal(&self, took: Duration) {
        self.inner.proposal.observe_duration(took);
    }

    /// Records how long one log entry took to apply.
    pub(crate) fn observe_apply(&self, took: Duration) {
        self.inner.apply.observe_duration(took);
    }

    /// Records how long a linearizable read waited until it could be served.
    pub(crate) fn observe_read_index(&self, took: Duration) {
        self.inner.read_index.observe_duration(took);
    }

    /// Counts a scrape that was answered with an error.
    pub(crate) fn observe_failed_scrape(&self) {
        self.inner.failed_scrapes.fetch_add(1, Ordering::Relaxed);
    }

    /// Records how long it took to answer a scrape.
    pub(crate) fn observe_scrape(&self, took: Duration) {
        self.inner.scrape.observe_duration(took);
    }

    /// Notes whether a configuration is in force as its files have it.
    pub(crate) fn set_reloaded(&self, config: &'static str, is_in_force: bool) {
        self.inner.reloaded.lock().insert(config, u64::from(is_in_force));
    }

    /// Notes when the certificate of a use ends, in seconds since the Unix epoch, or that there is none.
    pub(crate) fn set_certificate_end(&self, used_for: &'static str, end: Option<i64>) {
        let mut ends = self.inner.certificate_ends.lock();
        match end {
            Some(end) => ends.insert(used_for, u64::try_from(end).unwrap_or(0)),
            None => ends.remove(used_for),
        };
    }

    /// All families that have series now, sorted by name; series in the order of an exposition.
    pub(crate) fn gather(&self, state: &StateGauges) -> Vec<MetricFamily> {
        table::gather(&table::Source {
            inner: &self.inner,
            state,
            process: &process::Sample::take(),
            now: Instant::now(),
        })
    }
}

/// A request that is being served.
#[derive(Debug)]
pub(crate) struct InFlight(Arc<Inner>);

impl Drop for InFlight {
    fn drop(&mut self) {
        self.0.in_flight.fetch_sub(1, Ordering::Relaxed);
    }
}

#[expect(clippy::cast_precision_loss, reason = "Prometheus sample values are f64")]
fn to_f64(value: u64) -> f64 {
    value as f64
}

//! Self-metrics: recording them, and collecting them as metric families.
//!
//! Counters and histograms are mostly atomics; summaries take a short lock. Values that are kept
//! elsewhere (state size, process memory) are read at scrape time, which is why a table of
//! collectors (`table.rs`) is used instead of a registry.

mod histogram;
mod labels;
mod process;
mod summary;
mod table;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use histogram::Histogram;
pub(crate) use labels::{Handler, HealthIssue, Loss, RejectReason};
use labels::{Label as _, Method};
use parking_lot::{Mutex, RwLock};
use summary::Summary;
pub(crate) use table::own_families;

use crate::limits::{EXPIRED_JOBS_MAX, USAGE_NAME_BYTES_MAX};
use crate::pb::client::MetricFamily;

/// Raft, state machine and disk statistics, sampled by the replica for one scrape.
#[derive(Debug, Clone, PartialEq, Default)]
#[expect(clippy::struct_excessive_bools, reason = "independent gauges")]
pub(crate) struct StateGauges {
    /// Index of the last log entry applied.
    pub(crate) applied_index: u64,
    /// The current Raft term.
    pub(crate) term: u64,
    /// Leader changes observed since startup.
    pub(crate) leader_changes: u64,
    /// Whether this replica is the leader.
    pub(crate) is_leader: bool,
    /// Whether this replica can reach a leader that has a quorum.
    pub(crate) has_leader: bool,
    /// Active health issues.
    pub(crate) health_issues: Vec<HealthIssue>,
    /// How long the leader has had pending entries without committing any.
    pub(crate) uncommitted: Duration,
    /// Cluster members, including learners.
    pub(crate) members: u64,
    /// The cause and the name of each member that is not up.
    pub(crate) member_faults: BTreeSet<(&'static str, String)>,
    /// Voting members.
    pub(crate) voters: u64,
    /// Voters known to be reachable and able to follow a leader, including this replica.
    pub(crate) voters_reachable: u64,
    /// How many voters the cluster should have; 0 means any number.
    pub(crate) voters_wanted: u64,
    /// Whether the quorum depends on a node with several voters.
    pub(crate) has_shared_node: bool,
    /// Whether calls of the Kubernetes API keep failing.
    pub(crate) has_kubernetes_error: bool,
    /// Upper bound on the age of the applied state, if known.
    pub(crate) staleness: Option<Duration>,
    /// The log entry format in use; `None` without a cluster.
    pub(crate) log_format: Option<u32>,
    /// Time left to roll back an upgrade (`--storage.downgrade-window`); `None` before it starts.
    pub(crate) downgrade_window_left: Option<Duration>,
    /// The age of the oldest request in the deduplication window, if there is one.
    pub(crate) oldest_request_age: Option<Duration>,
    /// Groups stored.
    pub(crate) groups: u64,
    /// Series stored, including the push time series.
    pub(crate) series: u64,
    /// Cumulative writers that are remembered, and their baselines.
    pub(crate) writers: u64,
    pub(crate) baselines: u64,
    /// The largest jobs, by name.
    pub(crate) jobs: BTreeMap<String, JobStats>,
    /// The jobs that are nearest to a limit, by the limit's and the job's name.
    pub(crate) job_limits: BTreeMap<(String, String), LimitUse>,
    /// The same for the limits that all jobs share, with the job that fills each, if there is one.
    pub(crate) shared_limits: BTreeMap<(String, String), LimitUse>,
    /// Whether the log format can carry limits per job; `None` if none are configured.
    pub(crate) job_limits_enforced: Option<bool>,
    /// Distinct metric family names stored.
    pub(crate) families: u64,
    /// Memory used by the groups, in bytes.
    pub(crate) state_bytes: u64,
    /// Bytes of rendered expositions cached for the next scrape.
    pub(crate) cache_bytes: u64,
    /// Bytes of the Raft log on disk.
    pub(crate) log_bytes: u64,
    /// Raft log entries that are not compacted yet.
    pub(crate) log_entries: u64,
    /// Time since the latest snapshot was completed, if there is one.
    pub(crate) snapshot_age: Option<Duration>,
    /// Size of the latest snapshot, if there is one.
    pub(crate) snapshot_last_bytes: Option<u64>,
    /// Free bytes on the data directory's file system, if known.
    pub(crate) disk_free_bytes: Option<u64>,
    /// The free space below which pushes are rejected.
    pub(crate) disk_reserve_bytes: u64,
    /// The memory of the stored data, and the most that the smallest voter has for it.
    pub(crate) memory_used: Option<u64>,
    pub(crate) memory_capacity: Option<u64>,
    /// Whether the state database accepts writes.
    pub(crate) state_db_up: bool,
    /// The number and total size of `set-aside-*` directories.
    pub(crate) set_aside_directories: u64,
    pub(crate) set_aside_bytes: u64,
    /// How many of them may hold acknowledged pushes that the cluster lacks.
    pub(crate) set_aside_diverged: u64,
}

/// The resource usage of one job.
#[derive(Debug, Clone, Copy, PartialEq, Default)]
pub(crate) struct JobStats {
    pub(crate) series: u64,
    pub(crate) bytes: u64,
    pub(crate) pushes: u64,
}

/// How much of one limit a job uses.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) struct LimitUse {
    pub(crate) used: u64,
    /// Above 0.
    pub(crate) max: u64,
}

impl LimitUse {
    pub(crate) fn ratio(self) -> f64 {
        to_f64(self.used) / to_f64(self.max)
    }
}

/// A handle for recording self-metrics. Clones share the same values.
#[derive(Debug, Clone)]
pub(crate) struct Metrics {
    inner: Arc<Inner>,
}

#[derive(Debug, Default)]
struct Inner {
    /// Only the first request with a key takes the write lock; later ones need the read lock.
    requests: RwLock<BTreeMap<RequestKey, AtomicU64>>,
    pushes: [PushSummaries; PUSH_METHODS.len()],
    in_flight: AtomicU64,
    rejected: [AtomicU64; RejectReason::ALL.len()],
    redirected_changes: AtomicU64,
    repeated_additions: AtomicU64,
    late_totals: AtomicU64,
    uncounted_totals: AtomicU64,
    stripped_timestamps: AtomicU64,
    /// Expired groups per job.
    expired: Mutex<BTreeMap<String, u64>>,
    failed_scrapes: AtomicU64,
    /// Access denials by reason.
    denied: ValuesByLabel,
    losses: ValuesByLabel,
    /// OTLP data points by outcome.
    otlp_points: ValuesByLabel,
    log_append_entries: Histogram,
    proposal_mutations: Histogram,
    log_fsync: Histogram,
    proposal: Histogram,
    apply: Histogram,
    read_index: Histogram,
    scrape: Histogram,
    /// Per configuration, 1 if it matches its files, otherwise 0.
    reloaded: ValuesByLabel,
    issuers: Mutex<BTreeMap<String, Arc<AtomicBool>>>,
    certificate_expiries: ValuesByLabel,
}

/// The values of a family with one label, by label value.
type ValuesByLabel = Mutex<BTreeMap<&'static str, u64>>;

/// The `code`, `handler` and `method` labels of a completed request.
type RequestKey = (u16, Handler, Method);

/// The HTTP methods of a push, sorted by label value.
const PUSH_METHODS: [Method; 2] = [Method::Post, Method::Put];

#[derive(Debug, Default)]
struct PushSummaries {
    size_bytes: Mutex<Summary>,
    duration_seconds: Mutex<Summary>,
}

impl Metrics {
    /// Creates metrics with no observations.
    pub(crate) fn new() -> Self {
        let inner = Inner {
            log_append_entries: Histogram::for_counts(),
            proposal_mutations: Histogram::for_counts(),
            losses: Mutex::new(Loss::ALL.iter().map(|loss| (loss.name(), 0)).collect()),
            ..Inner::default()
        };
        Metrics { inner: Arc::new(inner) }
    }

    /// Counts a completed request. Not for scrapes, redirects or requests without a route.
    pub(crate) fn observe_request(&self, handler: Handler, method: &str, status: u16) {
        let key = (status, handler, Method::parse(method));
        let requests = &self.inner.requests;
        if let Some(count) = requests.read().get(&key) {
            count.fetch_add(1, Ordering::Relaxed);
            return;
        }
        requests.write().entry(key).or_default().fetch_add(1, Ordering::Relaxed);
    }

    /// Records a completed push's approximate wire size and duration.
    pub(crate) fn observe_push(&self, method: &str, size_bytes: u64, elapsed: Duration) {
        let method = Method::parse(method);
        let mut by_method = PUSH_METHODS.iter().zip(&self.inner.pushes);
        let Some((_, summaries)) = by_method.find(|(key, _)| **key == method) else { return };
        let now = Instant::now();
        summaries.size_bytes.lock().observe(to_f64(size_bytes), now);
        summaries.duration_seconds.lock().observe(elapsed.as_secs_f64(), now);
    }

    /// Counts a request as in flight until the returned guard is dropped.
    pub(crate) fn request_in_flight(&self) -> InFlightGuard {
        self.inner.in_flight.fetch_add(1, Ordering::Relaxed);
        InFlightGuard(Arc::clone(&self.inner))
    }

    /// Counts a rejected request or connection.
    pub(crate) fn observe_rejection(&self, reason: RejectReason) {
        let counters = RejectReason::ALL.iter().zip(&self.inner.rejected);
        for (_, count) in counters.filter(|(key, _)| **key == reason) {
            count.fetch_add(1, Ordering::Relaxed);
        }
    }

    /// Counts requests or connections that were denied access.
    pub(crate) fn count_denials(&self, reason: &'static str, count: u64) {
        *self.inner.denied.lock().entry(reason).or_default() += count;
    }

    /// Counts a push that has lost values, if `is_lost`.
    pub(crate) fn observe_loss(&self, loss: Loss, is_lost: bool) {
        if is_lost {
            *self.inner.losses.lock().entry(loss.name()).or_default() += 1;
        }
    }

    /// Counts a push or delete that was rejected for a path that the Pushgateway redirects.
    pub(crate) fn observe_redirected_change(&self) {
        self.inner.redirected_changes.fetch_add(1, Ordering::Relaxed);
    }

    /// Counts an addition that was skipped because it repeats an `Idempotency-Key`.
    pub(crate) fn observe_repeated_addition(&self) {
        self.inner.repeated_additions.fetch_add(1, Ordering::Relaxed);
    }

    /// Counts cumulative values that were below their baseline, and those that only set one.
    pub(crate) fn count_cumulative(&self, late: u64, uncounted: u64) {
        self.inner.late_totals.fetch_add(late, Ordering::Relaxed);
        self.inner.uncounted_totals.fetch_add(uncounted, Ordering::Relaxed);
        self.observe_loss(Loss::Late, late > 0);
        self.observe_loss(Loss::Uncounted, uncounted > 0);
    }

    /// Counts the data points of an OTLP export. `repeated` ones were stored by an earlier attempt.
    pub(crate) fn count_otlp_points(&self, stored: u64, repeated: u64, rejected: u64) {
        let mut points = self.inner.otlp_points.lock();
        for (outcome, count) in [("stored", stored), ("repeated", repeated), ("rejected", rejected)]
        {
            *points.entry(outcome).or_default() += count;
        }
    }

    /// Counts the series of a stored push whose timestamps were stripped.
    pub(crate) fn count_stripped_timestamps(&self, series: usize) {
        if series > 0 {
            self.inner.stripped_timestamps.fetch_add(series as u64, Ordering::Relaxed);
        }
    }

    /// Counts an expired group. Jobs beyond `EXPIRED_JOBS_MAX` share an empty label value.
    pub(crate) fn observe_expired(&self, job: &str) {
        let (name, _) = job.split_at(job.floor_char_boundary(USAGE_NAME_BYTES_MAX));
        let mut jobs = self.inner.expired.lock();
        let has_own_label = jobs.len() < EXPIRED_JOBS_MAX || jobs.contains_key(name);
        *jobs.entry(if has_own_label { name } else { "" }.to_owned()).or_default() += 1;
    }

    /// Records the number of entries in one Raft log append.
    pub(crate) fn observe_log_append(&self, entries: usize) {
        self.inner.log_append_entries.observe(entries as u64);
    }

    /// Records how long the Raft log's fsync took.
    pub(crate) fn observe_log_fsync(&self, elapsed: Duration) {
        self.inner.log_fsync.observe_duration(elapsed);
    }

    /// Records how many mutations share one log entry.
    pub(crate) fn observe_batch(&self, mutations: usize) {
        self.inner.proposal_mutations.observe(mutations as u64);
    }

    /// Records the time from proposing a mutation until its outcome is known.
    pub(crate) fn observe_proposal(&self, elapsed: Duration) {
        self.inner.proposal.observe_duration(elapsed);
    }

    /// Records how long one log entry took to apply.
    pub(crate) fn observe_apply(&self, elapsed: Duration) {
        self.inner.apply.observe_duration(elapsed);
    }

    /// Records how long a linearizable read waited until it could be served.
    pub(crate) fn observe_read_index(&self, elapsed: Duration) {
        self.inner.read_index.observe_duration(elapsed);
    }

    /// Counts a scrape that returned an error.
    pub(crate) fn observe_failed_scrape(&self) {
        self.inner.failed_scrapes.fetch_add(1, Ordering::Relaxed);
    }

    /// Records the duration of a scrape.
    pub(crate) fn observe_scrape(&self, elapsed: Duration) {
        self.inner.scrape.observe_duration(elapsed);
    }

    /// Records whether the active configuration `config` matches its files.
    pub(crate) fn set_reloaded(&self, config: &'static str, is_current: bool) {
        self.inner.reloaded.lock().insert(config, u64::from(is_current));
    }

    /// Sets the token issuers whose keys are fetched, each with a flag that is set while that fails.
    pub(crate) fn set_issuers(&self, issuers: BTreeMap<String, Arc<AtomicBool>>) {
        *self.inner.issuers.lock() = issuers;
    }

    /// Records a certificate's expiry in Unix seconds; `None` removes the series. `used_for` is the
    /// `use` label, such as `web` or `cluster_ca`.
    pub(crate) fn set_certificate_expiry(&self, used_for: &'static str, expiry: Option<i64>) {
        let mut expiries = self.inner.certificate_expiries.lock();
        match expiry {
            Some(expiry) => expiries.insert(used_for, u64::try_from(expiry).unwrap_or(0)),
            None => expiries.remove(used_for),
        };
    }

    /// Collects all non-empty families, sorted by name, with their series in exposition order.
    pub(crate) fn gather(&self, state: &StateGauges) -> Vec<MetricFamily> {
        let process = &process::ProcessStats::read();
        table::gather(&table::Source { inner: &self.inner, state, process, now: Instant::now() })
    }
}

/// Decrements the in-flight request gauge on drop.
#[derive(Debug)]
pub(crate) struct InFlightGuard(Arc<Inner>);

impl Drop for InFlightGuard {
    fn drop(&mut self) {
        self.0.in_flight.fetch_sub(1, Ordering::Relaxed);
    }
}

#[expect(clippy::cast_precision_loss, reason = "Prometheus sample values are f64")]
fn to_f64(value: u64) -> f64 {
    value as f64
}

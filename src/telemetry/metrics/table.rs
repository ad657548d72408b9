//! The one table of our metric families: name, kind, help, and where the series come from.

use std::sync::LazyLock;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Instant;

use parking_lot::Mutex;

use super::histogram::Histogram;
use super::labels::{Refusal, Trouble};
use super::process::Sample;
use super::summary::Summary;
use super::{Inner, JobFigures, Named, PUSH_METHODS, PushSummaries, StateGauges};
use crate::pb::client::{Counter, Gauge, LabelPair, Metric, MetricFamily, MetricType};
use crate::telemetry::build_info::{self, BuildInfo};
use crate::telemetry::{audit, log, trace};

/// What the series are made from.
pub(super) struct Source<'a> {
    pub(super) inner: &'a Inner,
    pub(super) state: &'a StateGauges,
    pub(super) process: &'a Sample,
    pub(super) now: Instant,
}

struct Row {
    name: &'static str,
    kind: MetricType,
    help: &'static str,
    series: fn(&Source<'_>) -> Vec<Metric>,
}

/// Every family, sorted by name.
static TABLE: &[Row] = &[
    counter("process_cpu_seconds_total", "Total user and system CPU time spent in seconds.", |s| {
        one_counter(s.process.cpu_seconds_total)
    }),
    gauge("process_max_fds", "Maximum number of open file descriptors.", |s| {
        one_gauge(s.process.max_fds)
    }),
    counter(
        "process_network_receive_bytes_total",
        "Number of bytes received by the process over the network.",
        |s| one_counter(s.process.network_receive_bytes_total),
    ),
    counter(
        "process_network_transmit_bytes_total",
        "Number of bytes sent by the process over the network.",
        |s| one_counter(s.process.network_transmit_bytes_total),
    ),
    gauge("process_open_fds", "Number of open file descriptors.", |s| {
        one_gauge(s.process.open_fds)
    }),
    gauge("process_resident_memory_bytes", "Resident memory size in bytes.", |s| {
        one_gauge(s.process.resident_memory_bytes)
    }),
    gauge(
        "process_start_time_seconds",
        "Start time of the process since unix epoch in seconds.",
        |s| one_gauge(s.process.start_time_seconds),
    ),
    gauge("process_virtual_memory_bytes", "Virtual memory size in bytes.", |s| {
        one_gauge(s.process.virtual_memory_bytes)
    }),
    gauge(
        "process_virtual_memory_max_bytes",
        "Maximum amount of virtual memory available in bytes.",
        |s| one_gauge(s.process.virtual_memory_max_bytes),
    ),
    gauge(build_info::FAMILY, build_info::HELP, |_| vec![BuildInfo::current().metric()]),
    summary(
        "pushgateway_http_push_duration_seconds",
        "HTTP request duration for pushes to the Pushgateway.",
        |s| push_summaries(s, |push| &push.duration_seconds),
    ),
    summary(
        "pushgateway_http_push_size_bytes",
        "HTTP request size for pushes to the Pushgateway.",
        |s| push_summaries(s, |push| &push.size_bytes),
    ),
    counter(
        "pushgateway_http_requests_total",
        "Total HTTP requests processed by the Pushgateway, excluding scrapes.",
        requests,
    ),
    gauge("quorumgate_applied_index", "Index of the last Raft log entry applied.", |s| {
        one_gauge(Some(double(s.state.applied_index)))
    }),
    histogram(
        "quorumgate_apply_duration_seconds",
        "Time in seconds to apply one Raft log entry to the state.",
        |s| one_histogram(&s.inner.apply),
    ),
    gauge("quorumgate_audit_failing", "Whether the audit log cannot be written.", |_| {
        one_gauge(Some(f64::from(audit::state().is_some_and(|state| !state.up))))
    }),
    counter("quorumgate_audit_lines_lost_total", "Lines that the audit log lacks.", |_| {
        one_counter(Some(double(audit::state().map_or(0, |state| state.lost))))
    }),
    gauge(
        "quorumgate_cache_bytes",
        "Bytes of rendered expositions kept for the next scrape.",
        |s| one_gauge(Some(double(s.state.cache_bytes))),
    ),
    gauge(
        "quorumgate_certificate_expiry_timestamp_seconds",
        "When the first certificate of each use ends, in seconds since the Unix epoch.",
        |s| named("use", &s.inner.certificate_ends),
    ),
    gauge("quorumgate_cluster_members", "Members of the cluster, learners included.", |s| {
        one_gauge(Some(double(s.state.members)))
    }),
    gauge("quorumgate_cluster_voters", "Voters of the cluster.", |s| {
        one_gauge(Some(double(s.state.voters)))
    }),
    gauge(
        "quorumgate_cluster_voters_reachable",
        "Voters that this replica reaches and that can follow a leader, itself included.",
        |s| one_gauge(Some(double(s.state.voters_reachable))),
    ),
    gauge(
        "quorumgate_cluster_voters_wanted",
        "Voters that the cluster wants; 0 for any number.",
        |s| one_gauge(Some(double(s.state.voters_wanted))),
    ),
    gauge(
        "quorumgate_config_last_reload_successful",
        "Whether a configuration is in force as its files have it (1) or an earlier one (0).",
        |s| named("config", &s.inner.reloaded),
    ),
    counter(
        "quorumgate_denied_requests_total",
        "Requests and connections of clients that were not let in.",
        denied,
    ),
    gauge("quorumgate_disk_free_bytes", "Free bytes on the file system of the data.", |s| {
        one_gauge(s.state.disk_free_bytes.map(double))
    }),
    gauge("quorumgate_disk_reserve_bytes", "Free bytes below which pushes are refused.", |s| {
        one_gauge(s.state.disk_free_bytes.map(|_| double(s.state.disk_reserve_bytes)))
    }),
    gauge(
        "quorumgate_downgrade_window_remaining_seconds",
        "Seconds until a rollback is no longer possible; 0 after that, no value before the window begins.",
        |s| one_gauge(s.state.downgrade_window_left.map(|left| left.as_secs_f64())),
    ),
    gauge("quorumgate_families", "Distinct metric family names stored.", |s| {
        one_gauge(Some(double(s.state.families)))
    }),
    gauge("quorumgate_groups", "Groups stored.", |s| one_gauge(Some(double(s.state.groups)))),
    counter("quorumgate_groups_expired_total", "Groups of each job that have expired.", |s| {
        let jobs = s.inner.expired.lock();
        jobs.iter().map(|(job, n)| counter_metric(&[("pushed_job", job)], double(*n))).collect()
    }),
    gauge(
        "quorumgate_has_leader",
        "Whether this replica reaches a leader that a quorum follows (1) or not (0).",
        |s| one_gauge(Some(double(u64::from(s.state.has_leader)))),
    ),
    gauge("quorumgate_http_requests_in_flight", "HTTP requests being served.", |s| {
        one_gauge(Some(load(&s.inner.in_flight)))
    }),
    gauge("quorumgate_is_leader", "Whether this replica leads (1) or not (0).", |s| {
        one_gauge(Some(double(u64::from(s.state.is_leader))))
    }),
    gauge("quorumgate_job_bytes", "Bytes stored of each of the largest jobs.", |s| {
        by_job(s, |job| job.bytes, gauge_metric)
    }),
    counter(
        "quorumgate_job_pushes_total",
        "Pushes of each of the largest jobs that this replica has applied, whoever took them.",
        |s| by_job(s, |job| job.pushes, counter_metric),
    ),
    gauge("quorumgate_job_series", "Series stored of each of the largest jobs.", |s| {
        by_job(s, |job| job.series, gauge_metric)
    }),
    counter(
        "quorumgate_leader_changes_total",
        "Times that this replica has seen another leader since its start.",
        |s| one_counter(Some(double(s.state.leader_changes))),
    ),
    histogram(
        "quorumgate_log_append_entries",
        "Entries that one append brought to the Raft log, sharing one fsync.",
        |s| one_histogram(&s.inner.log_append_entries),
    ),
    gauge("quorumgate_log_bytes", "Bytes of the Raft log on disk.", |s| {
        one_gauge(Some(double(s.state.log_bytes)))
    }),
    gauge("quorumgate_log_entries", "Entries of the Raft log that are not purged.", |s| {
        one_gauge(Some(double(s.state.log_entries)))
    }),
    gauge(
        "quorumgate_log_format",
        "Format of the Raft log entries that the cluster writes.",
        |s| one_gauge(s.state.log_format.map(f64::from)),
    ),
    histogram(
        "quorumgate_log_fsync_duration_seconds",
        "Time in seconds to bring appended Raft log entries to the disk.",
        |s| one_histogram(&s.inner.log_fsync),
    ),
    counter(
        "quorumgate_log_lines_dropped_total",
        "Lines that were not logged, since nobody read standard error.",
        |_| one_counter(Some(double(log::lines_dropped()))),
    ),
    histogram(
        "quorumgate_proposal_duration_seconds",
        "Time in seconds from handing in a mutation until its outcome is known.",
        |s| one_histogram(&s.inner.proposal),
    ),
    histogram("quorumgate_proposal_mutations", "Mutations that share one Raft log entry.", |s| {
        one_histogram(&s.inner.proposal_mutations)
    }),
    histogram(
        "quorumgate_read_index_duration_seconds",
        "Time in seconds until a linearizable read could be served.",
        |s| one_histogram(&s.inner.read_index),
    ),
    counter(
        "quorumgate_redirected_pushes_total",
        "Pushes and deletes redirected because of their path, which most clients do not follow.",
        |s| one_counter(Some(load(&s.inner.redirected_changes))),
    ),
    counter(
        "quorumgate_refused_requests_total",
        "Requests and connections refused by a limit or for lack of service, by reason.",
        refused,
    ),
    gauge(
        "quorumgate_replicas_disagree",
        "Whether another member has another state than this replica at the same log index.",
        |s| one_gauge(Some(f64::from(u8::from(s.state.troubles.contains(&Trouble::Disagrees))))),
    ),
    histogram(
        "quorumgate_scrape_duration_seconds",
        "Time in seconds to answer a scrape of the pushed metrics.",
        |s| one_histogram(&s.inner.scrape),
    ),
    counter(
        "quorumgate_scrape_failures_total",
        "Scrapes of the pushed metrics that were answered with an error.",
        |s| one_counter(Some(load(&s.inner.failed_scrapes))),
    ),
    gauge("quorumgate_series", "Series stored, those of the push times included.", |s| {
        one_gauge(Some(double(s.state.series)))
    }),
    gauge("quorumgate_set_aside_bytes", "Bytes of old data in set-aside directories.", |s| {
        one_gauge(Some(double(s.state.set_aside_bytes)))
    }),
    gauge(
        "quorumgate_set_aside_directories",
        "Directories with old data that was set aside.",
        |s| one_gauge(Some(double(s.state.set_aside_directories))),
    ),
    gauge(
        "quorumgate_snapshot_age_seconds",
        "Time in seconds since the newest snapshot was finished.",
        |s| one_gauge(s.state.snapshot_age.map(|age| age.as_secs_f64())),
    ),
    gauge("quorumgate_snapshot_last_bytes", "Size of the newest snapshot in bytes.", |s| {
        one_gauge(s.state.snapshot_last_bytes.map(double))
    }),
    gauge(
        "quorumgate_staleness_seconds",
        "How many seconds old the applied state can be at most; no value when nobody can tell.",
        |s| one_gauge(s.state.staleness.map(|age| age.as_secs_f64())),
    ),
    gauge(
        "quorumgate_state_bytes",
        "Bytes of what is stored, as --limits.state-bytes counts them.",
        |s| one_gauge(Some(double(s.state.state_bytes))),
    ),
    gauge(
        "quorumgate_state_db_up",
        "Whether the state database takes writes (1) or is out of use until a restart (0).",
        |s| one_gauge(Some(f64::from(u8::from(s.state.state_db_up)))),
    ),
    gauge("quorumgate_term", "Current Raft term.", |s| one_gauge(Some(double(s.state.term)))),
    counter(
        "quorumgate_trace_spans_dropped_total",
        "Spans that did not reach the collector, by reason.",
        spans_dropped,
    ),
    counter("quorumgate_trace_spans_exported_total", "Spans that the collector took.", |_| {
        one_counter(Some(double(trace::counts().exported)))
    }),
    gauge(
        "quorumgate_trouble",
        "What is wrong (1) and what is not (0), by reason; critical: this replica accepts no push.",
        troubles,
    ),
    gauge(
        "quorumgate_uncommitted_seconds",
        "For how many seconds this leader has committed nothing although something waits.",
        |s| one_gauge(Some(s.state.uncommitted.as_secs_f64())),
    ),
];

/// Name and kind of every family that this process itself may show, sorted by name.
pub fn own_families() -> &'static [(&'static str, MetricType)] {
    static NAMES: LazyLock<Vec<(&'static str, MetricType)>> =
        LazyLock::new(|| TABLE.iter().map(|row| (row.name, row.kind)).collect());
    &NAMES
}

pub(super) fn gather(source: &Source<'_>) -> Vec<MetricFamily> {
    let families = TABLE.iter().map(|row| MetricFamily {
        name: Some(row.name.to_owned()),
        help: Some(row.help.to_owned()),
        r#type: Some(row.kind.into()),
        metric: (row.series)(source),
    });
    families.filter(|family| !family.metric.is_empty()).collect()
}

type Series = fn(&Source<'_>) -> Vec<Metric>;

const fn counter(name: &'static str, help: &'static str, series: Series) -> Row {
    Row { name, kind: MetricType::Counter, help, series }
}

const fn gauge(name: &'static str, help: &'static str, series: Series) -> Row {
    Row { name, kind: MetricType::Gauge, help, series }
}

const fn histogram(name: &'static str, help: &'static str, series: Series) -> Row {
    Row { name, kind: MetricType::Histogram, help, series }
}

const fn summary(name: &'static str, help: &'static str, series: Series) -> Row {
    Row { name, kind: MetricType::Summary, help, series }
}

fn one_counter(value: Option<f64>) -> Vec<Metric> {
    value.map(|value| counter_metric(&[], value)).into_iter().collect()
}

fn counter_metric(labels: &[(&str, &str)], value: f64) -> Metric {
    let counter = Counter { value: Some(value), ..Counter::default() };
    Metric { label: label_pairs(labels), counter: Some(counter), ..Metric::default() }
}

fn one_gauge(value: Option<f64>) -> Vec<Metric> {
    value.map(|value| gauge_metric(&[], value)).into_iter().collect()
}

fn gauge_metric(labels: &[(&str, &str)], value: f64) -> Metric {
    let gauge = Gauge { value: Some(value) };
    Metric { label: label_pairs(labels), gauge: Some(gauge), ..Metric::default() }
}

fn one_histogram(histogram: &Histogram) -> Vec<Metric> {
    vec![Metric { histogram: Some(histogram.sample().into()), ..Metric::default() }]
}

fn push_summaries(
    source: &Source<'_>,
    which: fn(&PushSummaries) -> &Mutex<Summary>,
) -> Vec<Metric> {
    let by_method = PUSH_METHODS.iter().zip(&source.inner.pushes);
    by_method
        .filter_map(|(method, summaries)| {
            let summary = which(summaries).lock().sample(source.now)?;
            let label = label_pairs(&[("method", method.name())]);
            Some(Metric { label, summary: Some(summary.into()), ..Metric::default() })
        })
        .collect()
}

fn requests(source: &Source<'_>) -> Vec<Metric> {
    let requests = source.inner.requests.read();
    requests
        .iter()
        .map(|((status, handler, method), count)| {
            let status = status.to_string();
            let labels =
                [("code", &*status), ("handler", handler.name()), ("method", method.name())];
            counter_metric(&labels, load(count))
        })
        .collect()
}

fn denied(source: &Source<'_>) -> Vec<Metric> {
    let counts = source.inner.denied.lock();
    counts.iter().map(|(why, count)| counter_metric(&[("reason", why)], double(*count))).collect()
}

fn refused(source: &Source<'_>) -> Vec<Metric> {
    Refusal::ALL
        .iter()
        .zip(&source.inner.refused)
        .map(|(reason, count)| counter_metric(&[("reason", reason.name())], load(count)))
        .collect()
}

/// The label is not `job`, which Prometheus gives to the replica itself.
fn by_job(
    source: &Source<'_>,
    figure: fn(&JobFigures) -> u64,
    metric: impl Fn(&[(&str, &str)], f64) -> Metric,
) -> Vec<Metric> {
    let jobs = source.state.jobs.iter();
    jobs.map(|(name, job)| metric(&[("pushed_job", name)], double(figure(job)))).collect()
}

fn named(label: &str, gauges: &Named) -> Vec<Metric> {
    let gauges = gauges.lock();
    gauges.iter().map(|(name, value)| gauge_metric(&[(label, name)], double(*value))).collect()
}

fn spans_dropped(_: &Source<'_>) -> Vec<Metric> {
    let trace::Counts { export_failed, queue_full, .. } = trace::counts();
    let series = |(reason, count)| counter_metric(&[("reason", reason)], double(count));
    [("export_failed", export_failed), ("queue_full", queue_full)].map(series).into()
}

fn troubles(source: &Source<'_>) -> Vec<Metric> {
    let series = |trouble: Trouble| {
        let labels = [("reason", trouble.name()), ("severity", trouble.severity())];
        gauge_metric(&labels, f64::from(u8::from(source.state.troubles.contains(&trouble))))
    };
    Trouble::ALL.map(series).into()
}

fn label_pairs(labels: &[(&str, &str)]) -> Vec<LabelPair> {
    labels
        .iter()
        .map(|(name, value)| LabelPair {
            name: Some((*name).to_owned()),
            value: Some((*value).to_owned()),
        })
        .collect()
}

fn load(count: &AtomicU64) -> f64 {
    double(count.load(Ordering::Relaxed))
}

#[expect(clippy::cast_precision_loss, reason = "a double is what is shown")]
fn double(value: u64) -> f64 {
    value as f64
}

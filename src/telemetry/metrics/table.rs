//! The table of all self-metric families: name, type, data source and help text.

use std::collections::BTreeMap;
use std::sync::LazyLock;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};

use parking_lot::Mutex;

use super::histogram::Histogram;
use super::labels::{HealthIssue, Label as _, RejectReason};
use super::process::{ProcessStats, limit};
use super::summary::Summary;
use super::{Inner, JobStats, LimitUse, PUSH_METHODS, PushSummaries, StateGauges, to_f64};
use crate::pb::client::{Counter, Gauge, LabelPair, Metric, MetricFamily, MetricType};
use crate::telemetry::build_info::{self, BuildInfo};
use crate::telemetry::{audit, label_pairs, log, trace};

/// The data that one scrape of the self-metrics reads.
pub(super) struct Source<'a> {
    pub(super) inner: &'a Inner,
    pub(super) state: &'a StateGauges,
    pub(super) process: &'a ProcessStats,
    pub(super) now: Instant,
}

/// The definition of one metric family.
struct Family {
    name: &'static str,
    help: &'static str,
    collector: Collector,
}

/// A family's type, with the function that reads its series.
enum Collector {
    Counter(fn(&Source<'_>) -> Vec<Series>),
    Gauge(fn(&Source<'_>) -> Vec<Series>),
    Histogram(fn(&Inner) -> &Histogram),
    Summary(fn(&PushSummaries) -> &Mutex<Summary>),
}

/// The labels and value of one counter or gauge series.
type Series = (Vec<LabelPair>, f64);

/// All families, sorted by name.
static TABLE: &[Family] = &[
    counter("process_cpu_seconds_total", |s| float(s.process.usage.cpu_seconds_total))
        .help("Total user and system CPU time spent in seconds."),
    gauge("process_max_fds", |s| int(s.process.usage.max_fds.map(limit)))
        .help("Maximum number of open file descriptors."),
    counter("process_network_receive_bytes_total", |s| int(s.process.received_bytes))
        .help("Number of bytes received by the process over the network."),
    counter("process_network_transmit_bytes_total", |s| int(s.process.sent_bytes))
        .help("Number of bytes sent by the process over the network."),
    gauge("process_open_fds", |s| int(s.process.usage.open_fds))
        .help("Number of open file descriptors."),
    gauge("process_resident_memory_bytes", |s| int(s.process.usage.resident_memory_bytes))
        .help("Resident memory size in bytes."),
    gauge("process_start_time_seconds", |s| int(s.process.usage.start_time_seconds))
        .help("Start time of the process since unix epoch in seconds."),
    gauge("process_virtual_memory_bytes", |s| int(s.process.usage.virtual_memory_bytes))
        .help("Virtual memory size in bytes."),
    gauge("process_virtual_memory_max_bytes", |s| {
        int(s.process.usage.virtual_memory_max_bytes.map(limit))
    })
    .help("Maximum amount of virtual memory available in bytes."),
    gauge(build_info::FAMILY, |_| vec![(BuildInfo::current().labels(), 1.0)])
        .help(build_info::HELP),
    summary("pushgateway_http_push_duration_seconds", |p| &p.duration_seconds)
        .help("HTTP request duration for pushes to the Pushgateway."),
    summary("pushgateway_http_push_size_bytes", |p| &p.size_bytes)
        .help("HTTP request size for pushes to the Pushgateway."),
    counter("pushgateway_http_requests_total", requests)
        .help("Total HTTP requests processed by the Pushgateway, excluding scrapes."),
    gauge("quorumgate_applied_index", |s| int(s.state.applied_index))
        .help("Index of the last applied Raft log entry."),
    histogram("quorumgate_apply_duration_seconds", |m| &m.apply)
        .help("Time in seconds to apply one Raft log entry to the state."),
    gauge("quorumgate_audit_failing", |_| flag(audit::health().is_some_and(|a| !a.up)))
        .help("Whether the audit log cannot be written or its queue is full (1) or not (0)."),
    counter("quorumgate_audit_lines_lost_total", |_| int(audit::health().map_or(0, |a| a.lost)))
        .help("Audit log lines dropped because the queue was full."),
    gauge("quorumgate_cache_bytes", |s| int(s.state.cache_bytes))
        .help("Bytes of rendered expositions cached for the next scrape."),
    gauge("quorumgate_certificate_expiry_timestamp_seconds", |s| {
        by_label("use", &s.inner.certificate_expiries)
    })
    .help("Earliest certificate expiry for each use, in seconds since the Unix epoch."),
    gauge("quorumgate_cluster_members", |s| int(s.state.members))
        .help("Number of cluster members, including learners."),
    gauge("quorumgate_cluster_shared_node", |s| int(u64::from(s.state.has_shared_node)))
        .help("Whether the quorum depends on one node that runs several voters (1) or not (0)."),
    gauge("quorumgate_cluster_voters", |s| int(s.state.voters))
        .help("Number of voting cluster members."),
    gauge("quorumgate_cluster_voters_reachable", |s| int(s.state.voters_reachable))
        .help("Voters that are reachable and able to follow a leader, including this replica."),
    gauge("quorumgate_cluster_voters_wanted", |s| int(s.state.voters_wanted))
        .help("Target number of voters; 0 means unlimited."),
    gauge("quorumgate_config_last_reload_successful", |s| by_label("config", &s.inner.reloaded))
        .help("Whether the active configuration matches its files (1) or is outdated (0)."),
    counter("quorumgate_denied_requests_total", |s| by_label("reason", &s.inner.denied))
        .help("Client requests and connections that were denied access, by reason."),
    gauge("quorumgate_disk_free_bytes", |s| int(s.state.disk_free_bytes))
        .help("Free bytes on the file system of the data directory."),
    gauge("quorumgate_disk_reserve_bytes", |s| {
        int(s.state.disk_free_bytes.and(Some(s.state.disk_reserve_bytes)))
    })
    .help("Free disk space in bytes below which pushes are rejected."),
    gauge("quorumgate_downgrade_window_remaining_seconds", |s| {
        seconds(s.state.downgrade_window_left)
    })
    .help("Seconds left to roll back; 0 once the window closes, absent before it opens."),
    gauge("quorumgate_families", |s| int(s.state.families))
        .help("Number of distinct metric family names stored."),
    gauge("quorumgate_groups", |s| int(s.state.groups)).help("Number of groups stored."),
    counter("quorumgate_groups_expired_total", |s| by_label("pushed_job", &s.inner.expired))
        .help("Groups deleted because they expired, by job."),
    gauge("quorumgate_has_leader", |s| flag(s.state.has_leader))
        .help("Whether this replica can reach a leader that has a quorum (1) or not (0)."),
    gauge("quorumgate_http_requests_in_flight", |s| int(s.inner.in_flight.load(Relaxed)))
        .help("Number of HTTP requests currently being served."),
    gauge("quorumgate_is_leader", |s| flag(s.state.is_leader))
        .help("Whether this replica is the leader (1) or not (0)."),
    gauge("quorumgate_issuer_refresh_failing", |s| {
        let issuers = s.inner.issuers.lock();
        let values = issuers.iter().map(|(name, flag)| (name, u64::from(flag.load(Relaxed))));
        values.map(|(name, value)| series(&[("issuer", name)], value)).collect()
    })
    .help("Whether the last attempt to fetch and save the keys of a token issuer failed."),
    gauge("quorumgate_job_bytes", |s| by_job(s, |job| job.bytes))
        .help("Bytes stored per job, for the largest jobs."),
    gauge("quorumgate_job_limit_usage_ratio", |s| ratios(&s.state.job_limits)).help(
        "Share of its limit on series or groups that a job uses, for the jobs nearest to it.",
    ),
    gauge("quorumgate_job_limits_enforced", |s| int(s.state.job_limits_enforced.map(u64::from)))
        .help("Whether the configured limits per job are enforced (1) or await an upgrade (0)."),
    counter("quorumgate_job_pushes_total", |s| by_job(s, |job| job.pushes))
        .help("Pushes applied per job, for the largest jobs; includes those sent to peers."),
    gauge("quorumgate_job_series", |s| by_job(s, |job| job.series))
        .help("Series stored per job, for the largest jobs."),
    gauge("quorumgate_kubernetes_api_failing", |s| int(u64::from(s.state.has_kubernetes_error)))
        .help("Whether calls of the Kubernetes API keep failing (1) or not (0)."),
    counter("quorumgate_leader_changes_total", |s| int(s.state.leader_changes))
        .help("Leader changes that this replica has observed since it started."),
    gauge("quorumgate_limit_usage_ratio", |s| ratios(&s.state.shared_limits))
        .help("Share of each limit for all jobs that is in use, with the job that fills it."),
    histogram("quorumgate_log_append_entries", |m| &m.log_append_entries)
        .help("Number of entries per Raft log append; they share one fsync."),
    gauge("quorumgate_log_bytes", |s| int(s.state.log_bytes))
        .help("Bytes of the Raft log on disk."),
    gauge("quorumgate_log_entries", |s| int(s.state.log_entries))
        .help("Number of Raft log entries that are not compacted yet."),
    gauge("quorumgate_log_format", |s| int(s.state.log_format.map(u64::from)))
        .help("Format of the Raft log entries that the cluster writes."),
    histogram("quorumgate_log_fsync_duration_seconds", |m| &m.log_fsync)
        .help("Time in seconds to fsync appended Raft log entries."),
    counter("quorumgate_log_lines_dropped_total", |_| int(log::lines_dropped()))
        .help("Log lines dropped because standard error was not being read."),
    gauge("quorumgate_member_fault", member_faults)
        .help("1 for each member that does not count as up, with the cause."),
    gauge("quorumgate_memory_capacity_bytes", |s| int(s.state.memory_capacity))
        .help("Bytes of memory that the smallest voter has for stored data, if it has a limit."),
    gauge("quorumgate_memory_used_bytes", |s| int(s.state.memory_used))
        .help("Estimated bytes of memory that the stored data takes, without caches."),
    gauge("quorumgate_oldest_remembered_request_age_seconds", |s| {
        seconds(s.state.oldest_request_age)
    })
    .help("Age in seconds of the oldest request whose retry would be recognized."),
    counter("quorumgate_otlp_points_total", |s| by_label("outcome", &s.inner.otlp_points))
        .help("Data points of OTLP exports, by outcome."),
    histogram("quorumgate_proposal_duration_seconds", |m| &m.proposal)
        .help("Time in seconds from proposing a mutation until its outcome is known."),
    histogram("quorumgate_proposal_mutations", |m| &m.proposal_mutations)
        .help("Number of mutations batched into one Raft log entry."),
    counter("quorumgate_push_losses_total", |s| by_label("reason", &s.inner.losses))
        .help("Pushes that lost values other than by status 400, a limit or an outage, by reason."),
    histogram("quorumgate_read_index_duration_seconds", |m| &m.read_index)
        .help("Time in seconds that a linearizable read waited before it could be served."),
    counter("quorumgate_redirected_pushes_total", |s| {
        int(s.inner.redirected_changes.load(Relaxed))
    })
    .help("Pushes and deletes rejected for a path that the Pushgateway redirects."),
    counter("quorumgate_refused_requests_total", rejections)
        .help("Requests and connections rejected by a limit or unavailability, by reason."),
    counter("quorumgate_repeated_additions_total", |s| {
        int(s.inner.repeated_additions.load(Relaxed))
    })
    .help("Pushes that add or set series, skipped because they repeated an Idempotency-Key."),
    gauge("quorumgate_replicas_disagree", |s| {
        flag(s.state.health_issues.contains(&HealthIssue::Disagrees))
    })
    .help("Whether another member's state differs from this replica's at the same log index."),
    histogram("quorumgate_scrape_duration_seconds", |m| &m.scrape)
        .help("Time in seconds to serve a scrape of the pushed metrics."),
    counter("quorumgate_scrape_failures_total", |s| int(s.inner.failed_scrapes.load(Relaxed)))
        .help("Scrapes of the pushed metrics that returned an error."),
    gauge("quorumgate_series", |s| int(s.state.series))
        .help("Number of series stored, including the push time series."),
    gauge("quorumgate_set_aside_bytes", |s| int(s.state.set_aside_bytes))
        .help("Bytes of quarantined data in set-aside-* directories."),
    gauge("quorumgate_set_aside_directories", |s| int(s.state.set_aside_directories))
        .help("Number of set-aside-* directories, which hold quarantined data."),
    gauge("quorumgate_set_aside_diverged_directories", |s| int(s.state.set_aside_diverged))
        .help("Number of set-aside-* directories that may hold pushes that the cluster lacks."),
    gauge("quorumgate_snapshot_age_seconds", |s| seconds(s.state.snapshot_age))
        .help("Time in seconds since the latest snapshot was completed."),
    gauge("quorumgate_snapshot_last_bytes", |s| int(s.state.snapshot_last_bytes))
        .help("Size of the latest snapshot in bytes."),
    gauge("quorumgate_staleness_seconds", |s| seconds(s.state.staleness))
        .help("Upper bound on the age of the applied state in seconds; absent if unknown."),
    gauge("quorumgate_state_bytes", |s| int(s.state.state_bytes))
        .help("Size of the stored groups in bytes, as counted by --limits.state-bytes."),
    gauge("quorumgate_state_db_up", |s| flag(s.state.state_db_up)).help(
        "Whether the state database accepts writes (1) or is disabled until it is rebuilt (0).",
    ),
    counter("quorumgate_stripped_timestamps_total", |s| {
        int(s.inner.stripped_timestamps.load(Relaxed))
    })
    .help("Pushed series stored without their timestamp (--push.timestamps=strip)."),
    gauge("quorumgate_term", |s| int(s.state.term)).help("Current Raft term."),
    counter("quorumgate_trace_spans_dropped_total", spans_dropped)
        .help("Spans that the collector did not receive or accept, by reason."),
    counter("quorumgate_trace_spans_exported_total", |_| int(trace::counts().exported))
        .help("Spans that the collector accepted."),
    gauge("quorumgate_trouble", health_issues)
        .help("Whether a health issue is active (1) or not (0); critical ones block all pushes."),
    gauge("quorumgate_uncommitted_seconds", |s| seconds(Some(s.state.uncommitted)))
        .help("Time in seconds that this leader has had pending entries without a commit."),
    counter("quorumgate_writer_late_values_total", |s| int(s.inner.late_totals.load(Relaxed)))
        .help("Cumulative values ignored because their writer had already pushed a higher one."),
    gauge("quorumgate_writer_series", |s| int(s.state.baselines))
        .help("Baselines of cumulative writers, as counted by --limits.writer-series."),
    counter("quorumgate_writer_uncounted_values_total", |s| {
        int(s.inner.uncounted_totals.load(Relaxed))
    })
    .help("Cumulative values not counted because their writer may have been forgotten."),
    gauge("quorumgate_writers", |s| int(s.state.writers))
        .help("Number of cumulative writers that are remembered."),
];

/// The name and type of every self-metric family, sorted by name.
pub(crate) fn own_families() -> &'static [(&'static str, MetricType)] {
    static NAMES: LazyLock<Vec<(&'static str, MetricType)>> =
        LazyLock::new(|| TABLE.iter().map(|family| (family.name, family.kind())).collect());
    &NAMES
}

/// Collects every family that has at least one series.
pub(super) fn gather(source: &Source<'_>) -> Vec<MetricFamily> {
    let families = TABLE.iter().map(|family| MetricFamily {
        name: Some(family.name.to_owned()),
        help: Some(family.help.to_owned()),
        r#type: Some(family.kind().into()),
        metric: family.collect(source),
    });
    families.filter(|family| !family.metric.is_empty()).collect()
}

impl Family {
    const fn help(self, help: &'static str) -> Family {
        Family { help, ..self }
    }

    fn kind(&self) -> MetricType {
        match self.collector {
            Collector::Counter(_) => MetricType::Counter,
            Collector::Gauge(_) => MetricType::Gauge,
            Collector::Histogram(_) => MetricType::Histogram,
            Collector::Summary(_) => MetricType::Summary,
        }
    }

    fn collect(&self, source: &Source<'_>) -> Vec<Metric> {
        let counter = |(label, value)| {
            let counter = Some(Counter { value: Some(value), ..Counter::default() });
            Metric { label, counter, ..Metric::default() }
        };
        let gauge = |(label, value)| {
            let gauge = Some(Gauge { value: Some(value) });
            Metric { label, gauge, ..Metric::default() }
        };
        match self.collector {
            Collector::Counter(read) => read(source).into_iter().map(counter).collect(),
            Collector::Gauge(read) => read(source).into_iter().map(gauge).collect(),
            Collector::Histogram(select) => {
                let histogram = Some(select(source.inner).sample().into());
                vec![Metric { histogram, ..Metric::default() }]
            }
            Collector::Summary(select) => (PUSH_METHODS.iter().zip(&source.inner.pushes))
                .filter_map(|(method, summaries)| {
                    let summary = Some(select(summaries).lock().sample(source.now)?.into());
                    let label = label_pairs(&[("method", method.name())]);
                    Some(Metric { label, summary, ..Metric::default() })
                })
                .collect(),
        }
    }
}

const fn counter(name: &'static str, read: fn(&Source<'_>) -> Vec<Series>) -> Family {
    Family { name, help: "", collector: Collector::Counter(read) }
}

const fn gauge(name: &'static str, read: fn(&Source<'_>) -> Vec<Series>) -> Family {
    Family { name, help: "", collector: Collector::Gauge(read) }
}

const fn histogram(name: &'static str, select: fn(&Inner) -> &Histogram) -> Family {
    Family { name, help: "", collector: Collector::Histogram(select) }
}

const fn summary(name: &'static str, select: fn(&PushSummaries) -> &Mutex<Summary>) -> Family {
    Family { name, help: "", collector: Collector::Summary(select) }
}

/// One series without labels, or no series for `None`.
fn float(value: Option<f64>) -> Vec<Series> {
    value.map(|value| (Vec::new(), value)).into_iter().collect()
}

fn int(value: impl Into<Option<u64>>) -> Vec<Series> {
    float(value.into().map(to_f64))
}

fn flag(value: bool) -> Vec<Series> {
    int(u64::from(value))
}

fn seconds(value: Option<Duration>) -> Vec<Series> {
    float(value.map(|duration| duration.as_secs_f64()))
}

/// One series per map entry, with the key as the value of `label`.
fn by_label(label: &str, values: &Mutex<BTreeMap<impl AsRef<str>, u64>>) -> Vec<Series> {
    values.lock().iter().map(|(key, value)| series(&[(label, key.as_ref())], *value)).collect()
}

/// One series per job. The label is `pushed_job`, because Prometheus sets `job` on the target.
fn by_job(source: &Source<'_>, value: fn(&JobStats) -> u64) -> Vec<Series> {
    let jobs = source.state.jobs.iter();
    jobs.map(|(name, job)| series(&[("pushed_job", name)], value(job))).collect()
}

fn ratios(limits: &BTreeMap<(String, String), LimitUse>) -> Vec<Series> {
    let all = limits.iter().map(|((limit, job), used)| {
        (label_pairs(&[("limit", limit.as_str()), ("pushed_job", job.as_str())]), used.ratio())
    });
    all.collect()
}

fn member_faults(source: &Source<'_>) -> Vec<Series> {
    let faults = source.state.member_faults.iter();
    faults.map(|(cause, member)| series(&[("cause", cause), ("member", member)], 1)).collect()
}

fn requests(source: &Source<'_>) -> Vec<Series> {
    let requests = source.inner.requests.read();
    let all = requests.iter().map(|((status, handler, method), count)| {
        let status = status.to_string();
        let labels = [("code", &*status), ("handler", handler.name()), ("method", method.name())];
        series(&labels, count.load(Relaxed))
    });
    all.collect()
}

fn rejections(source: &Source<'_>) -> Vec<Series> {
    let counts = RejectReason::ALL.iter().zip(&source.inner.rejected);
    counts.map(|(why, count)| series(&[("reason", why.name())], count.load(Relaxed))).collect()
}

fn spans_dropped(_: &Source<'_>) -> Vec<Series> {
    let trace::SpanCounts { export_failed, queue_full, rejected, .. } = trace::counts();
    let counts =
        [("export_failed", export_failed), ("queue_full", queue_full), ("rejected", rejected)];
    counts.map(|(reason, count)| series(&[("reason", reason)], count)).into()
}

fn health_issues(source: &Source<'_>) -> Vec<Series> {
    let all = HealthIssue::ALL.iter().map(|issue| {
        let labels = [("reason", issue.name()), ("severity", issue.severity())];
        series(&labels, source.state.health_issues.contains(issue).into())
    });
    all.collect()
}

fn series(labels: &[(&str, &str)], value: u64) -> Series {
    (label_pairs(labels), to_f64(value))
}

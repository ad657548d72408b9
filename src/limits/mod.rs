//! All resource limits, with their defaults and flags.
//!
//! The defaults are far above what Pushgateway users push, and far below what would exhaust a
//! machine: they are meant to stop mistakes and abuse, not normal use.
//!
//! Four limits together bound the memory that clients can use in addition to the state. Headers and
//! read-ahead take at most `header_bytes` × `connections`, bodies and their parsed form at most
//! `inflight_bytes`, and responses at most `answer_bytes` plus one response. Each connection also
//! holds its request's headers, and [`BODY_BYTES_FREE`] of its body or [`ANSWER_BYTES_FREE`] of its
//! response. A health probe's response is smaller than `header_bytes`. With the defaults the first
//! term is 8 GiB, but reaching it takes 8192 clients, and each holds its share for `header_timeout`.

mod fixed;

use std::time::Duration;

pub(crate) use self::fixed::*;

const KIB: usize = 1 << 10;
const MIB: usize = 1 << 20;

/// The configurable limits. Each field is one `--limits.*` flag.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Limits {
    /// `--limits.body-bytes`: bytes of a request body as sent; more is 413.
    pub(crate) body_bytes: usize,
    /// `--limits.decoded-body-bytes`: bytes of a request body after decompression; more is 413.
    pub(crate) decoded_body_bytes: usize,
    /// `--limits.series-per-push`: metrics in one push; more is 413.
    pub(crate) series_per_push: usize,
    /// `--limits.buckets-per-series`: buckets and quantiles of one metric, with their spans and exemplars;
    /// more is 413. Native histograms typically have a few hundred.
    pub(crate) buckets_per_series: usize,
    /// `--limits.labels-per-series`: labels of one metric, grouping labels included; more is 400.
    pub(crate) labels_per_series: usize,
    /// `--limits.name-bytes`: bytes of a metric or label name; more is 400.
    pub(crate) name_bytes: usize,
    /// `--limits.label-value-bytes`: bytes of a label value; more is 400.
    pub(crate) label_value_bytes: usize,
    /// `--limits.groups`: stored groups; a push that would exceed this gets 507.
    pub(crate) groups: usize,
    /// `--limits.series`: stored series; a push that would exceed this gets 507.
    pub(crate) series: usize,
    /// `--limits.state-bytes`: stored bytes; a push that would exceed this gets 507.
    pub(crate) state_bytes: u64,
    /// `--limits.concurrent-requests`: concurrent requests in each of three classes (small pushes,
    /// large pushes, others). Further ones wait up to `request_timeout`, then get 503.
    pub(crate) concurrent_requests: usize,
    /// `--limits.inflight-bytes`: body bytes held by all requests, not counting the first
    /// [`BODY_BYTES_FREE`] of each; more is 503.
    pub(crate) inflight_bytes: usize,
    /// `--limits.answer-bytes`: bytes held by all responses, not counting shared caches; more is 503.
    pub(crate) answer_bytes: usize,
    /// `--limits.connections`: open client connections; further ones are closed immediately. The
    /// server lowers this to fit the open file limit.
    pub(crate) connections: usize,
    /// `--limits.connections-per-address`: open connections per client IP address; 0 for no limit.
    pub(crate) connections_per_address: usize,
    /// `--limits.idle-timeout`: how long a connection may be idle before and between requests. Longer
    /// than load balancers' idle timeouts, so that we never close one as a request arrives on it.
    pub(crate) idle_timeout: Duration,
    /// `--limits.header-bytes`: bytes of a request's headers; more is 431.
    pub(crate) header_bytes: usize,
    /// `--limits.header-timeout`: time to send a request's headers; then the connection is closed.
    pub(crate) header_timeout: Duration,
    /// `--limits.body-timeout`: longest pause while sending a body; then 408.
    pub(crate) body_timeout: Duration,
    /// `--limits.request-timeout`: time for a change to be committed, and for any request to wait
    /// for a slot, a password check or a parser; then 503.
    pub(crate) request_timeout: Duration,
    /// `--limits.shutdown-timeout`: time to finish in-flight requests at shutdown.
    pub(crate) shutdown_timeout: Duration,
    /// `--limits.disk-free-bytes`: free disk space below which pushes get 507.
    pub(crate) disk_free_bytes: u64,
    /// `--limits.usage-jobs`: how many of the largest jobs, by bytes, appear in self-metrics.
    pub(crate) usage_jobs: usize,
    /// `--limits.series-per-added-family`: series of one metric name in a group that is added to; more is 507.
    pub(crate) series_per_added_family: u64,
    /// `--limits.writer-series`: baselines of cumulative writers; 0 for no limit.
    pub(crate) writer_series: u64,
    /// `--limits.groups-per-job`: groups of one job; 0 for no limit.
    pub(crate) groups_per_job: u64,
    /// `--limits.series-per-job`: series of one job; 0 for no limit.
    pub(crate) series_per_job: u64,
    /// `--limits.filter-cache-bytes`: bytes held by the caches of filtered scrapes.
    pub(crate) filter_cache_bytes: usize,
}

impl Default for Limits {
    fn default() -> Self {
        Limits {
            body_bytes: 64 * MIB,
            decoded_body_bytes: 256 * MIB,
            series_per_push: 1_000_000,
            buckets_per_series: 10_000,
            labels_per_series: 128,
            name_bytes: 64 * KIB,
            label_value_bytes: MIB,
            groups: 1_000_000,
            series: 10_000_000,
            state_bytes: 4096 * MIB as u64,
            concurrent_requests: 1024,
            inflight_bytes: 1024 * MIB,
            answer_bytes: 1024 * MIB,
            connections: 8192,
            connections_per_address: 0,
            idle_timeout: Duration::from_mins(15),
            header_bytes: MIB,
            header_timeout: Duration::from_secs(10),
            body_timeout: Duration::from_secs(30),
            request_timeout: Duration::from_secs(10),
            shutdown_timeout: Duration::from_secs(20),
            disk_free_bytes: 64 * MIB as u64,
            usage_jobs: 20,
            series_per_added_family: 10_000,
            writer_series: 1_000_000,
            groups_per_job: 0,
            series_per_job: 0,
            filter_cache_bytes: 512 * MIB,
        }
    }
}

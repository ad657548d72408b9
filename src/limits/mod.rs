//! Every bound in one place, with its default and the flag that moves it.
//!
//! The defaults are far above what users of the upstream Pushgateway push, and far below what would
//! exhaust a machine: their job is to stop mistakes and abuse, not work.
//!
//! What clients can make the process hold beside the state is bounded by four of them together:
//! header blocks and what is read ahead of a body take at most `header_bytes` for each of
//! `connections`, read bodies and what is parsed from them at most `inflight_bytes`, and answers at
//! most `answer_bytes` and one more answer. Each connection holds on top what those two do not
//! count: the header block of its request, and [`BODY_BYTES_FREE`] of its body or [`ANSWER_BYTES_FREE`]
//! of its answer. Who only asks how the process is
//! gets an answer that is shorter than a header block may be. With the defaults the first product is
//! 8 GiB; it takes as many clients as that to hold it, each for `header_timeout` only.

mod fixed;

use std::time::Duration;

pub use self::fixed::*;

const KIB: usize = 1 << 10;
const MIB: usize = 1 << 20;

/// The bounds that an operator can move. One field is one `--limits.*` flag.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Limits {
    /// `--limits.body-bytes`: bytes of a request body as sent; more is answered 413.
    pub body_bytes: usize,
    /// `--limits.decoded-body-bytes`: bytes of a request body after decompression; more is 413.
    pub decoded_body_bytes: usize,
    /// `--limits.series-per-push`: metrics in one push; more is 413.
    pub series_per_push: usize,
    /// `--limits.buckets-per-series`: buckets and quantiles of one metric, with their spans and exemplars;
    /// more is 413. Clients of native histograms send some hundreds.
    pub buckets_per_series: usize,
    /// `--limits.labels-per-series`: labels of one metric, grouping labels included; more is 400.
    pub labels_per_series: usize,
    /// `--limits.name-bytes`: bytes of a metric or label name; more is 400.
    pub name_bytes: usize,
    /// `--limits.label-value-bytes`: bytes of a label value; more is 400.
    pub label_value_bytes: usize,
    /// `--limits.groups`: groups stored; a push that would add one more is answered 507.
    pub groups: usize,
    /// `--limits.series`: series stored; a push that would exceed it is answered 507.
    pub series: usize,
    /// `--limits.state-bytes`: bytes stored; a push that would exceed it is answered 507.
    pub state_bytes: u64,
    /// `--limits.concurrent-requests`: requests served at once, of short pushes, long ones and
    /// others each; one more waits its turn, for `request_timeout` at most, and is answered 503 then.
    pub concurrent_requests: usize,
    /// `--limits.inflight-bytes`: body bytes held by all requests at once, their beginnings aside;
    /// more is answered 503.
    pub inflight_bytes: usize,
    /// `--limits.answer-bytes`: bytes that all answers hold at once for themselves alone; more is
    /// answered 503.
    pub answer_bytes: usize,
    /// `--limits.connections`: open client connections; one more is closed at once. The server lowers
    /// it where the process may not open that many files.
    pub connections: usize,
    /// `--limits.connections-per-address`: those of one IP address; 0 for no limit.
    pub connections_per_address: usize,
    /// `--limits.idle-timeout`: how long a connection may rest before and between requests. Longer than
    /// balancers keep theirs, so that they close it, and not we while a request is on its way.
    pub idle_timeout: Duration,
    /// `--limits.header-bytes`: bytes of a request's header block; more is answered 431.
    pub header_bytes: usize,
    /// `--limits.header-timeout`: time to send a request's header block; then the connection closes.
    pub header_timeout: Duration,
    /// `--limits.body-timeout`: longest pause while sending a body; then 408.
    pub body_timeout: Duration,
    /// `--limits.request-timeout`: time for a push to be committed or a scrape to begin; then 503.
    pub request_timeout: Duration,
    /// `--limits.shutdown-timeout`: time to finish accepted requests when stopping.
    pub shutdown_timeout: Duration,
    /// `--limits.disk-free-bytes`: free disk space below which pushes are answered 507.
    pub disk_free_bytes: u64,
    /// `--limits.usage-jobs`: jobs that the replica's own metrics tell of, the largest by bytes.
    pub usage_jobs: usize,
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
        }
    }
}

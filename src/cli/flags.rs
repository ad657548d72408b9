//! The table of flags. Parsing, help, the values in `/api/v1/status` and `docs/flags.md` are all
//! derived from it; the defaults come from [`Settings::defaults`].

use std::ops::RangeInclusive;

use super::settings::Settings;
use super::value::Slot;
use crate::limits::MEMBERS_MAX;

/// One flag: its name without dashes, its help text, and the setting that it writes.
pub(super) struct Flag {
    pub(super) name: &'static str,
    pub(super) help: &'static str,
    pub(super) slot: fn(&mut Settings) -> Slot<'_>,
}

/// Any positive number; the maximum keeps sums of a few such numbers far from overflow.
const POSITIVE: RangeInclusive<u64> = 1..=1 << 48;
/// The valid range for a number of replicas.
const MEMBERS: RangeInclusive<u64> = 0..=MEMBERS_MAX as u64;
/// The valid range for a concurrency limit: what a semaphore or a table can hold.
const CONCURRENCY: RangeInclusive<u64> = 1..=1 << 24;
/// The valid range for a header size limit: hyper needs a buffer of at least 8 KiB.
const HEADER_BYTES: RangeInclusive<u64> = 8 << 10..=64 << 20;

/// All flags, in the order of `--help`.
pub(super) static FLAGS: &[Flag] = &[
    Flag {
        name: "web.systemd-socket",
        help: "Use systemd socket activation instead of --web.listen-address.",
        slot: |s| Slot::Bool(&mut s.systemd_socket),
    },
    Flag {
        name: "web.listen-address",
        help: "Address to serve on: `:9091`, `host:9091` or `[::1]:9091`. May be repeated.",
        slot: |s| Slot::Texts(&mut s.listen_addresses),
    },
    Flag {
        name: "web.config.file",
        help: "File that sets up TLS, passwords, headers and a rate limit for clients.",
        slot: |s| Slot::Text(&mut s.web_config_file),
    },
    Flag {
        name: "auth.config.file",
        help: "Authorization file that defines which clients may push, delete, read and administer.",
        slot: |s| Slot::Text(&mut s.auth_config_file),
    },
    Flag {
        name: "web.telemetry-path",
        help: "Path to scrape the pushed metrics from.",
        slot: |s| Slot::Text(&mut s.telemetry_path),
    },
    Flag {
        name: "web.external-url",
        help: "URL under which clients reach this process. Its path becomes the prefix of all \
               routes, and the status page shows it; the links of that page are relative.",
        slot: |s| Slot::Url(&mut s.external_url),
    },
    Flag {
        name: "web.route-prefix",
        help: "Prefix of all HTTP routes. When empty, the path of --web.external-url.",
        slot: |s| Slot::Text(&mut s.route_prefix),
    },
    Flag {
        name: "web.enable-lifecycle",
        help: "Let `PUT /-/quit` stop the process.",
        slot: |s| Slot::Bool(&mut s.enable_lifecycle),
    },
    Flag {
        name: "web.enable-admin-api",
        help: "Let clients of `/api/v1/admin/` delete all groups (`PUT wipe`), change the members and \
               take snapshots.",
        slot: |s| Slot::Bool(&mut s.enable_admin_api),
    },
    Flag {
        name: "web.internal-listen-address",
        help: "Address that serves only /-/healthy, /-/ready and /-/metrics, without TLS or \
               authentication.",
        slot: |s| Slot::Text(&mut s.internal_address),
    },
    Flag {
        name: "web.self-metrics",
        help: "Where self-metrics are exposed: `separate` is /-/metrics only, `inline` also adds them \
               to the pushed metrics. One of: [separate, inline]",
        slot: |s| Slot::SelfMetrics(&mut s.self_metrics),
    },
    Flag {
        name: "persistence.file",
        help: "Pushgateway persistence file to import when the data directory is new. It is never \
               written. If set, --storage.path defaults to `quorumgate` in the file's directory.",
        slot: |s| Slot::Text(&mut s.persistence_file),
    },
    Flag {
        name: "persistence.interval",
        help: "Accepted for compatibility and ignored: every push is on disk before it is acknowledged.",
        slot: |s| Slot::GoDuration(&mut s.persistence_interval),
    },
    Flag {
        name: "push.disable-consistency-check",
        help: "Respond 202 to a push even if it is inconsistent with the stored metrics. Such a push \
               is still dropped, and marks its group as failed.",
        slot: |s| Slot::Bool(&mut s.disable_consistency_check),
    },
    Flag {
        name: "push.enable-utf8-names",
        help: "Accept any UTF-8 in metric and label names.",
        slot: |s| Slot::Bool(&mut s.enable_utf8_names),
    },
    Flag {
        name: "storage.path",
        help: "Data directory; created if missing.",
        slot: |s| Slot::Text(&mut s.storage_path),
    },
    Flag {
        name: "storage.snapshot-entries",
        help: "Number of log entries that triggers a snapshot and log compaction.",
        slot: |s| Slot::Count((&mut s.snapshot_entries).into(), POSITIVE),
    },
    Flag {
        name: "storage.snapshot-bytes",
        help: "Log size that triggers a snapshot and log compaction.",
        slot: |s| Slot::Bytes((&mut s.snapshot_bytes).into(), POSITIVE),
    },
    Flag {
        name: "storage.downgrade-window",
        help: "How long a rollback remains possible after all replicas run a new version. Until then \
               the log is written in the format of the previous version.",
        slot: |s| Slot::Period(&mut s.downgrade_window),
    },
    Flag {
        name: "ttl.default",
        help: "Time after its last push at which a group expires, such as `7d`. A TTL rule or the \
               X-Pushgateway-TTL header takes precedence.",
        slot: |s| Slot::Ttl(&mut s.ttl_default),
    },
    Flag {
        name: "ttl.config.file",
        help: "YAML file with TTL rules by job, reloaded when it changes: `rules: [{job: ci-*, ttl: \
               1h}]`.",
        slot: |s| Slot::Text(&mut s.ttl_config_file),
    },
    Flag {
        name: "cluster.listen-address",
        help: "Address to listen on for other replicas, such as `:9092`. When empty, this replica \
               runs standalone.",
        slot: |s| Slot::Text(&mut s.cluster_listen_address),
    },
    Flag {
        name: "cluster.advertise-address",
        help: "`host:port` at which the other replicas reach this one; prefer a stable DNS name to an \
               IP address. When empty, derived from --cluster.listen-address and the host name.",
        slot: |s| Slot::Text(&mut s.cluster_advertise_address),
    },
    Flag {
        name: "cluster.join",
        help: "Comma-separated `host:port` of other replicas; a DNS name expands to all of its \
               addresses. May include this replica. May be repeated.",
        slot: |s| Slot::Texts(&mut s.cluster_join),
    },
    Flag {
        name: "cluster.bootstrap-expect",
        help: "Number of replicas that must reach each other to bootstrap a new cluster, and its \
               target voter count. With 0, only join an existing cluster, or run as a single \
               replica if --cluster.join is unset. If no replica sets it, every replica that joins \
               becomes a voter.",
        slot: |s| Slot::Count((&mut s.cluster_bootstrap_expect).into(), MEMBERS),
    },
    Flag {
        name: "cluster.name",
        help: "Name of this replica, unique in the cluster and stored permanently. When empty, the \
               host name at the first start.",
        slot: |s| Slot::Text(&mut s.cluster_name),
    },
    Flag {
        name: "cluster.heartbeat-interval",
        help: "How often the leader sends heartbeats.",
        slot: |s| Slot::Timeout(&mut s.cluster_heartbeat_interval),
    },
    Flag {
        name: "cluster.election-timeout",
        help: "A follower starts an election after a random 1.5 to 2 times this duration without a \
               heartbeat. At least three heartbeat intervals.",
        slot: |s| Slot::Timeout(&mut s.cluster_election_timeout),
    },
    Flag {
        name: "cluster.replace-after",
        help: "How long a voter must be down before a replica with another name replaces it; 0 means \
               never. A replica with the same name replaces it immediately.",
        slot: |s| Slot::Period(&mut s.cluster_replace_after),
    },
    Flag {
        name: "cluster.dead-member-timeout",
        help: "How long a member must be down before it is removed from the cluster; 0 means never.",
        slot: |s| Slot::Period(&mut s.cluster_dead_member_timeout),
    },
    Flag {
        name: "cluster.voters-min",
        help: "Fewest voters that --cluster.dead-member-timeout may leave.",
        slot: |s| Slot::Count((&mut s.cluster_voters_min).into(), MEMBERS),
    },
    Flag {
        name: "cluster.rejoin",
        help: "Let a removed replica rejoin its cluster when it is restarted, with a new node id and \
               its old data moved to `set-aside-N`. Without this flag, such a replica waits.",
        slot: |s| Slot::Bool(&mut s.cluster_rejoin),
    },
    Flag {
        name: "cluster.label",
        help: "Label that identifies the cluster. Replicas with different non-empty labels reject \
               each other.",
        slot: |s| Slot::Text(&mut s.cluster_label),
    },
    Flag {
        name: "cluster.secret-file",
        help: "File with a secret shared by all replicas, as generated by `ctl secret`. Enables \
               mutual TLS between replicas without certificates. Secrets on further lines are also \
               trusted.",
        slot: |s| Slot::Text(&mut s.cluster_tls.secret_file),
    },
    Flag {
        name: "cluster.tls.cert-file",
        help: "Certificate that this replica presents to its peers, as server and as client. It is \
               reloaded when it changes, as are the key, CA and secret files.",
        slot: |s| Slot::Text(&mut s.cluster_tls.cert_file),
    },
    Flag {
        name: "cluster.tls.key-file",
        help: "Private key for --cluster.tls.cert-file.",
        slot: |s| Slot::Text(&mut s.cluster_tls.key_file),
    },
    Flag {
        name: "cluster.tls.ca-file",
        help: "CA certificates for verifying other replicas.",
        slot: |s| Slot::Text(&mut s.cluster_tls.ca_file),
    },
    Flag {
        name: "cluster.tls.allowed-name",
        help: "DNS name that a peer's certificate must have to belong to this cluster. May be \
               repeated to allow several. When empty, the only DNS name in --cluster.tls.cert-file.",
        slot: |s| Slot::Texts(&mut s.cluster_tls.allowed_names),
    },
    Flag {
        name: "cluster.tls.mode",
        help: "Stage of a migration from plaintext to TLS: `accept` also accepts TLS, `prefer` also \
               connects with TLS, `require` rejects plaintext. When empty, `require` if a secret or \
               certificate is set.",
        slot: |s| Slot::Text(&mut s.cluster_tls.mode),
    },
    Flag {
        name: "cluster.shutdown-delay",
        help: "How long a stopping replica keeps serving while /-/ready fails, so that the load \
               balancer can drain it. A replica without peers does not wait.",
        slot: |s| Slot::Delay(&mut s.cluster_shutdown_delay),
    },
    Flag {
        name: "read.consistency",
        help: "Default consistency of reads: `linearizable` includes every acknowledged change, \
               `stale` serves this replica's local state. One of: [linearizable, stale]",
        slot: |s| Slot::Stale(&mut s.read_stale),
    },
    Flag {
        name: "read.max-staleness",
        help: "Default maximum age of the state for a stale read; the read fails if the state is older.",
        slot: |s| Slot::Timeout(&mut s.read_max_staleness),
    },
    Flag {
        name: "read.timeout",
        help: "How long a scrape may wait for its response to start before it gets 503. Keep it below \
               the scrape timeout.",
        slot: |s| Slot::Timeout(&mut s.read_timeout),
    },
    Flag {
        name: "limits.body-bytes",
        help: "Maximum size of a request body as sent; a larger one gets 413.",
        slot: |s| Slot::Bytes((&mut s.limits.body_bytes).into(), POSITIVE),
    },
    Flag {
        name: "limits.decoded-body-bytes",
        help: "Maximum size of a request body after decompression; a larger one gets 413.",
        slot: |s| Slot::Bytes((&mut s.limits.decoded_body_bytes).into(), POSITIVE),
    },
    Flag {
        name: "limits.series-per-push",
        help: "Maximum metrics in one push; a push with more gets 413.",
        slot: |s| Slot::Count((&mut s.limits.series_per_push).into(), POSITIVE),
    },
    Flag {
        name: "limits.buckets-per-series",
        help: "Maximum buckets and quantiles of one metric, including spans and exemplars; a push \
               with more gets 413.",
        slot: |s| Slot::Count((&mut s.limits.buckets_per_series).into(), POSITIVE),
    },
    Flag {
        name: "limits.labels-per-series",
        help: "Maximum labels of one metric, including grouping labels; a push with more gets 400.",
        slot: |s| Slot::Count((&mut s.limits.labels_per_series).into(), POSITIVE),
    },
    Flag {
        name: "limits.name-bytes",
        help: "Maximum size of a metric or label name; a push with a longer one gets 400.",
        slot: |s| Slot::Bytes((&mut s.limits.name_bytes).into(), POSITIVE),
    },
    Flag {
        name: "limits.label-value-bytes",
        help: "Maximum size of a label value; a push with a longer one gets 400.",
        slot: |s| Slot::Bytes((&mut s.limits.label_value_bytes).into(), POSITIVE),
    },
    Flag {
        name: "limits.groups",
        help: "Maximum stored groups; a push that would exceed it gets 507.",
        slot: |s| Slot::Count((&mut s.limits.groups).into(), POSITIVE),
    },
    Flag {
        name: "limits.series",
        help: "Maximum stored series; a push that would exceed it gets 507.",
        slot: |s| Slot::Count((&mut s.limits.series).into(), POSITIVE),
    },
    Flag {
        name: "limits.state-bytes",
        help: "Maximum state size, as reported by quorumgate_state_bytes; a push that would exceed it \
               gets 507.",
        slot: |s| Slot::Bytes((&mut s.limits.state_bytes).into(), POSITIVE),
    },
    Flag {
        name: "limits.usage-jobs",
        help: "How many of the largest jobs, by bytes, have their usage in self-metrics; 0 for none.",
        slot: |s| Slot::Count((&mut s.limits.usage_jobs).into(), 0..=100_000),
    },
    Flag {
        name: "limits.concurrent-requests",
        help: "Maximum concurrent requests in each of three classes: pushes up to 64 KiB, larger \
               pushes, and other requests. Further ones wait, and get 503 after \
               --limits.request-timeout.",
        slot: |s| Slot::Count((&mut s.limits.concurrent_requests).into(), CONCURRENCY),
    },
    Flag {
        name: "limits.inflight-bytes",
        help: "Maximum memory for all request bodies, not counting the first 64 KiB of each; further \
               requests get 503.",
        slot: |s| Slot::Bytes((&mut s.limits.inflight_bytes).into(), POSITIVE),
    },
    Flag {
        name: "limits.answer-bytes",
        help: "Maximum memory for all responses, not counting the cache that scrapes share; further \
               requests get 503. A single response may be larger.",
        slot: |s| Slot::Bytes((&mut s.limits.answer_bytes).into(), POSITIVE),
    },
    Flag {
        name: "limits.connections",
        help: "Maximum open client connections, lowered to fit the open file limit; further ones are \
               closed immediately.",
        slot: |s| Slot::Count((&mut s.limits.connections).into(), CONCURRENCY),
    },
    Flag {
        name: "limits.connections-per-address",
        help: "Maximum open connections per client IP address; further ones are closed immediately. 0 \
               means no limit; use that behind a load balancer, where all clients share its address.",
        slot: |s| Slot::Count((&mut s.limits.connections_per_address).into(), 0..=1 << 24),
    },
    Flag {
        name: "limits.idle-timeout",
        help: "How long a connection may be idle before and between requests. Keep it above the load \
               balancer's idle timeout.",
        slot: |s| Slot::Timeout(&mut s.limits.idle_timeout),
    },
    Flag {
        name: "limits.header-bytes",
        help: "Maximum size of a request's headers; a request with more gets 431.",
        slot: |s| Slot::Bytes((&mut s.limits.header_bytes).into(), HEADER_BYTES),
    },
    Flag {
        name: "limits.header-timeout",
        help: "Time allowed to send a request's headers; then the connection is closed.",
        slot: |s| Slot::Timeout(&mut s.limits.header_timeout),
    },
    Flag {
        name: "limits.body-timeout",
        help: "Longest allowed pause while sending a body; then the request gets 408.",
        slot: |s| Slot::Timeout(&mut s.limits.body_timeout),
    },
    Flag {
        name: "limits.request-timeout",
        help: "Time allowed for a push to be committed or a scrape to start; then the request gets 503.",
        slot: |s| Slot::Timeout(&mut s.limits.request_timeout),
    },
    Flag {
        name: "limits.shutdown-timeout",
        help: "Time allowed to finish in-flight requests at shutdown.",
        slot: |s| Slot::Timeout(&mut s.limits.shutdown_timeout),
    },
    Flag {
        name: "limits.disk-free-bytes",
        help: "Free disk space below which pushes get 507; 0 disables the check.",
        slot: |s| Slot::Bytes((&mut s.limits.disk_free_bytes).into(), 0..=1 << 48),
    },
    Flag {
        name: "audit.log",
        help: "Audit log file, or `-` for standard output. It gets one line per change, accepted or \
               rejected.",
        slot: |s| Slot::Text(&mut s.audit.log),
    },
    Flag {
        name: "audit.max-bytes",
        help: "Size at which the audit log is rotated; with 0, an external tool must move it and send \
               SIGHUP.",
        slot: |s| Slot::Bytes((&mut s.audit.max_bytes).into(), 0..=1 << 48),
    },
    Flag {
        name: "audit.max-files",
        help: "Number of rotated audit log files to keep.",
        slot: |s| Slot::Count((&mut s.audit.max_files).into(), 1..=1000),
    },
    Flag {
        name: "audit.required",
        help: "Fail a push, delete or wipe with 503 unless its audit line is written.",
        slot: |s| Slot::Bool(&mut s.audit.required),
    },
    Flag {
        name: "log.level",
        help: "Least severity that is logged. One of: [debug, info, warn, error]",
        slot: |s| Slot::Level(&mut s.log.level),
    },
    Flag {
        name: "log.format",
        help: "Form of the log lines. One of: [logfmt, json]",
        slot: |s| Slot::Format(&mut s.log.format),
    },
];

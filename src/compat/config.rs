//! The server's configuration as released. Its structs cannot gain fields, so the server uses
//! its own settings, and a flag without a field here travels in [`Config::flags`].

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use crate::limits::Limits;
pub use crate::settings::split_host_port;
use crate::telemetry::{AuditConfig, LogConfig};

/// All settings, grouped by subsystem.
#[derive(Debug, Clone)]
pub struct Config {
    /// Listening and routing.
    pub web: WebConfig,
    /// Push validation and expiry.
    pub push: PushConfig,
    /// The data directory and snapshots.
    pub storage: StorageConfig,
    /// Cluster settings. `None`: standalone, unless the data directory lists other members.
    pub cluster: Option<ClusterConfig>,
    /// This replica's name. `None`: the stored name, or the host name at the first start.
    pub name: Option<String>,
    /// Defaults for reads.
    pub read: ReadConfig,
    /// The configurable limits.
    pub limits: Limits,
    /// Log level and format.
    pub log: LogConfig,
    /// The audit log.
    pub audit: AuditConfig,
    /// Flag name to value, as `/api/v1/status` and the status page show them.
    pub flags: BTreeMap<String, String>,
    /// Messages about the flags, to be logged at start-up.
    pub notes: Vec<String>,
}

/// Listening and routing.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WebConfig {
    /// `host:port`, `:port` or `[v6]:port`, at least one; port 0 lets the system choose.
    pub listen_addresses: Vec<String>,
    /// Whether to use systemd socket activation instead of `listen_addresses`.
    pub systemd_socket: bool,
    /// The address that serves probes and self-metrics without TLS or authentication, if any.
    pub internal_listen_address: Option<String>,
    /// The file with TLS, passwords, headers and rate limit.
    pub config_file: Option<PathBuf>,
    /// The authorization file.
    pub auth_file: Option<PathBuf>,
    /// The scrape path, without the route prefix. It has a leading `/` and no trailing one.
    pub telemetry_path: String,
    /// The URL under which clients reach this process, if it was given, without user and password.
    pub external_url: Option<String>,
    /// The prefix of every route: empty, or with a leading `/` and no trailing one.
    pub route_prefix: String,
    /// Whether `PUT /-/quit` stops the process.
    pub enable_lifecycle: bool,
    /// Whether the routes under `/api/v1/admin/` are enabled.
    pub enable_admin_api: bool,
    /// Where self-metrics are exposed.
    pub self_metrics: SelfMetrics,
}

/// Where self-metrics are exposed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SelfMetrics {
    /// At `/-/metrics` only, so that `/metrics` is the same on all replicas.
    Separate,
    /// At `/-/metrics` and among the pushed metrics, as in the Pushgateway.
    Inline,
}

/// Push validation and expiry.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PushConfig {
    /// Whether the client gets an error for a push that is inconsistent with the stored metrics.
    pub check_consistency: bool,
    /// Whether metric and label names may be any UTF-8.
    pub utf8_names: bool,
    /// The TTL of a group if neither the push nor a rule sets one. Zero: never expire.
    pub ttl_default: Duration,
    /// The file with TTL rules by job.
    pub ttl_file: Option<PathBuf>,
}

/// The data directory and snapshots.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StorageConfig {
    /// The data directory, which holds the log, state, snapshots and identity.
    pub path: PathBuf,
    /// Number of log entries that triggers a snapshot and log compaction.
    pub snapshot_entries: u64,
    /// Log size in bytes that triggers a snapshot and log compaction.
    pub snapshot_bytes: u64,
    /// How long after an upgrade a rollback to the previous version remains possible.
    pub downgrade_window: Duration,
    /// A Pushgateway persistence file to import into a new data directory.
    pub persistence_file: Option<PathBuf>,
}

/// Peer discovery, membership and Raft timing.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClusterConfig {
    /// `host:port` to listen on for other replicas.
    pub listen_address: String,
    /// The `host:port` at which peers reach this replica. Empty: derived from the listen address.
    pub advertise_address: String,
    /// `host:port`s of peers.
    pub join: Vec<String>,
    /// How many replicas bootstrap a new cluster together. 0: never bootstrap.
    pub bootstrap_expect: usize,
    /// The target voter count, if the cluster has none yet. 0: every replica that joins votes.
    pub voters_expect: usize,
    /// How long a voter must be down before a replica with another name replaces it. Zero: never.
    pub replace_after: Duration,
    /// How often the leader sends heartbeats.
    pub heartbeat_interval: Duration,
    /// The base time that a follower waits for a heartbeat before it starts an election.
    pub election_timeout: Duration,
    /// How long a member must be down before it is removed. Zero: never.
    pub dead_member_timeout: Duration,
    /// The minimum number of voters that `dead_member_timeout` leaves.
    pub voters_min: usize,
    /// Whether a removed replica rejoins as a new member when it is restarted.
    pub rejoin: bool,
    /// The cluster label. Replicas with different non-empty labels reject each other.
    pub label: String,
    /// Mutual TLS between replicas. `None`: plaintext, without authentication.
    pub(crate) tls: Option<crate::tls::peers::PeerSettings>,
    /// How long to keep serving at shutdown after readiness has started to fail.
    pub shutdown_delay: Duration,
}

/// Defaults for reads that do not specify their own consistency.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ReadConfig {
    /// Whether a read may miss changes that were acknowledged before it started.
    pub stale: bool,
    /// The maximum age of the state for a stale read.
    pub max_staleness: Duration,
    /// How long a read may wait for a quorum and an up-to-date state before it fails with 503.
    pub timeout: Duration,
}

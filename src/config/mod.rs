//! What the process was told to do, checked and complete.
//!
//! Promises: a `Config` is only made from settings that fit together, and every default is already in
//! it, so that nobody downstream invents one. There is no `Default`: who adds a setting decides its
//! value everywhere. Must never do: read a file, the environment or a clock.

mod address;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

pub use self::address::split_host_port;
pub(crate) use self::address::{check_path, route_prefix, url_path};
use crate::limits::Limits;
use crate::telemetry::{AuditConfig, LogConfig};

/// Everything that can be set, one part per subsystem.
#[derive(Debug, Clone)]
pub struct Config {
    /// Listening and routing.
    pub web: WebConfig,
    /// What is accepted in a push.
    pub push: PushConfig,
    /// Where and how the data is kept.
    pub storage: StorageConfig,
    /// The other replicas; not set: there are none, unless the disk knows of some.
    pub cluster: Option<ClusterConfig>,
    /// How this replica is called; not set: as the machine, or as at its first start.
    pub name: Option<String>,
    /// What a read promises that does not say what it wants.
    pub read: ReadConfig,
    /// Every bound that can be moved.
    pub limits: Limits,
    /// What is logged, and how.
    pub log: LogConfig,
    /// Where changes are recorded.
    pub audit: AuditConfig,
    /// Flag name to value, as `/api/v1/status` and the status page show them.
    pub flags: BTreeMap<String, String>,
    /// Remarks about the flags that the operator should find in the log.
    pub notes: Vec<String>,
}

/// Listening and routing.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WebConfig {
    /// `host:port`, `:port` or `[v6]:port`, at least one; port 0 lets the system choose.
    pub listen_addresses: Vec<String>,
    /// Whether the sockets that systemd hands over take the place of those addresses.
    pub systemd_socket: bool,
    /// Where probes and the own metrics are served without TLS and password, if anywhere.
    pub internal_listen_address: Option<String>,
    /// The file with TLS, passwords, headers and rate limit.
    pub config_file: Option<PathBuf>,
    /// The file that says who may do what.
    pub auth_file: Option<PathBuf>,
    /// The path of the scrape, without the route prefix; begins with `/`, ends without.
    pub telemetry_path: String,
    /// The URL under which clients reach this process, if it was given.
    pub external_url: Option<String>,
    /// In front of every route: empty, or begins with `/` and ends without.
    pub route_prefix: String,
    /// Whether `PUT /-/quit` stops the process.
    pub enable_lifecycle: bool,
    /// Whether `PUT /api/v1/admin/wipe` exists.
    pub enable_admin_api: bool,
    /// Where the process's own metrics appear.
    pub self_metrics: SelfMetrics,
}

/// Where the process's own metrics appear.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SelfMetrics {
    /// At `/-/metrics` only, so that `/metrics` is the same on all replicas.
    Separate,
    /// At `/-/metrics` and among the pushed metrics, as the upstream Pushgateway does.
    Inline,
}

/// What is accepted in a push.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PushConfig {
    /// Whether a push that contradicts what is stored is refused.
    pub check_consistency: bool,
    /// Whether metric and label names may be any UTF-8.
    pub utf8_names: bool,
    /// How long a group outlives a push that neither says nor has a rule; no time: for ever.
    pub ttl_default: Duration,
    /// The file of those rules.
    pub ttl_file: Option<PathBuf>,
}

/// Where and how the data is kept.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StorageConfig {
    /// The folder that holds log, state, snapshots and identity.
    pub path: PathBuf,
    /// Log entries after which a snapshot is taken and the log purged.
    pub snapshot_entries: u64,
    /// Bytes of log after which a snapshot is taken and the log purged.
    pub snapshot_bytes: u64,
    /// For how long after an upgrade the version before can be gone back to.
    pub downgrade_window: Duration,
    /// Where a Pushgateway has stored what a new folder is to begin with.
    pub persistence_file: Option<PathBuf>,
}

/// The other replicas, and how this one meets them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClusterConfig {
    /// `host:port` to listen on for other replicas.
    pub listen_address: String,
    /// `host:port` under which they reach this one; empty: made from the listen address.
    pub advertise_address: String,
    /// `host:port`s of peers.
    pub join: Vec<String>,
    /// How many replicas form a new cluster; 0: never form one.
    pub bootstrap_expect: usize,
    /// How many voters the cluster is to have, where it does not know yet; 0: whoever joins votes.
    pub voters_expect: usize,
    /// After what time a voter that is gone gives its place to a replica of another name; zero: never.
    pub replace_after: Duration,
    /// How often the leader shows that it is there.
    pub heartbeat_interval: Duration,
    /// How long followers wait for that.
    pub election_timeout: Duration,
    /// After what time a member that is gone is removed; zero: never.
    pub dead_member_timeout: Duration,
    /// Voters that are left by that in any case.
    pub voters_min: usize,
    /// Whether a replica that was removed joins anew when it is started again.
    pub rejoin: bool,
    /// Replicas of another one are strangers.
    pub label: String,
    /// How replicas prove that they belong together; `None`: they do not.
    pub(crate) tls: Option<crate::tls::peers::PeerSettings>,
    /// How long requests are still taken after the load balancer was told to go elsewhere.
    pub shutdown_delay: Duration,
}

/// What a read promises that does not say what it wants.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ReadConfig {
    /// Whether it may be older than what was acknowledged before it began.
    pub stale: bool,
    /// How old it may be at most, then.
    pub max_staleness: Duration,
    /// When it must have begun; then 503.
    pub timeout: Duration,
}

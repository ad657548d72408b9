//! The composition root: binds the listeners, starts the replica, serves, and shuts down gracefully.

mod audit;
mod drain;
mod inherited;
mod listen;
mod telemetry;

use std::fs::Permissions;
use std::io;
use std::net::SocketAddr;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use tokio::net::{TcpListener, UnixListener};
use tokio::task::{JoinHandle, JoinSet};
use tokio_util::sync::CancellationToken;

use self::drain::Drain;
use self::listen::{Listeners, bind};
pub use self::telemetry::start_telemetry;
use crate::config::{
    ClusterConfig, Config, PushConfig, ReadConfig, SelfMetrics, StorageConfig, WebConfig,
    split_host_port,
};
use crate::limits::{FILES_RESERVED, Limits};
use crate::raft::{self, Replica};
use crate::telemetry::{BuildInfo, Metrics, trace};
use crate::time::clock::{Clock, UnixNanos};
use crate::{grpc, http};

/// The name of the Unix socket for `ctl`, in the data directory.
const SOCKET: &str = "ctl.sock";

/// Why the server could not start, or had to stop.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// A listen address cannot be used.
    #[error("cannot listen on {address}: {source} ({flag})")]
    Listen {
        /// The configured address.
        address: String,
        /// The flag that set the address.
        flag: &'static str,
        /// The operating system's error.
        source: io::Error,
    },
    /// The sockets from systemd socket activation are missing or unusable.
    #[error("{0} (--web.systemd-socket)")]
    Inherited(String),
    /// The TTL rules cannot be loaded.
    #[error("{0} (--ttl.config.file)")]
    TtlRules(String),
    /// The web configuration, the authorization file or the limits per job cannot be loaded.
    #[error("{0}")]
    Access(String),
    /// The data directory's path, next to the persistence file, is an existing file.
    #[error(
        "cannot create the data directory {} next to --persistence.file: a file with that name \
         exists, perhaps this program; choose another directory with --storage.path", .0.display()
    )]
    FolderIsFile(PathBuf),
    /// The audit log cannot be opened.
    #[error("cannot open the audit log {path}: {source} (--audit.log)")]
    Audit {
        /// The configured path.
        path: String,
        /// The operating system's error.
        source: io::Error,
    },
    /// The certificate, key, CA or secret file for TLS between replicas cannot be loaded.
    #[error("TLS between replicas: {0}")]
    PeerTls(String),
    /// The replica cannot start or has failed.
    #[error(transparent)]
    Replica(Box<dyn std::error::Error + Send + Sync>),
}

impl From<raft::Error> for Error {
    fn from(err: raft::Error) -> Self {
        Error::Replica(Box::new(err))
    }
}

/// A gateway whose listeners are bound and whose replica has started or is starting.
pub struct Server {
    listeners: Listeners,
    replica: Replica,
    peers: Option<PeerServer>,
    http: http::Options,
    metrics: Metrics,
    drain: Drain,
}

/// The gRPC server for other replicas and `ctl`.
struct PeerServer {
    serving: JoinHandle<()>,
    stop: CancellationToken,
    /// The Unix socket's path. Not removed at exit, since that could block forever on a hung disk.
    socket: Option<PathBuf>,
}

impl PeerServer {
    fn serve_tcp(
        (listener, address): (TcpListener, SocketAddr),
        security: grpc::PeerSecurity,
        service: raft::Service,
    ) -> Self {
        tracing::info!(address = %address, "listening for other replicas");
        let stop = CancellationToken::new();
        let serving = tokio::spawn(grpc::serve(listener, security, service, stop.clone()));
        PeerServer { serving, stop, socket: None }
    }

    /// Serves on a Unix socket, for a standalone replica. Returns `None` with a warning if the socket
    /// cannot be created, as on a file system without sockets.
    fn serve_unix(data_dir: &Path, service: raft::Service) -> Option<Self> {
        let path = std::path::absolute(data_dir).ok()?.join(SOCKET);
        // Remove a stale socket. The directory is locked, so no other process listens on it.
        let _absent = std::fs::remove_file(&path);
        let restrict_to_owner = |listener| {
            std::fs::set_permissions(&path, Permissions::from_mode(0o600)).map(|()| listener)
        };
        match UnixListener::bind(&path).and_then(restrict_to_owner) {
            Ok(listener) => {
                let stop = CancellationToken::new();
                let serving = tokio::spawn(grpc::serve_unix(listener, service, stop.clone()));
                Some(PeerServer { serving, stop, socket: Some(path) })
            }
            Err(err) => {
                let path = path.display();
                tracing::warn!(%path, err = %err, "cannot create the socket for `ctl`; it will need --web.enable-admin-api");
                None
            }
        }
    }

    async fn stop(self) {
        self.stop.cancel();
        // The task stops within a bounded time, and the panic hook has already logged any panic.
        let _ended = self.serving.await;
    }
}

impl Server {
    /// Binds every listener and starts the replica from disk. A standalone replica is ready when
    /// this returns; a clustered one reports not ready until it has reached its peers.
    pub async fn bind(config: Config) -> Result<Server, Error> {
        Server::bind_boxed(config).await
    }

    /// Boxed for the same reason as [`Server::serve`].
    #[inline(never)]
    fn bind_boxed(config: Config) -> BoxFuture<'static, Result<Server, Error>> {
        Box::pin(Server::assemble(config))
    }

    async fn assemble(config: Config) -> Result<Server, Error> {
        let Config {
            web,
            push,
            storage,
            cluster,
            name,
            read,
            mut limits,
            log: _,
            audit,
            flags,
            notes,
        } = config;
        for note in notes {
            tracing::info!(detail = note, "note on the persistence flags");
        }
        limits.connections = cap_connections(raise_open_file_limit(), limits.connections);
        let metrics = Metrics::new();
        let guard =
            http::AccessGuard::open(web.config_file.clone(), web.auth_file.clone(), &metrics)
                .map_err(Error::Access)?;
        let listeners = Listeners::open(&web).await?;
        let peer_listener = match &cluster {
            Some(cluster) => Some(bind(&cluster.listen_address, "--cluster.listen-address").await?),
            None => None,
        };
        let started = Clock::System.now();
        let mut http = http_options(web, &push, read, flags, limits.clone(), started);
        http.ttl = http::TtlRules::open(push.ttl_default, push.ttl_file.as_deref(), &metrics)
            .map_err(Error::TtlRules)?;
        http.job_limits =
            http::JobLimitRules::open(&http.flags, &metrics).map_err(Error::Access)?;
        http.otlp = http::OtlpRules::from_flags(&http.flags).map_err(Error::Access)?;
        http.guard = guard;
        let data_dir = storage.path.clone();
        let drain = Drain::new(cluster.as_ref().map_or(Duration::ZERO, |c| c.shutdown_delay));
        let configured_name = name.clone();
        let name = name.unwrap_or_else(host_name);
        let tls = cluster.as_ref().and_then(|cluster| cluster.tls.as_ref());
        let security = grpc::PeerSecurity::for_replica(tls, &metrics).map_err(Error::PeerTls)?;
        import_pushgateway_file(&storage, &name)?;
        let cluster = cluster.map(|cluster| {
            let port = peer_listener.as_ref().map_or(0, |(_, address)| address.port());
            (advertised_address(&cluster, port), cluster)
        });
        let mut options = replica_options(storage, cluster, name, limits, &metrics, &security);
        options.run.job_limits = http.job_limits.lookup();
        let (replica, resume) = Replica::prepare(options).await?;
        warn_on_name_mismatch(&replica, configured_name, &data_dir);
        trace::set_replica_name(replica.name());
        audit::start(&audit, replica.name())?;
        let service = raft::Service::new(replica.clone());
        let peers = match peer_listener {
            Some(listener) => Some(PeerServer::serve_tcp(listener, security, service)),
            None => PeerServer::serve_unix(&data_dir, service),
        };
        http.socket = peers.as_ref().and_then(|peers| peers.socket.clone());
        resume.await?;
        Ok(Server { listeners, replica, peers, http, metrics, drain })
    }

    /// The addresses that the server listens on.
    pub fn addrs(&self) -> Vec<SocketAddr> {
        self.listeners.addresses()
    }

    /// Serves until `shutdown` completes, a client requests a shutdown, or the replica fails. Then
    /// finishes in-flight requests and flushes everything to disk.
    pub async fn run(self, shutdown: impl Future<Output = ()>) -> Result<(), Error> {
        let quit = CancellationToken::new();
        let mut serving = self.serve(quit.clone());
        tokio::select! {
            result = &mut serving => return result,
            () = shutdown => quit.cancel(),
        }
        serving.await
    }

    /// Boxed and not generic, so that the HTTP stack is compiled in the library, not in its caller.
    #[inline(never)]
    fn serve(self, quit: CancellationToken) -> BoxFuture<'static, Result<(), Error>> {
        Box::pin(self.serve_until(quit))
    }

    async fn serve_until(self, quit: CancellationToken) -> Result<(), Error> {
        let Server { listeners, replica, peers, http: options, metrics, drain } = self;
        let stop = CancellationToken::new();
        let limits = options.limits.clone();
        let app = http::App::new(options, replica.clone(), metrics, quit.clone());

        let mut serving = JoinSet::new();
        if let Some(listener) = listeners.internal {
            tracing::info!(address = %listener, "listening for probes");
            serving.spawn(http::serve_internal(listener, app.clone(), stop.clone()));
        }
        for listener in listeners.clients {
            tracing::info!(address = %listener, "listening");
            let (app, limits, stop) = (app.clone(), limits.clone(), stop.clone());
            serving.spawn(async move { http::serve(listener, app, &limits, stop).await });
        }
        let failure = tokio::select! {
            () = quit.cancelled() => None,
            err = replica.failed() => Some(err),
        };
        if failure.is_none() {
            drain.run(&replica).await;
        }
        tracing::info!("stopping: finishing in-flight requests");
        stop.cancel();
        while serving.join_next().await.is_some() {}
        if let Some(peers) = peers {
            peers.stop().await;
        }
        let closed = replica.shutdown().await;
        if closed.is_ok() {
            tracing::info!("stopped");
        }
        failure.map_or(closed, Err).map_err(Error::from)
    }
}

/// Raises the soft limit on open files to the hard limit, and returns the resulting limit. The soft
/// limit usually defaults to 1024, for programs that cannot handle more.
fn raise_open_file_limit() -> u64 {
    let Rlimit { maximum, .. } = getrlimit(Resource::Nofile);
    if let Err(err) = setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum }) {
        tracing::debug!(err = %err, "cannot raise the open file limit");
    }
    getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX)
}

/// Lowers the connection limit to fit the open file limit. Descriptors must remain for the Raft log,
/// which stops the process if it cannot create a file.
fn cap_connections(open_files: u64, configured: usize) -> usize {
    let left = open_files - FILES_RESERVED.min(open_files / 2);
    let fit = usize::try_from(left).unwrap_or(usize::MAX);
    if fit < configured {
        tracing::warn!(
            connections = fit,
            open_files,
            "the open file limit is too low for --limits.connections, so fewer connections are \
             accepted: raise it (ulimit -n, or LimitNOFILE= in systemd), or lower the flag"
        );
    }
    configured.min(fit)
}

/// Warns if the name stored in the data directory differs from `--cluster.name`.
fn warn_on_name_mismatch(replica: &Replica, configured: Option<String>, data_dir: &Path) {
    let stored = replica.name();
    if let Some(configured) = configured.filter(|configured| *configured != stored) {
        tracing::warn!(
            path = %data_dir.display(),
            %configured,
            %stored,
            "ignoring --cluster.name: the data directory stores another name; volumes may be swapped, \
             or the directory was created or restored without the flag"
        );
    }
}

/// Imports the Pushgateway's persistence file, if one is configured and the data directory is new.
fn import_pushgateway_file(storage: &StorageConfig, name: &str) -> Result<(), Error> {
    let Some(file) = &storage.persistence_file else { return Ok(()) };
    if storage.path.is_file() && storage.path.parent() == file.parent() {
        return Err(Error::FolderIsFile(storage.path.clone()));
    }
    let import = || raft::offline::import_persistence_file(file, &storage.path, name);
    let imported = tokio::task::block_in_place(import);
    if let Some(imported) = imported.map_err(|err| Error::Replica(Box::new(err)))? {
        let (groups, series) = (imported.summary.groups, imported.summary.series);
        tracing::info!(
            file = %file.display(),
            groups,
            series,
            "imported the Pushgateway's persistence file; the file can be deleted, but keep \
             --persistence.file unless --storage.path is set: it locates the data directory"
        );
    }
    Ok(())
}

/// Returns the address at which other replicas reach this one.
fn advertised_address(cluster: &ClusterConfig, port: u16) -> String {
    if !cluster.advertise_address.is_empty() {
        return cluster.advertise_address.clone();
    }
    let host = match split_host_port(&cluster.listen_address) {
        Ok((host, _)) if !["", "0.0.0.0", "::"].contains(&host) => host.to_owned(),
        _ => host_name(),
    };
    if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") }
}

/// Raft timing without cluster flags. It matters only if the data directory lists other members.
const STANDALONE_TIMING: raft::Timing =
    raft::Timing { heartbeat: Duration::from_millis(100), election: Duration::from_millis(800) };

/// Builds the Raft options. `cluster` holds the advertised address and the cluster settings.
fn replica_options(
    storage: StorageConfig,
    cluster: Option<(String, ClusterConfig)>,
    name: String,
    limits: Limits,
    metrics: &Metrics,
    security: &grpc::PeerSecurity,
) -> raft::Options {
    let StorageConfig { path, snapshot_entries, snapshot_bytes, downgrade_window, .. } = storage;
    let timing = cluster.as_ref().map_or(STANDALONE_TIMING, |(_, cluster)| raft::Timing {
        heartbeat: cluster.heartbeat_interval,
        election: cluster.election_timeout,
    });
    let voters = cluster.as_ref().map(|(_, cluster)| raft::VoterPolicy {
        expect: cluster.voters_expect,
        replace_after: Some(cluster.replace_after).filter(|after| !after.is_zero()),
    });
    let clean_up = cluster.as_ref().map(|(_, cluster)| raft::CleanUp {
        after: cluster.dead_member_timeout,
        voters_min: cluster.voters_min,
    });
    raft::Options {
        storage: raft::StorageOptions {
            path,
            name,
            disk_free_min: limits.disk_free_bytes,
            #[cfg(test)]
            log_driver: None,
        },
        cluster: cluster.map(|(address, cluster)| raft::ClusterOptions {
            address,
            join: cluster.join,
            expect: cluster.bootstrap_expect,
            rejoin: cluster.rejoin,
            label: cluster.label,
        }),
        run: raft::RunOptions {
            transport: Arc::new(grpc::TcpTransport::new(security.clone())),
            timing,
            voters: voters.unwrap_or_default(),
            clean_up: clean_up.filter(|clean_up| !clean_up.after.is_zero()),
            snapshots: raft::SnapshotPolicy { entries: snapshot_entries, bytes: snapshot_bytes },
            downgrade_window,
            limits,
            job_limits: None,
            clock: Clock::System,
            metrics: metrics.clone(),
        },
    }
}

/// Returns the host name, which is the replica's default name at its first start.
fn host_name() -> String {
    rustix::system::uname().nodename().to_string_lossy().into_owned()
}

fn http_options(
    web: WebConfig,
    push: &PushConfig,
    read: ReadConfig,
    flags: std::collections::BTreeMap<String, String>,
    limits: Limits,
    started: UnixNanos,
) -> http::Options {
    let WebConfig {
        listen_addresses: _,
        config_file: _,
        auth_file: _,
        systemd_socket: _,
        internal_listen_address: _,
        telemetry_path,
        external_url,
        route_prefix,
        enable_lifecycle,
        enable_admin_api,
        self_metrics,
    } = web;
    let PushConfig { check_consistency, utf8_names, .. } = *push;
    // `PushConfig` is public and exhaustive, so newer flags are read from their values.
    let is_set = |flag: &str, value: &str| flags.get(flag).is_some_and(|set| set == value);
    http::Options {
        telemetry_path,
        route_prefix,
        external_url,
        enable_lifecycle,
        enable_admin_api,
        utf8_names,
        openmetrics: is_set("push.openmetrics", "true"),
        strip_timestamps: is_set("push.timestamps", "strip"),
        add: http::AddRules::from_flags(&flags, &limits),
        otlp: None,
        consistency_check: check_consistency,
        inline_self_metrics: self_metrics == SelfMetrics::Inline,
        stale_reads: read.stale,
        max_staleness: read.max_staleness,
        read_timeout: read.timeout,
        guard: None,
        socket: None,
        ttl: http::TtlRules::default(),
        flags,
        build: BuildInfo::current(),
        started,
        limits,
        job_limits: http::JobLimitRules::default(),
    }
}

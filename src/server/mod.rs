//! The composition root: binds the listeners, starts the replica, serves, and stops in order.

mod audit;
mod inherited;
mod listen;
mod telemetry;

use std::fs::Permissions;
use std::future::Future;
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

use self::listen::{Listeners, bind};
pub use self::telemetry::start_telemetry;
use crate::config::{
    ClusterConfig, Config, PushConfig, ReadConfig, SelfMetrics, StorageConfig, WebConfig,
    split_host_port,
};
use crate::grpc;
use crate::http;
use crate::limits::{FILES_RESERVED, Limits};
use crate::raft::{self, Replica};
use crate::telemetry::{BuildInfo, Metrics, trace};
use crate::time::clock::{Clock, UnixNanos};

/// The socket for operators' tools, in the storage folder.
const SOCKET: &str = "ctl.sock";

/// Why the server could not start, or had to stop.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// A listen address cannot be used.
    #[error("cannot listen on {address}: {source} ({flag})")]
    Listen {
        /// The address as given.
        address: String,
        /// The flag that gave it.
        flag: &'static str,
        /// What the system said.
        source: io::Error,
    },
    /// The sockets that systemd was to hand over cannot be used.
    #[error("{0} (--web.systemd-socket)")]
    Inherited(String),
    /// The rules for expiry cannot be read.
    #[error("{0} (--ttl.config.file)")]
    TtlRules(String),
    /// A file that says who gets in cannot be followed.
    #[error("{0}")]
    Access(String),
    /// A file has the name that the storage folder would get.
    #[error(
        "the data would be kept in a folder {} beside --persistence.file, but a file has that name, \
         perhaps this program: name another folder with --storage.path", .0.display()
    )]
    FolderIsFile(PathBuf),
    /// The audit log cannot be opened.
    #[error("cannot open the audit log {path}: {source} (--audit.log)")]
    Audit {
        /// As given.
        path: String,
        /// What the system said.
        source: io::Error,
    },
    /// The files of TLS between replicas cannot be used.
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

/// A gateway whose listeners are bound and whose state is recovered.
pub struct Server {
    listeners: Listeners,
    replica: Replica,
    peers: Option<PeerServer>,
    http: http::Options,
    metrics: Metrics,
    shutdown_delay: Duration,
}

/// What answers the other replicas and operators' tools.
struct PeerServer {
    serving: JoinHandle<()>,
    stop: CancellationToken,
    /// Stays when the process ends: to remove it may take for ever on a disk that does not answer.
    socket: Option<PathBuf>,
}

impl PeerServer {
    fn at_port(
        (listener, address): (TcpListener, SocketAddr),
        security: grpc::Security,
        service: raft::Service,
    ) -> Self {
        tracing::info!(address = %address, "listening for other replicas");
        let stop = CancellationToken::new();
        let serving = tokio::spawn(grpc::serve(listener, security, service, stop.clone()));
        PeerServer { serving, stop, socket: None }
    }

    /// A replica without others is reached by its own machine only. It can do without, as on a file
    /// system that has no sockets.
    fn at_socket(folder: &Path, service: raft::Service) -> Option<Self> {
        let path = std::path::absolute(folder).ok()?.join(SOCKET);
        // Of the process before: the folder is locked, so nobody else listens there.
        let _absent = std::fs::remove_file(&path);
        let private = |listener| {
            std::fs::set_permissions(&path, Permissions::from_mode(0o600)).map(|()| listener)
        };
        match UnixListener::bind(&path).and_then(private) {
            Ok(listener) => {
                let stop = CancellationToken::new();
                let serving = tokio::spawn(grpc::serve_here(listener, service, stop.clone()));
                Some(PeerServer { serving, stop, socket: Some(path) })
            }
            Err(err) => {
                let path = path.display();
                tracing::warn!(%path, err = %err, "no socket for `ctl`: it needs the admin API");
                None
            }
        }
    }

    async fn stop(self) {
        self.stop.cancel();
        // It ends within a bound; a panic of it has already been reported.
        let _ended = self.serving.await;
    }
}

impl Server {
    /// Binds every listener and recovers the state from disk. A gateway without other replicas can
    /// be served when this returns; one with others says that it is not ready until they are there.
    pub async fn bind(config: Config) -> Result<Server, Error> {
        Server::bind_boxed(config).await
    }

    /// See [`Server::serve`].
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
            tracing::info!("{note}");
        }
        limits.connections = connections_within(open_files_max(), limits.connections);
        let metrics = Metrics::new();
        let guard = http::Guard::open(web.config_file.clone(), web.auth_file.clone(), &metrics)
            .map_err(Error::Access)?;
        let listeners = Listeners::open(&web).await?;
        let peer_listener = match &cluster {
            Some(cluster) => Some(bind(&cluster.listen_address, "--cluster.listen-address").await?),
            None => None,
        };
        let clock = Clock::System;
        let mut http = http_options(web, &push, read, flags, limits.clone(), clock.now());
        http.ttl = http::TtlRules::open(push.ttl_default, push.ttl_file.as_deref(), &metrics)
            .map_err(Error::TtlRules)?;
        http.guard = guard;
        let folder = storage.path.clone();
        let shutdown_delay = cluster.as_ref().map_or(Duration::ZERO, |c| c.shutdown_delay);
        let asked_name = name.clone();
        let name = name.unwrap_or_else(host_name);
        let tls = cluster.as_ref().and_then(|cluster| cluster.tls.as_ref());
        let security = grpc::Security::of_replica(tls, &metrics).map_err(Error::PeerTls)?;
        take_over(&storage, &name)?;
        let cluster = cluster.map(|cluster| {
            let port = peer_listener.as_ref().map_or(0, |(_, address)| address.port());
            (advertised(&cluster, port), cluster)
        });
        let (replica, resume) =
            Replica::prepare(replica_options(storage, cluster, name, limits, &metrics, &security))
                .await?;
        tell_name(&replica, asked_name, &folder);
        trace::name_replica(replica.name());
        audit::start(&audit, replica.name())?;
        let service = raft::Service::new(replica.clone());
        let peers = match peer_listener {
            Some(listener) => Some(PeerServer::at_port(listener, security, service)),
            None => PeerServer::at_socket(&folder, service),
        };
        http.socket = peers.as_ref().and_then(|peers| peers.socket.clone());
        resume.await?;
        Ok(Server { listeners, replica, peers, http, metrics, shutdown_delay })
    }

    /// The addresses that the server listens on.
    pub fn addrs(&self) -> Vec<SocketAddr> {
        self.listeners.addresses()
    }

    /// Serves until `shutdown` completes, a client asks for it, or the replica fails; then finishes
    /// what was accepted and brings everything to the disk.
    pub async fn run(self, shutdown: impl Future<Output = ()>) -> Result<(), Error> {
        let asked = CancellationToken::new();
        let mut serving = self.serve(asked.clone());
        tokio::select! {
            result = &mut serving => return result,
            () = shutdown => asked.cancel(),
        }
        serving.await
    }

    /// Boxed and not generic, so that the HTTP stack is compiled with the library, and not after it with the
    /// caller.
    #[inline(never)]
    fn serve(self, asked: CancellationToken) -> BoxFuture<'static, Result<(), Error>> {
        Box::pin(self.serve_until(asked))
    }

    async fn serve_until(self, asked: CancellationToken) -> Result<(), Error> {
        let Server { listeners, replica, peers, http: options, metrics, shutdown_delay } = self;
        let stop = CancellationToken::new();
        let limits = options.limits.clone();
        let app = http::App::new(options, replica.clone(), metrics, asked.clone());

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
            () = asked.cancelled() => None,
            err = replica.failed() => Some(err),
        };
        if failure.is_none() {
            retire(&replica, shutdown_delay).await;
        }
        tracing::info!("stopping: finishing what was accepted");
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

/// How many files this process may open, once it has raised the soft limit as far as it can. That is
/// mostly 1024 for the sake of programs that are not made for more.
fn open_files_max() -> u64 {
    let Rlimit { maximum, .. } = getrlimit(Resource::Nofile);
    if let Err(err) = setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum }) {
        tracing::debug!(err = %err, "cannot raise the limit of open files");
    }
    getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX)
}

/// How many of the wanted connections clients can have. They must leave files to the log, which stops
/// the process when it cannot begin a new one.
fn connections_within(open_files: u64, wanted: usize) -> usize {
    let left = open_files - FILES_RESERVED.min(open_files / 2);
    let fit = usize::try_from(left).unwrap_or(usize::MAX);
    if fit < wanted {
        tracing::warn!(
            connections = fit,
            open_files,
            "fewer clients can be connected than --limits.connections says: let the process open more \
             files (ulimit -n, or LimitNOFILE= of systemd), or lower the flag"
        );
    }
    wanted.min(fit)
}

/// Warns where the folder has another name than the flag gives.
fn tell_name(replica: &Replica, asked: Option<String>, folder: &Path) {
    let kept = replica.name();
    if let Some(asked) = asked.filter(|asked| *asked != kept) {
        tracing::warn!(
            path = %folder.display(),
            "--cluster.name is {asked}, but the storage folder is that of {kept}, and the name {kept} \
             holds: volumes may be swapped, or the folder was first started or restored without that flag"
        );
    }
}

/// Takes what a Pushgateway has left, if this is the first start in its place.
fn take_over(storage: &StorageConfig, name: &str) -> Result<(), Error> {
    let Some(file) = &storage.persistence_file else { return Ok(()) };
    if storage.path.is_file() && storage.path.parent() == file.parent() {
        return Err(Error::FolderIsFile(storage.path.clone()));
    }
    let inherit = || raft::offline::inherit(file, &storage.path, name);
    let made = tokio::task::block_in_place(inherit);
    if let Some(made) = made.map_err(|err| Error::Replica(Box::new(err)))? {
        let (groups, series) = (made.facts.groups, made.facts.series);
        tracing::info!(
            file = %file.display(),
            groups,
            series,
            "took over what the Pushgateway had stored; its file can go, the flag still says where the \
             data is unless --storage.path does"
        );
    }
    Ok(())
}

/// Hands over the lead, and gives the load balancer time to send its requests elsewhere.
async fn retire(replica: &Replica, delay: Duration) {
    if replica.retire().await && !delay.is_zero() {
        tracing::info!(
            seconds = delay.as_secs_f64(),
            "not ready any more: waiting for the load balancer"
        );
        tokio::time::sleep(delay).await;
    }
}

/// Where the other replicas reach this one.
fn advertised(cluster: &ClusterConfig, port: u16) -> String {
    if !cluster.advertise_address.is_empty() {
        return cluster.advertise_address.clone();
    }
    let host = match split_host_port(&cluster.listen_address) {
        Ok((host, _)) if !["", "0.0.0.0", "::"].contains(&host) => host.to_owned(),
        _ => host_name(),
    };
    if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") }
}

/// How fast a replica without others elects itself, should its disk know of some.
const TIMING_ALONE: raft::Timing =
    raft::Timing { heartbeat: Duration::from_millis(100), election: Duration::from_millis(800) };

fn replica_options(
    storage: StorageConfig,
    cluster: Option<(String, ClusterConfig)>,
    name: String,
    limits: Limits,
    metrics: &Metrics,
    security: &grpc::Security,
) -> raft::Options {
    let StorageConfig { path, snapshot_entries, snapshot_bytes, downgrade_window, .. } = storage;
    let timing = cluster.as_ref().map_or(TIMING_ALONE, |(_, cluster)| raft::Timing {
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
            by_hand: None,
        },
        cluster: cluster.map(|(address, cluster)| raft::ClusterOptions {
            address,
            join: cluster.join,
            expect: cluster.bootstrap_expect,
            rejoin: cluster.rejoin,
            label: cluster.label,
        }),
        run: raft::RunOptions {
            transport: Arc::new(grpc::Tcp(security.clone())),
            timing,
            voters: voters.unwrap_or_default(),
            clean_up: clean_up.filter(|clean_up| !clean_up.after.is_zero()),
            snapshots: raft::SnapshotPolicy { entries: snapshot_entries, bytes: snapshot_bytes },
            downgrade_window,
            limits,
            clock: Clock::System,
            metrics: metrics.clone(),
        },
    }
}

/// What this machine calls itself; names the replica at its first start.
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
    http::Options {
        telemetry_path,
        route_prefix,
        external_url,
        enable_lifecycle,
        enable_admin_api,
        utf8_names,
        checked: check_consistency,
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
    }
}

//! The simulated environment: replicas, their disks and clocks, and the recorded violations.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};
use tempfile::TempDir;
use tokio::time::Instant;

use super::disk::{Device, LogDriver, Process};
use super::dns::{Dns, to_name};
use super::net::SimNet;
use super::random::Random;
use super::run_log::log_event;
use crate::fencing::ClusterOptions;
use crate::group::{JobLimit, JobQuota};
use crate::limits::Limits;
use crate::peers::Timing;
use crate::quorum::slots::Policy as VoterPolicy;
use crate::raft::housekeeping::Policy;
use crate::recovery::data_dir;
use crate::replica::service::Service;
use crate::replica::start::Options;
use crate::replica::{Replica, running};
use crate::storage::power::{self, CrashKind};
use crate::storage::testing;
use crate::telemetry::Metrics;
use crate::time::clock::Clock;

pub(super) const NODES: usize = 3;
/// 2026-01-01, the initial time of all clocks.
const START_NANOS: i64 = 1_767_225_600_000_000_000;

/// A replica, running or not.
pub(super) struct Node {
    pub(super) name: &'static str,
    /// The replica's initial name, used to name its data directories.
    disk_prefix: &'static str,
    /// Its peer address.
    pub(super) address: String,
    /// Its `--cluster.join`.
    pub(super) join: Vec<String>,
    /// Its `--cluster.bootstrap-expect`.
    pub(super) expect: usize,
    pub(super) label: &'static str,
    pub(super) replica: Option<Replica>,
    pub(super) process: Process,
    pub(super) starts: u64,
    pub(super) clock: Arc<AtomicI64>,
    pub(super) device: Arc<Device>,
    pub(super) dns: Dns,
    pub(super) disk: PathBuf,
    /// Whether its disk was wiped or corrupted, which permits the process to fail.
    pub(super) is_corrupt: bool,
    /// When the replica was stopped, if it is down.
    pub(super) down_since: Option<Instant>,
    /// Its node id, once its disk holds a part of a cluster's log that is committed.
    pub(super) committed_id: Option<u64>,
}

impl Node {
    /// A replica that has not been started yet, with the default cluster flags.
    pub(super) fn new(
        name: &'static str,
        address: String,
        disk: PathBuf,
        random: &Arc<Random>,
    ) -> Node {
        Node {
            name,
            disk_prefix: name,
            address,
            join: (0..NODES).map(self::address).collect(),
            expect: NODES,
            label: "",
            replica: None,
            process: Process::new(disk.clone()),
            starts: 0,
            clock: Arc::new(AtomicI64::new(START_NANOS)),
            device: Arc::new(Device::new(Arc::clone(random))),
            disk,
            dns: Dns::default(),
            is_corrupt: false,
            down_since: None,
            committed_id: None,
        }
    }
}

/// The shared state of one run. Cheap to clone.
#[derive(Clone)]
pub(super) struct World {
    pub(super) random: Arc<Random>,
    pub(super) net: SimNet,
    /// The number of replicas that form the cluster.
    pub(super) size: usize,
    timing: Timing,
    inner: Arc<Inner>,
}

struct Inner {
    base: TempDir,
    started_at: Instant,
    nodes: Mutex<Vec<Node>>,
    violations: Mutex<Vec<String>>,
    order: AtomicU64,
    over: AtomicBool,
    /// Whether the operator has changed disks in a way that can break the invariants.
    tampered: AtomicBool,
    /// Whether copies of a disk were seen with conflicting logs.
    forked: AtomicBool,
    metrics: Metrics,
    snapshot_entries: u64,
}

pub(super) fn address(index: usize) -> String {
    format!("127.0.0.{}:1", index + 1)
}

impl World {
    pub(super) fn new(seed: u64) -> World {
        let random = Arc::new(Random::new(seed));
        let net = SimNet::new(Arc::clone(&random));
        let base = testing::temp_dir();
        let inner = Inner {
            base,
            started_at: Instant::now(),
            nodes: Mutex::default(),
            violations: Mutex::default(),
            order: AtomicU64::new(0),
            over: AtomicBool::new(false),
            tampered: AtomicBool::new(false),
            forked: AtomicBool::new(false),
            metrics: Metrics::new(),
            snapshot_entries: 10 + random.below(60),
        };
        let timing =
            Timing { heartbeat: Duration::from_millis(100), election: Duration::from_millis(400) };
        World { random, net, size: 0, timing, inner: Arc::new(inner) }.with_cluster(NODES, timing)
    }

    /// Replaces the replicas, before any has started.
    pub(super) fn with_cluster(self, size: usize, timing: Timing) -> World {
        let nodes = ["a", "b", "c", "d", "e"][..size].iter().enumerate().map(|(index, name)| {
            let disk = self.dir().join(format!("{name}-0"));
            let node = Node::new(name, address(index), disk, &self.random);
            Node { join: (0..size).map(address).collect(), expect: size, ..node }
        });
        *self.nodes() = nodes.collect();
        World { size, timing, ..self }
    }

    /// Gives the replicas DNS names instead of IP addresses, before any has started.
    pub(super) fn use_names(&self) {
        for node in self.nodes().iter_mut() {
            node.address = to_name(&node.address);
            node.join = node.join.iter().map(|address| to_name(address)).collect();
        }
    }

    pub(super) fn nodes(&self) -> MutexGuard<'_, Vec<Node>> {
        self.inner.nodes.lock()
    }

    /// How many replicas there are.
    pub(super) fn count(&self) -> usize {
        self.nodes().len()
    }

    /// Records that the operator has changed disks, so that some invariants no longer apply.
    pub(super) fn mark_tampered(&self) {
        self.inner.tampered.store(true, Ordering::Relaxed);
    }

    pub(super) fn mark_forked(&self) {
        self.inner.forked.store(true, Ordering::Relaxed);
    }

    pub(super) fn is_forked(&self) -> bool {
        self.inner.forked.load(Ordering::Relaxed)
    }

    pub(super) fn is_tampered(&self) -> bool {
        self.inner.tampered.load(Ordering::Relaxed)
    }

    /// The directory that contains all data directories.
    pub(super) fn dir(&self) -> &Path {
        self.inner.base.path()
    }

    /// Records the violation of an invariant.
    pub(super) fn add_violation(&self, what: impl Into<String>) {
        let what = what.into();
        log_event(format!("BROKEN: {what}"));
        self.inner.violations.lock().push(what);
    }

    pub(super) fn has_violations(&self) -> bool {
        !self.inner.violations.lock().is_empty()
    }

    /// The recorded violations.
    pub(super) fn violations(&self) -> Vec<String> {
        self.inner.violations.lock().clone()
    }

    /// Advances the logical clock that orders client operations, and returns its previous value.
    pub(super) fn tick(&self) -> u64 {
        self.inner.order.fetch_add(1, Ordering::Relaxed)
    }

    /// Whether clients and faults are to stop.
    pub(super) fn is_over(&self) -> bool {
        self.inner.over.load(Ordering::Relaxed) || self.has_violations()
    }

    pub(super) fn end(&self) {
        self.inner.over.store(true, Ordering::Relaxed);
    }

    /// The replica and its process, if it is running.
    pub(super) fn replica(&self, index: usize) -> Option<(Replica, Process)> {
        let nodes = self.nodes();
        let node = &nodes[index];
        node.replica.clone().filter(|_| node.process.is_alive()).map(|r| (r, node.process.clone()))
    }

    fn options(&self, node: &Node) -> Options {
        let cluster = ClusterOptions {
            host: None,
            node_name: String::new(),
            address: node.address.clone(),
            join: node.join.clone(),
            expect: node.expect,
            rejoin: true,
            label: node.label.to_owned(),
        };
        let by_hand = LogDriver::new(node.process.clone(), Arc::clone(&node.device));
        let storage = data_dir::Options {
            path: node.disk.clone(),
            name: node.name.to_owned(),
            disk_free_min: 0,
            log_driver: Some(by_hand),
        };
        let run = running::Options {
            fault_hook: None,
            transport: self.net.at(&node.address, &node.process, node.dns.resolver()),
            timing: self.timing,
            voters: VoterPolicy { expect: node.expect, replace_after: None },
            clean_up: None,
            snapshots: Policy { entries: self.inner.snapshot_entries, bytes: u64::MAX },
            downgrade_window: Duration::from_secs(2),
            limits: Limits::default(),
            // Never reached, but entries carry it.
            job_limits: Some(Arc::new(|_: &str| {
                let limit = JobLimit { max: 1 << 20, rule: None };
                JobQuota { groups: limit.clone(), series: limit }
            })),
            clock: Clock::Manual(Arc::clone(&node.clock)),
            metrics: self.inner.metrics.clone(),
        };
        Options { storage, cluster: Some(cluster), run }
    }

    /// Starts a stopped replica on its disk.
    pub(super) fn start(&self, index: usize) {
        let (options, process) = {
            let mut nodes = self.nodes();
            let node = &mut nodes[index];
            node.starts += 1;
            node.process = Process::new(node.disk.clone());
            node.down_since = None;
            std::fs::create_dir_all(&node.disk).unwrap();
            power::watch(&node.disk);
            log_event(format!("{} starts", node.name));
            (self.options(node), node.process.clone())
        };
        let world = self.clone();
        tokio::spawn(async move { world.run(index, options, process).await });
    }

    async fn run(self, index: usize, options: Options, process: Process) {
        let (replica, rest) = match Replica::prepare(options).await {
            Ok(prepared) => prepared,
            Err(err) => return self.on_failure(index, &process, &err.to_string()),
        };
        if !process.is_alive() {
            return;
        }
        let address = self.nodes()[index].address.clone();
        self.net.serve(&address, Service::new(replica.clone()), &process);
        self.nodes()[index].replica = Some(replica.clone());
        if let Err(err) = rest.await {
            return self.on_failure(index, &process, &err.to_string());
        }
        let err = replica.failed().await;
        self.on_failure(index, &process, &err.to_string());
    }

    /// Handles a process that failed by itself: a violation, unless its disk explains the failure.
    fn on_failure(&self, index: usize, process: &Process, why: &str) {
        // Ignore the errors of a process that was killed.
        if !process.is_alive() || self.inner.over.load(Ordering::Relaxed) && self.has_violations() {
            return;
        }
        let (name, spoiled) = {
            let nodes = self.nodes();
            (nodes[index].name, nodes[index].is_corrupt)
        };
        log_event(format!("{name} failed: {why}"));
        if self.is_tampered() && why.contains("after a restart, this replica rejoins the cluster") {
            return self.crash(index, CrashKind::Killed);
        }
        if !spoiled {
            self.add_violation(format!("{name} failed although its disk is intact: {why}"));
        }
        self.crash(index, CrashKind::Killed);
        // An operator would move the data directory away.
        self.wipe(index);
    }

    fn next_disk(&self, node: &Node) -> PathBuf {
        self.inner.base.path().join(format!("{}-{}", node.disk_prefix, node.starts))
    }

    /// Crashes a process. The next one gets what survives of its disk.
    pub(super) fn crash(&self, index: usize, cut: CrashKind) {
        let (replica, name, address) = {
            let mut nodes = self.nodes();
            let node = &mut nodes[index];
            if node.down_since.is_some() || node.starts == 0 {
                return;
            }
            let next = self.next_disk(node);
            power::cut(&node.disk, &next, cut, self.random.below(u64::MAX));
            node.process.kill();
            power::forget(&node.disk);
            node.disk = next;
            node.down_since = Some(Instant::now());
            (node.replica.take(), node.name, node.address.clone())
        };
        log_event(format!("{name} crashes ({cut:?})"));
        self.net.leave(&address);
        self.net.set_silent(&address, cut != CrashKind::Killed);
        if let Some(replica) = replica {
            // Shut down only to save CPU time.
            tokio::spawn(async move { replica.shutdown().await });
        }
    }

    /// Drops the replicas, which reference each other through the network.
    pub(super) fn close(&self) {
        for node in self.nodes().iter_mut() {
            self.net.leave(&node.address);
            node.replica = None;
        }
    }

    /// Schedules a crash after `operations` further disk operations.
    pub(super) fn arm(&self, index: usize, cut: CrashKind, operations: u64) {
        let nodes = self.nodes();
        let node = &nodes[index];
        if node.down_since.is_none() && node.process.is_alive() {
            log_event(format!("{} will crash after {operations} operations ({cut:?})", node.name));
            let next = self.next_disk(node);
            power::arm(&node.disk, &next, cut, self.random.below(u64::MAX), operations);
        }
    }

    /// Ends all faults and starts the stopped replicas.
    pub(super) fn clear_faults(&self) {
        self.net.clear_faults();
        for index in 0..self.count() {
            let down = {
                let node = &self.nodes()[index];
                power::disarm(&node.disk);
                node.device.stall(Duration::ZERO);
                node.device.set_fault(None);
                node.dns.set_fault(None);
                node.down_since.is_some()
            };
            if down {
                self.start(index);
            }
        }
    }

    /// Cleans up the processes whose scheduled crash has happened.
    pub(super) fn collect_dead(&self) {
        for index in 0..self.count() {
            let dead = {
                let nodes = self.nodes();
                nodes[index].down_since.is_none() && !nodes[index].process.is_alive()
            };
            if dead {
                self.crash(index, CrashKind::Killed);
            }
        }
    }

    /// Gives a stopped replica an empty disk.
    pub(super) fn wipe(&self, index: usize) {
        let mut nodes = self.nodes();
        let node = &mut nodes[index];
        log_event(format!("{} gets a new disk", node.name));
        node.disk = self.inner.base.path().join(format!("{index}-{}-new", node.starts));
        node.is_corrupt = true;
        node.committed_id = None;
    }

    /// Corrupts the disk of a stopped replica.
    pub(super) fn corrupt(&self, index: usize) {
        let mut nodes = self.nodes();
        let node = &mut nodes[index];
        let what = power::corrupt_random_file(&node.disk, self.random.below(u64::MAX));
        log_event(format!("{}: {}", node.name, what.unwrap_or_default()));
        node.is_corrupt = true;
        node.committed_id = None;
    }

    /// The virtual time since the start of the run.
    pub(super) fn elapsed(&self) -> Duration {
        self.inner.started_at.elapsed()
    }
}

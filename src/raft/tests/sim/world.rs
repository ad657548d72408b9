//! Three replicas, their disks, and what happens to them.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};
use tempfile::TempDir;
use tokio::time::Instant;

use super::disk::{HandsOn, Life, Pace};
use super::net::{SimNet, Weather};
use super::random::Random;
use super::story::tell;
use crate::limits::Limits;
use crate::raft::members::places::Policy as VoterPolicy;
use crate::raft::node::engine::Timing;
use crate::raft::node::housekeeping::Policy;
use crate::raft::node::running;
use crate::raft::node::state::ClusterOptions;
use crate::raft::recovery::folder;
use crate::raft::replica::Replica;
use crate::raft::service::Service;
use crate::raft::start::options::Options;
use crate::storage::power::{self, Cut};
use crate::storage::testing;
use crate::telemetry::Metrics;
use crate::time::clock::Clock;

pub(super) const NODES: usize = 3;
/// 2026-01-01, where all clocks begin.
const BEGIN_NANOS: i64 = 1_767_225_600_000_000_000;

/// A replica, running or not.
pub(super) struct Node {
    pub(super) name: &'static str,
    /// What its disks are called: the name that it had at first.
    home: &'static str,
    /// Where others reach it.
    pub(super) address: String,
    /// Its `--cluster.join`.
    pub(super) join: Vec<String>,
    /// Its `--cluster.bootstrap-expect`.
    pub(super) expect: usize,
    pub(super) label: &'static str,
    pub(super) replica: Option<Replica>,
    pub(super) life: Life,
    pub(super) lives: u64,
    pub(super) clock: Arc<AtomicI64>,
    pub(super) pace: Arc<Pace>,
    pub(super) disk: PathBuf,
    /// Whether its disk was damaged, so that it may give it up.
    pub(super) spoiled: bool,
    /// Since when it does not run.
    pub(super) down_since: Option<Instant>,
    /// Its node id, once its disk holds a part of a cluster's log that is committed.
    pub(super) known_as: Option<u64>,
}

impl Node {
    /// One that has not been started yet, with the list and the number that all have at first.
    pub(super) fn new(
        name: &'static str,
        address: String,
        disk: PathBuf,
        random: &Arc<Random>,
    ) -> Node {
        Node {
            name,
            home: name,
            address,
            join: (0..NODES).map(self::address).collect(),
            expect: NODES,
            label: "",
            replica: None,
            life: Life::new(disk.clone()),
            lives: 0,
            clock: Arc::new(AtomicI64::new(BEGIN_NANOS)),
            pace: Arc::new(Pace::new(Arc::clone(random))),
            disk,
            spoiled: false,
            down_since: None,
            known_as: None,
        }
    }
}

/// All of it. Cheap to clone.
#[derive(Clone)]
pub(super) struct World {
    pub(super) random: Arc<Random>,
    pub(super) net: SimNet,
    inner: Arc<Inner>,
}

struct Inner {
    base: TempDir,
    begun: Instant,
    nodes: Mutex<Vec<Node>>,
    broken: Mutex<Vec<String>>,
    order: AtomicU64,
    over: AtomicBool,
    /// Whether somebody has put together disks that explain broken promises.
    explained: AtomicBool,
    /// Whether copies of a disk were seen to have gone apart.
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
        let base = testing::scratch();
        let names = ["a", "b", "c"].into_iter().enumerate();
        let nodes: Vec<Node> = names
            .map(|(index, name)| {
                let disk = base.path().join(format!("{name}-0"));
                Node::new(name, address(index), disk, &random)
            })
            .collect();
        let inner = Inner {
            base,
            begun: Instant::now(),
            nodes: Mutex::new(nodes),
            broken: Mutex::default(),
            order: AtomicU64::new(0),
            over: AtomicBool::new(false),
            explained: AtomicBool::new(false),
            forked: AtomicBool::new(false),
            metrics: Metrics::new(),
            snapshot_entries: 10 + random.below(60),
        };
        World { random, net, inner: Arc::new(inner) }
    }

    pub(super) fn nodes(&self) -> MutexGuard<'_, Vec<Node>> {
        self.inner.nodes.lock()
    }

    /// How many replicas there are.
    pub(super) fn count(&self) -> usize {
        self.nodes().len()
    }

    /// From now on a promise may be broken by what somebody has done to the disks.
    pub(super) fn explain(&self) {
        self.inner.explained.store(true, Ordering::Relaxed);
    }

    pub(super) fn fork(&self) {
        self.inner.forked.store(true, Ordering::Relaxed);
    }

    pub(super) fn is_forked(&self) -> bool {
        self.inner.forked.load(Ordering::Relaxed)
    }

    pub(super) fn is_explained(&self) -> bool {
        self.inner.explained.load(Ordering::Relaxed)
    }

    /// What all disks are in.
    pub(super) fn folder(&self) -> &Path {
        self.inner.base.path()
    }

    /// A promise is broken.
    pub(super) fn broken(&self, what: impl Into<String>) {
        let what = what.into();
        tell(format!("BROKEN: {what}"));
        self.inner.broken.lock().push(what);
    }

    pub(super) fn is_broken(&self) -> bool {
        !self.inner.broken.lock().is_empty()
    }

    /// Which promises are broken.
    pub(super) fn all_broken(&self) -> Vec<String> {
        self.inner.broken.lock().clone()
    }

    /// The next place in the order of all that clients see.
    pub(super) fn next(&self) -> u64 {
        self.inner.order.fetch_add(1, Ordering::Relaxed)
    }

    /// Whether clients and faults are to stop.
    pub(super) fn is_over(&self) -> bool {
        self.inner.over.load(Ordering::Relaxed) || self.is_broken()
    }

    pub(super) fn end(&self) {
        self.inner.over.store(true, Ordering::Relaxed);
    }

    /// A replica that runs, if it does, and its life.
    pub(super) fn replica(&self, index: usize) -> Option<(Replica, Life)> {
        let nodes = self.nodes();
        let node = &nodes[index];
        node.replica.clone().filter(|_| node.life.goes_on()).map(|r| (r, node.life.clone()))
    }

    fn options(&self, node: &Node) -> Options {
        let cluster = ClusterOptions {
            address: node.address.clone(),
            join: node.join.clone(),
            expect: node.expect,
            rejoin: true,
            label: node.label.to_owned(),
        };
        let by_hand = HandsOn::new(node.life.clone(), Arc::clone(&node.pace));
        let storage = folder::Options {
            path: node.disk.clone(),
            name: node.name.to_owned(),
            disk_free_min: 0,
            by_hand: Some(by_hand),
        };
        let run = running::Options {
            transport: self.net.at(&node.address, &node.life),
            timing: Timing {
                heartbeat: Duration::from_millis(100),
                election: Duration::from_millis(400),
            },
            voters: VoterPolicy { expect: node.expect, replace_after: None },
            clean_up: None,
            snapshots: Policy { entries: self.inner.snapshot_entries, bytes: u64::MAX },
            downgrade_window: Duration::from_secs(2),
            limits: Limits { disk_free_bytes: 0, ..Limits::default() },
            clock: Clock::Manual(Arc::clone(&node.clock)),
            metrics: self.inner.metrics.clone(),
        };
        Options { storage, cluster: Some(cluster), run }
    }

    /// Starts a process on the disk of a replica that does not run.
    pub(super) fn start(&self, index: usize) {
        let (options, life) = {
            let mut nodes = self.nodes();
            let node = &mut nodes[index];
            node.lives += 1;
            node.life = Life::new(node.disk.clone());
            node.down_since = None;
            std::fs::create_dir_all(&node.disk).unwrap();
            power::watch(&node.disk);
            tell(format!("{} starts", node.name));
            (self.options(node), node.life.clone())
        };
        let world = self.clone();
        tokio::spawn(async move { world.run(index, options, life).await });
    }

    async fn run(self, index: usize, options: Options, life: Life) {
        let (replica, rest) = match Replica::prepare(options).await {
            Ok(prepared) => prepared,
            Err(err) => return self.gave_up(index, &life, &err.to_string()),
        };
        if !life.goes_on() {
            return;
        }
        let address = self.nodes()[index].address.clone();
        self.net.serve(&address, Service::new(replica.clone()), &life);
        self.nodes()[index].replica = Some(replica.clone());
        if let Err(err) = rest.await {
            return self.gave_up(index, &life, &err.to_string());
        }
        let err = replica.failed().await;
        self.gave_up(index, &life, &err.to_string());
    }

    /// A process ends by itself, which only a damaged disk explains.
    fn gave_up(&self, index: usize, life: &Life, why: &str) {
        // One that was ended from outside may say anything.
        if !life.goes_on() || self.inner.over.load(Ordering::Relaxed) && self.is_broken() {
            return;
        }
        let (name, spoiled) = {
            let nodes = self.nodes();
            (nodes[index].name, nodes[index].spoiled)
        };
        tell(format!("{name} gives up: {why}"));
        if self.is_explained() && why.contains("started again, this replica joins anew") {
            return self.end_process(index, Cut::Killed);
        }
        if !spoiled {
            self.broken(format!("{name} gave up with a disk that is in order: {why}"));
        }
        self.end_process(index, Cut::Killed);
        // An operator would move the folder away.
        self.wipe(index);
    }

    fn next_disk(&self, node: &Node) -> PathBuf {
        self.inner.base.path().join(format!("{}-{}", node.home, node.lives))
    }

    /// Ends a process; what is left of its disk is for the next one.
    pub(super) fn end_process(&self, index: usize, cut: Cut) {
        let (replica, name, address) = {
            let mut nodes = self.nodes();
            let node = &mut nodes[index];
            if node.down_since.is_some() || node.lives == 0 {
                return;
            }
            let next = self.next_disk(node);
            power::cut(&node.disk, &next, cut, self.random.below(u64::MAX));
            node.life.end();
            power::forget(&node.disk);
            node.disk = next;
            node.down_since = Some(Instant::now());
            (node.replica.take(), node.name, node.address.clone())
        };
        tell(format!("{name} ends ({cut:?})"));
        self.net.leave(&address);
        if let Some(replica) = replica {
            // Only so that it costs no more time.
            tokio::spawn(async move { replica.shutdown().await });
        }
    }

    /// Lets go of the replicas, which hold each other through the network.
    pub(super) fn close(&self) {
        for node in self.nodes().iter_mut() {
            self.net.leave(&node.address);
            node.replica = None;
        }
    }

    /// Has a process end in the middle of something that it does with its disk.
    pub(super) fn arm(&self, index: usize, cut: Cut, operations: u64) {
        let nodes = self.nodes();
        let node = &nodes[index];
        if node.down_since.is_none() && node.life.goes_on() {
            tell(format!("{} is to end after {operations} operations ({cut:?})", node.name));
            let next = self.next_disk(node);
            power::arm(&node.disk, &next, cut, self.random.below(u64::MAX), operations);
        }
    }

    /// Ends all faults, and starts what does not run.
    pub(super) fn calm_down(&self) {
        self.net.heal();
        self.net.set_weather(Weather::default());
        for index in 0..self.count() {
            let down = {
                let node = &self.nodes()[index];
                power::disarm(&node.disk);
                node.pace.stall(Duration::ZERO);
                node.down_since.is_some()
            };
            if down {
                self.start(index);
            }
        }
    }

    /// Ends the processes whose disk is gone.
    pub(super) fn collect_dead(&self) {
        for index in 0..self.count() {
            let dead = {
                let nodes = self.nodes();
                nodes[index].down_since.is_none() && !nodes[index].life.goes_on()
            };
            if dead {
                self.end_process(index, Cut::Killed);
            }
        }
    }

    /// Gives a replica that does not run a new disk.
    pub(super) fn wipe(&self, index: usize) {
        let mut nodes = self.nodes();
        let node = &mut nodes[index];
        tell(format!("{} gets a new disk", node.name));
        node.disk = self.inner.base.path().join(format!("{index}-{}-new", node.lives));
        node.spoiled = true;
        node.known_as = None;
    }

    /// Damages the disk of a replica that does not run.
    pub(super) fn spoil(&self, index: usize) {
        let mut nodes = self.nodes();
        let node = &mut nodes[index];
        let what = power::spoil(&node.disk, self.random.below(u64::MAX));
        tell(format!("{}: {}", node.name, what.unwrap_or_default()));
        node.spoiled = true;
        node.known_as = None;
    }

    /// How long it all took, as the replicas count time.
    pub(super) fn elapsed(&self) -> Duration {
        self.inner.begun.elapsed()
    }
}

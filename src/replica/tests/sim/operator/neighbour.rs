//! A second cluster beside the first, and addresses that move between the two.
//!
//! The property: a cluster with a quorum of intact disks, which no operator has replaced, accepts
//! pushes and serves every push that it acknowledged.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::{Instant, sleep};

use super::actions::newest_snapshot;
use super::{INTERVAL, REQUEST_TIMEOUT, contains_push};
use crate::group::RequestId;
use crate::group::change::Mutation;
use crate::recovery::offline::{RestoreOptions, restore};
use crate::replica::read::Consistency;
use crate::replica::tests::sim::clients::{group_states, is_ready};
use crate::replica::tests::sim::counters::addition;
use crate::replica::tests::sim::net::NetConditions;
use crate::replica::tests::sim::run_log::log_event;
use crate::replica::tests::sim::world::{NODES, Node, World, address};
use crate::replica::tests::sim::{
    FORMING, Failure, RunStats, assert_seeds, is_healthy, monitor, simulated, state, try_seeds,
    until,
};
use crate::replica::tests::{id, push};
use crate::storage::power::CrashKind;
use crate::storage::testing::copy_dir;

const SEEDS: u64 = 24;
/// How long a cluster with a quorum may take to serve: longer than every wait for a silent peer.
const SERVING: Duration = Duration::from_secs(30);
/// Pushes that the source of an unlabelled clone acknowledges before one of its own replicas moves. Without
/// any, a replica that has moved is indistinguishable from an old copy of one of the clone's disks.
const PUSHES_AT_FIRST: usize = 5;
const NAMES: [&str; NODES] = ["x", "y", "z"];

#[test]
#[ignore = "slow"]
fn a_cluster_with_a_quorum_serves_whatever_its_neighbour_does() {
    try_seeds(run, SEEDS);
}

/// The disks are cloned before one of them has recorded any entry as committed.
#[test]
#[ignore = "slow"]
fn a_disk_without_a_committed_entry_recognizes_its_clone() {
    assert_seeds(run, 415_858_487_393..415_858_487_394);
}

fn run(seed: u64) -> Result<RunStats, Failure> {
    simulated(seed, two_clusters)
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Origin {
    Unrelated,
    Restored,
    Cloned,
}

/// One of the two clusters.
#[derive(Clone)]
struct Side {
    world: World,
    replicas: Range<usize>,
    /// The pushes and additions that it acknowledged.
    acknowledged: Arc<Mutex<Vec<RequestId>>>,
}

impl Side {
    fn new(world: &World, replicas: Range<usize>) -> Side {
        Side { world: world.clone(), replicas, acknowledged: Arc::default() }
    }

    fn any(&self) -> usize {
        self.replicas.start + self.world.random.index(self.replicas.len())
    }

    fn running(&self) -> Vec<usize> {
        self.replicas.clone().filter(|at| self.world.nodes()[*at].down_since.is_none()).collect()
    }

    fn addresses(&self) -> Vec<String> {
        self.replicas.clone().map(|at| self.world.nodes()[at].address.clone()).collect()
    }

    fn is_ready(&self) -> bool {
        self.replicas.clone().all(|at| {
            self.world.replica(at).is_some_and(|(replica, _)| {
                let members = replica.status().members;
                let voters = members.iter().filter(|member| member.voter && member.follows());
                is_ready(&replica) && voters.count() == self.replicas.len()
            })
        })
    }

    /// Whether all replicas have applied all entries, and the membership has their current addresses.
    fn is_caught_up(&self) -> bool {
        let applied = |at| {
            let (replica, _) = self.world.replica(at)?;
            let status = replica.running().ok()?.raft.status();
            let members = status.members().nodes();
            let addresses = self.addresses();
            let has_current_addresses =
                members.into_iter().all(|(_, it)| addresses.contains(&it.address));
            status
                .applied
                .map(|id| id.index)
                .filter(|at| has_current_addresses && Some(*at) == status.last_index)
        };
        let first = applied(self.replicas.start);
        first.is_some() && self.replicas.clone().all(|at| applied(at) == first)
    }

    async fn push(&self, at: usize) -> bool {
        let Some((replica, process)) = self.world.replica(at) else { return false };
        let number = self.world.tick();
        let (id, change) = match number % 3 {
            0 => addition(number / 3),
            _ => (id(number), push(&format!("own{number}"), 1.0)),
        };
        let pushed =
            replica.propose(Mutation::new(id, change), Instant::now() + REQUEST_TIMEOUT).await;
        let is_acknowledged = pushed.is_ok() && process.is_alive();
        self.acknowledged.lock().extend(is_acknowledged.then_some(id));
        is_acknowledged
    }

    /// Whether a replica serves a read. The response must contain every acknowledged push.
    async fn read(&self, at: usize) -> bool {
        let Some((replica, _)) = self.world.replica(at) else { return false };
        let acknowledged = self.acknowledged.lock().clone();
        let read = replica.read(Consistency::Linearizable, Instant::now() + REQUEST_TIMEOUT).await;
        let Ok(groups) = read.map(|read| group_states(&read.view)) else { return false };
        if let Some(lost) = acknowledged.iter().find(|id| !contains_push(&groups, **id)) {
            self.world.add_violation(format!("replica {at} lacks the acknowledged push {lost:?}"));
        }
        true
    }

    async fn run_client(self) {
        while !self.world.is_over() {
            self.push(self.any()).await;
            sleep(self.world.random.millis(500, 4000)).await;
        }
    }

    /// Checks the property. Members wait by design if a serving copy has them in its join list.
    async fn check(&self, other: &Side) {
        let (world, running, start) = (&self.world, self.running(), Instant::now());
        let waits_for_copy = |at: &usize| {
            let reason =
                world.replica(*at).and_then(|(replica, _)| replica.status().info.waits_for);
            let (listers, nodes) = (other.running(), world.nodes());
            reason.is_some_and(|reason| {
                reason.contains("has accepted pushes") && reason.contains("lists this replica")
            }) && listers.iter().any(|copy| nodes[*copy].join.contains(&nodes[*at].address))
        };
        while running.len() * 2 > self.replicas.len() && !world.has_violations() {
            let at = running[world.random.index(running.len())];
            if self.push(at).await && self.read(at).await || running.iter().any(waits_for_copy) {
                return;
            }
            if start.elapsed() > SERVING {
                let all: Vec<_> = (0..world.count()).map(|at| state(world, at)).collect();
                world.add_violation(format!(
                    "the quorum {running:?} does not serve:\n{}",
                    all.join("\n")
                ));
            }
            sleep(INTERVAL * 10).await;
        }
    }
}

struct Neighbours {
    world: World,
    sides: [Side; 2],
    /// Whether an empty replica can tell the clusters apart by a label or by its name.
    is_distinct: bool,
    next_address: usize,
}

impl Neighbours {
    /// Sets up two clusters that have each acknowledged pushes.
    async fn set_up(world: &World) -> Neighbours {
        let random = &world.random;
        let origin = [Origin::Unrelated, Origin::Restored, Origin::Cloned][random.index(3)];
        let size = if origin != Origin::Cloned && random.permille(500) { 1 } else { NODES };
        let has_labels = random.permille(500);
        let has_same_names = origin == Origin::Cloned || random.permille(500);
        log_event(format!(
            "{origin:?}, {size} replicas, labels {has_labels}, same names {has_same_names}"
        ));
        let sides = [Side::new(world, 0..NODES), Side::new(world, NODES..NODES + size)];
        for (number, name) in NAMES.into_iter().enumerate().take(size) {
            let disk = world.dir().join(format!("{name}-0"));
            let mut node = Node::new(name, address(NODES + number), disk, random);
            (node.join, node.expect) = (sides[1].replicas.clone().map(address).collect(), size);
            node.name = if has_same_names { world.nodes()[number].name } else { name };
            world.nodes().push(node);
        }
        for (at, node) in world.nodes().iter_mut().enumerate().filter(|_| has_labels) {
            node.label = if at < NODES { "production" } else { "preview" };
        }
        (0..NODES).for_each(|at| world.start(at));
        until(world, FORMING, "to form a cluster", || is_healthy(world)).await;
        let (is_distinct, next_address) = (has_labels || !has_same_names, 2 * NODES);
        let neighbours = Neighbours { world: world.clone(), sides, is_distinct, next_address };
        neighbours.start_second(origin, has_labels).await;
        neighbours
    }

    async fn start_second(&self, origin: Origin, has_labels: bool) {
        let (world, [first, second]) = (&self.world, &self.sides);
        let disk = |at: usize| world.nodes()[at].disk.clone();
        first.check(second).await;
        while origin == Origin::Restored && newest_snapshot(&disk(0)).is_none() {
            first.push(0).await;
        }
        match origin {
            Origin::Unrelated => {}
            Origin::Restored => {
                let options = RestoreOptions { force: false, replace_cluster: false };
                let (file, name) = (newest_snapshot(&disk(0)).unwrap(), world.nodes()[NODES].name);
                restore(&file, &disk(NODES), name, options).unwrap();
            }
            // Without a label, a clone only starts while its source is down.
            Origin::Cloned => {
                (0..NODES).for_each(|at| world.crash(at, CrashKind::Killed));
                (0..NODES).for_each(|at| copy_dir(&disk(at), &disk(NODES + at)));
                (0..NODES).filter(|_| has_labels).for_each(|at| world.start(at));
            }
        }
        let is_unseen_clone = origin == Origin::Cloned && !has_labels;
        if is_unseen_clone && world.random.permille(500) {
            self.start_source_beside_clone().await;
        } else {
            second.replicas.clone().for_each(|at| world.start(at));
            until(world, SERVING, "to start the second cluster", || second.is_ready()).await;
        }
        self.restart_all().await;
        for _ in 0..if is_unseen_clone { PUSHES_AT_FIRST } else { 1 } {
            first.check(second).await;
            second.check(first).await;
        }
        until(world, SERVING, "to apply the first pushes", || first.is_caught_up()).await;
    }

    /// The clone starts with a replica at an address of its source, which has committed nothing since the copy.
    async fn start_source_beside_clone(&self) {
        let (world, [source, clone]) = (&self.world, &self.sides);
        let (at, displaced) = (clone.any(), source.any());
        let own = std::mem::replace(&mut world.nodes()[at].address, address(displaced));
        log_event(format!("replica {at} starts at the address of replica {displaced}"));
        for at in clone.replicas.clone() {
            let join = clone.addresses();
            world.nodes()[at].join = join;
            world.start(at);
        }
        until(world, SERVING, "to start the clone", || clone.is_ready() && clone.is_caught_up())
            .await;
        clone.check(source).await;
        source.replicas.clone().filter(|at| *at != displaced).for_each(|at| world.start(at));
        for _ in 0..PUSHES_AT_FIRST {
            source.check(clone).await;
            clone.check(source).await;
        }
        world.crash(at, CrashKind::Killed);
        // The displaced replica has no entry of either cluster, and would fit into both at that address.
        world.nodes()[at].address = own;
        let join = clone.addresses();
        world.nodes()[at].join = join;
        world.start(at);
        until(world, SERVING, "to vacate the address", || clone.is_caught_up()).await;
    }

    /// Starts a replica. It keeps its stale list of peers, unless it moves.
    fn start(&mut self, side: usize, at: usize, wanted: Option<String>) {
        let own = self.world.nodes()[at].address.clone();
        let is_taken = |address: &String| {
            self.world.nodes().iter().any(|it| it.down_since.is_none() && it.address == *address)
        };
        let free = wanted.into_iter().chain([own.clone()]).find(|address| !is_taken(address));
        self.next_address += 1;
        let address = free.unwrap_or_else(|| address(self.next_address));
        if address != own {
            log_event(format!("replica {at} moves from {own} to {address}"));
            self.world.nodes()[at].address = address;
            let mut join = self.sides[side].addresses();
            join.extend(self.world.random.permille(500).then_some(own));
            self.world.nodes()[at].join = join;
        }
        self.world.start(at);
    }

    async fn act(&mut self) {
        let (world, side) = (self.world.clone(), self.world.random.index(2));
        let (ours, theirs) = (self.sides[side].clone(), self.sides[1 - side].clone());
        let (at, other) = (ours.any(), theirs.any());
        let address_of = |at: usize| world.nodes()[at].address.clone();
        let (own, foreign) = (address_of(at), address_of(other));
        let stop = |at| world.crash(at, CrashKind::Killed);
        match world.random.below(10) {
            0 => stop(at),
            1 => ours.replicas.clone().for_each(stop),
            // It takes the address of a drained replica, which may come back at the one that it left.
            2..=6 => {
                [at, other].into_iter().for_each(stop);
                self.start(side, at, Some(foreign));
                if world.random.permille(500) {
                    self.start(1 - side, other, Some(own));
                }
            }
            7 if self.is_distinct && ours.replicas.len() > 1 && ours.is_ready() => {
                self.replace_disk(&ours, at, foreign).await;
            }
            _ => {}
        }
        for at in 0..world.count() {
            if world.nodes()[at].down_since.is_some() && world.random.permille(400) {
                self.start(usize::from(at >= NODES), at, None);
            }
        }
    }

    /// Wipes a disk. The replica must rejoin its own cluster despite a stale address in its join list.
    async fn replace_disk(&self, side: &Side, at: usize, stale: String) {
        let own = self.world.nodes()[at].address.clone();
        let mut others = (0..self.world.count()).filter(|other| !side.replicas.contains(other));
        // Two lists that name each other count as naming the replica.
        if others.any(|other| self.world.nodes()[other].join.contains(&own)) {
            return;
        }
        self.world.crash(at, CrashKind::Killed);
        self.world.wipe(at);
        let join = side.addresses().into_iter().chain([stale]).collect();
        self.world.nodes()[at].join = join;
        self.world.start(at);
        until(&self.world, SERVING, "to replace a disk", || side.is_ready()).await;
    }

    /// Starts the stopped replicas, and gives every replica the correct join list.
    async fn restart_all(&self) {
        for side in &self.sides {
            for at in side.replicas.clone() {
                let join = side.addresses();
                if self.world.nodes()[at].join != join {
                    self.world.crash(at, CrashKind::Killed);
                    self.world.nodes()[at].join = join;
                }
            }
        }
        self.world.clear_faults();
        for side in &self.sides {
            until(&self.world, SERVING, "for all to be ready", || side.is_ready()).await;
        }
    }
}

async fn two_clusters(world: World) -> Result<RunStats, Vec<String>> {
    world.mark_tampered();
    let clocks = tokio::spawn(monitor::run(world.clone(), monitor::Shared::default(), INTERVAL));
    let mut both = Neighbours::set_up(&world).await;
    let [first, second] = both.sides.clone();
    if world.random.permille(300) {
        let (lost, late) = (world.random.below(10), world.random.below(100));
        world.net.set_conditions(NetConditions { lost, late, ..NetConditions::default() });
    }
    let clients = both.sides.clone().map(|side| tokio::spawn(side.run_client()));
    for _ in 0..2 + world.random.below(5) {
        both.act().await;
        sleep(world.random.millis(50, 8000)).await;
        if world.random.permille(700) {
            first.check(&second).await;
            second.check(&first).await;
        }
    }
    world.end();
    for client in clients {
        client.await.unwrap();
    }
    for at in 0..world.count() {
        if world.nodes()[at].down_since.is_some() {
            both.start(usize::from(at >= NODES), at, None);
        }
    }
    both.restart_all().await;
    for at in 0..world.count() {
        let side = if at < NODES { &first } else { &second };
        if !(side.push(at).await && side.read(at).await) {
            world.add_violation(format!(
                "replica {at} does not serve in the end: {}",
                state(&world, at)
            ));
        }
        if world.nodes()[at].disk.join("set-aside-1").exists() {
            world.add_violation(format!("replica {at} has quarantined an intact disk"));
        }
    }
    clocks.abort();
    if world.has_violations() {
        return Err(world.violations());
    }
    let answers = both.sides.iter().map(|it| it.acknowledged.lock().len() as u64).sum();
    let (lives, calls) = (world.nodes().iter().map(|node| node.starts).sum(), world.net.calls());
    let simulated = world.elapsed();
    Ok(RunStats {
        schedules: 1,
        responses: answers,
        entries: answers,
        starts: lives,
        calls,
        simulated,
        ..RunStats::default()
    })
}

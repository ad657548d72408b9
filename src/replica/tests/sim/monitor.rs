//! Polls all replicas and checks the invariants that must hold at every moment.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;

use super::promises::Promise;
use super::world::World;
use crate::raft::{Status, convert};
use crate::replica::running::Running;

/// The polling interval, which is shorter than the average message latency.
pub(super) const INTERVAL: Duration = Duration::from_millis(1);

/// The last observed state of one incarnation of a replica.
#[derive(Default)]
struct Observed {
    /// The start count and the node id. A replica with a corrupt disk can rejoin without a restart.
    incarnation: (u64, u64),
    applied: u64,
    /// One past the last committed entry that was compared.
    next: u64,
    vote: Promise,
}

/// The observations from all replicas.
#[derive(Default)]
pub(super) struct Record {
    /// The committed entries.
    pub(super) entries: BTreeMap<u64, Bytes>,
    /// Each observed (applied index, digest), and the replica that had it first.
    pub(super) digests: BTreeMap<(u64, u128), &'static str>,
    pub(super) leader_changes: u64,
    leader: Option<u64>,
    pub(super) cluster: [u8; 16],
    seen: BTreeMap<usize, Observed>,
}

pub(super) type Shared = Arc<Mutex<Record>>;

/// Checks the replicas and advances their clocks until the task is aborted.
pub(super) async fn run(world: World, record: Shared, interval: Duration) {
    loop {
        world.collect_dead();
        check(&world, &record);
        tokio::time::sleep(interval).await;
        for node in world.nodes().iter() {
            let nanos = i64::try_from(interval.as_nanos()).unwrap();
            node.clock.fetch_add(nanos, std::sync::atomic::Ordering::Relaxed);
        }
    }
}

pub(super) fn check(world: &World, record: &Shared) {
    let mut record = record.lock();
    if world.is_tampered() {
        return;
    }
    if let Some(violation) = world.net.promises.take_violation() {
        world.add_violation(violation);
    }
    for index in 0..world.count() {
        let Some((replica, _)) = world.replica(index) else { continue };
        let Ok(running) = replica.running() else { continue };
        let (name, incarnation) = {
            let nodes = world.nodes();
            (nodes[index].name, (nodes[index].starts, running.identity.node))
        };
        if record.seen.get(&index).is_none_or(|seen| seen.incarnation != incarnation) {
            record.seen.insert(index, Observed { incarnation, ..Observed::default() });
            check_start(world, index, &running);
        }
        let node = running.identity.node;
        if world.nodes()[index].committed_id != Some(node) && running.durable_index() > 0 {
            world.nodes()[index].committed_id = Some(node);
        }
        record.cluster = running.identity.cluster;
        let status = running.raft.status();
        check_applied(world, &mut record, index, name, &running);
        check_committed(world, &mut record, index, name, (&running, &status));
        check_vote(world, &mut record, index, name, &status);
    }
}

/// Checks that a new incarnation has kept its granted votes and its node id.
fn check_start(world: &World, index: usize, running: &Running) {
    let node = running.identity.node;
    let vote = running.log.vote().map(|bytes| convert::decode_vote(&bytes).unwrap());
    let vote = vote.map_or((0, 0), |vote| (vote.leader_id.term, vote.leader_id.node_id));
    if let Some(promised) = world.net.promises.highest(node).filter(|promised| *promised > vote) {
        world.add_violation(format!("node {node} granted the vote {promised:?}, but has {vote:?}"));
    }
    let (name, known_as) = {
        let nodes = world.nodes();
        (nodes[index].name, nodes[index].committed_id)
    };
    if known_as.is_some_and(|known| known != node) {
        world.add_violation(format!("{name} got a new node id although its disk is intact"));
    }
}

fn check_applied(
    world: &World,
    record: &mut Record,
    index: usize,
    name: &'static str,
    running: &Running,
) {
    let (view, last_applied) = running.raft.machine.view_at().unwrap();
    let at = last_applied.index().unwrap_or(0);
    let before = std::mem::replace(&mut record.seen.entry(index).or_default().applied, at);
    if at < before {
        world.add_violation(format!("{name} went back from entry {before} to {at}"));
    }
    // An empty state's digest depends on the cluster id, and the first bootstrap may have failed.
    if at > 0 {
        record.digests.entry((at, view.digest())).or_insert(name);
    }
}

fn check_committed(
    world: &World,
    record: &mut Record,
    index: usize,
    name: &'static str,
    (running, status): (&Running, &Status),
) {
    let Some(committed) = status.committed else { return };
    let next = record.seen.entry(index).or_default().next;
    if next > committed.index {
        return;
    }
    let Ok(records) = running.log.read(next..committed.index + 1, usize::MAX) else { return };
    for entry in records {
        record.seen.entry(index).or_default().next = entry.index + 1;
        let known = record.entries.entry(entry.index).or_insert_with(|| entry.bytes.clone());
        if *known != entry.bytes {
            world.add_violation(format!(
                "entry {} was committed, and {name} has another",
                entry.index
            ));
            return;
        }
    }
}

fn check_vote(
    world: &World,
    record: &mut Record,
    index: usize,
    name: &'static str,
    status: &Status,
) {
    let vote = (status.vote.leader_id.term, status.vote.leader_id.node_id);
    let before = std::mem::replace(&mut record.seen.entry(index).or_default().vote, vote);
    if vote < before {
        world.add_violation(format!("the vote of {name} went back from {before:?} to {vote:?}"));
    }
    // A deposed leader may still consider itself the leader.
    if status.is_leader() && record.leader < Some(vote.0) {
        record.leader = Some(vote.0);
        record.leader_changes += 1;
    }
}

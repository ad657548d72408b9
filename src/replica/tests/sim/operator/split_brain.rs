//! Detects split brain, and checks that replicas that are not ready tell the operator what to do.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::time::Instant;

use crate::raft::log::sample::Sample;
use crate::replica::Replica;
use crate::replica::tests::sim::clients::is_ready;
use crate::replica::tests::sim::world::World;

/// How long two conflicting replicas that reach each other may both be ready. Each compares logs
/// every five seconds, and needs two mismatches to stop.
const TOLERATED: Duration = Duration::from_secs(16);
const CHECK_INTERVAL: Duration = Duration::from_millis(500);
/// Marks forked copies of a disk, for which possibly no majority agrees.
const CONTRADICTION: &str = "with different entries at one index";
/// Every message that gives the operator a next step contains one of these.
const STEPS: [&str; 7] = [
    "quorumgate",
    "move ",
    "start its other members",
    "start the members",
    "stop one",
    "stop it",
    "--cluster.",
];

/// A replica's index, start count and cluster id.
type Side = (usize, u64, [u8; 16]);

/// Tracks since when each pair of conflicting replicas has been ready.
#[derive(Default)]
pub(super) struct SplitBrainDetector {
    since: BTreeMap<(Side, Side), Instant>,
    checked_at: Option<Instant>,
}

impl SplitBrainDetector {
    pub(super) fn check(&mut self, world: &World) {
        if self.checked_at.is_some_and(|at| at.elapsed() < CHECK_INTERVAL) {
            return;
        }
        self.checked_at = Some(Instant::now());
        let found = if world.net.is_open() { conflicts(world) } else { Vec::new() };
        self.since.retain(|sides, _| found.iter().any(|(found, _)| found == sides));
        if found.iter().any(|(_, why)| why.ends_with(CONTRADICTION)) {
            world.mark_forked();
        }
        for (sides, why) in found {
            let since = self.since.entry(sides).or_insert_with(Instant::now);
            if since.elapsed() > TOLERATED {
                world.add_violation(format!("both are ready for {TOLERATED:?}: {why}"));
                return;
            }
        }
    }
}

/// The ready replicas, with their indexes.
fn ready(world: &World) -> Vec<(usize, Replica)> {
    let replicas = (0..world.count()).filter_map(|index| Some((index, world.replica(index)?.0)));
    replicas.filter(|(_, replica)| is_ready(replica)).collect()
}

/// The pairs of ready replicas that list each other and conflict, with the reason.
fn conflicts(world: &World) -> Vec<((Side, Side), String)> {
    let ready = ready(world);
    let mut found = Vec::new();
    for (position, (first, a)) in ready.iter().enumerate() {
        for (second, b) in &ready[position + 1..] {
            let Some(why) = differ(a, b) else { continue };
            let nodes = world.nodes();
            let (one, other) = (&nodes[*first], &nodes[*second]);
            let (sees, is_seen) =
                (one.join.contains(&other.address), other.join.contains(&one.address));
            // A conflict is tolerated unless both list each other.
            if sees && is_seen {
                let side = |index, lives, replica: &Replica| {
                    (index, lives, replica.running().map_or([0; 16], |r| r.identity.cluster))
                };
                let sides = (side(*first, one.starts, a), side(*second, other.starts, b));
                found.push((sides, format!("replicas {first} and {second}: {why}")));
            }
        }
    }
    found
}

/// Whether `replica` reports `other` as a member of another cluster.
fn reports(replica: &Replica, other: &Replica) -> bool {
    let address = &other.state().options.address;
    replica.processes().foreign().iter().any(|(party, _)| party.address == *address)
}

/// Why two replicas must not both serve, if so. Two clusters may, if both report each other.
fn differ(a: &Replica, b: &Replica) -> Option<String> {
    if reports(a, b) && reports(b, a) {
        return None;
    }
    let (Ok(a), Ok(b)) = (a.running(), b.running()) else { return None };
    if a.identity.cluster != b.identity.cluster {
        return Some("of different clusters".to_owned());
    }
    if a.identity.node == b.identity.node {
        return Some("on copies of one disk".to_owned());
    }
    let contradicts = |sample: Option<Sample>, log| {
        sample.is_some_and(|sample| sample.is_contradicted_by(log).unwrap())
    };
    let (mine, theirs) = (Sample::newest(&a.log).unwrap(), Sample::newest(&b.log).unwrap());
    let differ = contradicts(mine, &b.log) || contradicts(theirs, &a.log);
    if differ {
        return Some(CONTRADICTION.to_owned());
    }
    let ((mine, here), (theirs, there)) =
        (a.raft.machine.view_at().unwrap(), b.raft.machine.view_at().unwrap());
    let differ = here.index() == there.index() && mine.digest() != theirs.digest();
    differ.then(|| "with different states at one index".to_owned())
}

/// Checks that the ready replicas do not conflict, and that every other one gives a next step.
pub(super) fn settled(world: &World, must_serve: bool) -> Result<(), String> {
    let ready = ready(world);
    for (position, (first, a)) in ready.iter().enumerate() {
        for (second, b) in &ready[position + 1..] {
            if let Some(why) = differ(a, b) {
                return Err(format!("replicas {first} and {second} are ready: {why}"));
            }
        }
    }
    if must_serve && ready.is_empty() {
        return Err("no replica is ready, although enough disks are intact".to_owned());
    }
    for index in 0..world.count() {
        let Some((replica, _)) = world.replica(index) else {
            return Err(format!("replica {index} does not run"));
        };
        let reason = unready_reason(&replica);
        if !is_ready(&replica) && !STEPS.iter().any(|step| reason.contains(step)) {
            return Err(format!("replica {index} does not say what to do: {reason}"));
        }
    }
    Ok(())
}

/// Why a replica is not ready.
fn unready_reason(replica: &Replica) -> String {
    let failed = replica.health().ready.into_iter().filter(|check| !check.ok);
    failed.map(|check| check.detail).collect::<Vec<_>>().join("; ")
}

//! Replicas that are ready and disagree, and what those say that are not ready.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::time::Instant;

use super::super::clients::is_ready;
use super::super::world::World;
use crate::raft::log::sample::Sample;
use crate::raft::replica::Replica;

/// How long two that see each other may both be ready: each compares logs every five seconds, and twice
/// before it stops.
const TOLERATED: Duration = Duration::from_secs(16);
const LOOK_EVERY: Duration = Duration::from_millis(500);
/// Copies of a disk have gone apart, perhaps so that no majority agrees.
const CONTRADICTION: &str = "with other entries in one place";
/// One of these is in every text that says what to do.
const STEPS: [&str; 7] = [
    "quorumgate",
    "move ",
    "start its other members",
    "start the members",
    "stop one",
    "stop it",
    "--cluster.",
];

/// A replica in one of its lives, and its cluster.
type Side = (usize, u64, [u8; 16]);

/// Since when two that disagree have been ready side by side.
#[derive(Default)]
pub(super) struct Sides {
    since: BTreeMap<(Side, Side), Instant>,
    looked: Option<Instant>,
}

impl Sides {
    pub(super) fn look(&mut self, world: &World) {
        if self.looked.is_some_and(|at| at.elapsed() < LOOK_EVERY) {
            return;
        }
        self.looked = Some(Instant::now());
        let found = if world.net.is_open() { disagreeing(world) } else { Vec::new() };
        self.since.retain(|sides, _| found.iter().any(|(found, _)| found == sides));
        if found.iter().any(|(_, why)| why.ends_with(CONTRADICTION)) {
            world.fork();
        }
        for (sides, why) in found {
            let since = self.since.entry(sides).or_insert_with(Instant::now);
            if since.elapsed() > TOLERATED {
                world.broken(format!("both are ready for {TOLERATED:?}: {why}"));
                return;
            }
        }
    }
}

/// Whoever is ready.
fn ready(world: &World) -> Vec<(usize, Replica)> {
    let replicas = (0..world.count()).filter_map(|index| Some((index, world.replica(index)?.0)));
    replicas.filter(|(_, replica)| is_ready(replica)).collect()
}

/// Those who are ready, know of each other, and do not belong together.
fn disagreeing(world: &World) -> Vec<((Side, Side), String)> {
    let ready = ready(world);
    let mut found = Vec::new();
    for (place, (first, a)) in ready.iter().enumerate() {
        for (second, b) in &ready[place + 1..] {
            let Some(why) = differ(a, b) else { continue };
            let nodes = world.nodes();
            let (one, other) = (&nodes[*first], &nodes[*second]);
            let (sees, is_seen) =
                (one.join.contains(&other.address), other.join.contains(&one.address));
            // Only one side may be meant to know the other.
            if sees && is_seen {
                let side = |index, lives, replica: &Replica| {
                    (index, lives, replica.running().map_or([0; 16], |r| r.identity.cluster))
                };
                let sides = (side(*first, one.lives, a), side(*second, other.lives, b));
                found.push((sides, format!("replicas {first} and {second}: {why}")));
            }
        }
    }
    found
}

/// Whether a replica reports the other as one of another cluster.
fn reports(replica: &Replica, other: &Replica) -> bool {
    let address = &other.state().options.address;
    replica.peer_table().foreign().iter().any(|(party, _)| party.address == *address)
}

/// What two replicas differ in that must not serve side by side. Two clusters may, if both report it.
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
    let ((mine, here), (theirs, there)) = (a.machine.view_at(), b.machine.view_at());
    let differ = here.index() == there.index() && mine.digest() != theirs.digest();
    differ.then(|| "with other states at one index".to_owned())
}

/// Whether all that are ready belong together, and everybody else says what to do.
pub(super) fn settled(world: &World, must_serve: bool) -> Result<(), String> {
    let ready = ready(world);
    for (place, (first, a)) in ready.iter().enumerate() {
        for (second, b) in &ready[place + 1..] {
            if let Some(why) = differ(a, b) {
                return Err(format!("replicas {first} and {second} are ready: {why}"));
            }
        }
    }
    if must_serve && ready.is_empty() {
        return Err("nobody is ready, although enough disks are whole".to_owned());
    }
    for index in 0..world.count() {
        let Some((replica, _)) = world.replica(index) else {
            return Err(format!("replica {index} does not run"));
        };
        let said = says(&replica);
        if !is_ready(&replica) && !STEPS.iter().any(|step| said.contains(step)) {
            return Err(format!("replica {index} does not say what to do: {said}"));
        }
    }
    Ok(())
}

/// Why a replica is not ready.
fn says(replica: &Replica) -> String {
    let failed = replica.health().ready.into_iter().filter(|check| !check.ok);
    failed.map(|check| check.detail).collect::<Vec<_>>().join("; ")
}

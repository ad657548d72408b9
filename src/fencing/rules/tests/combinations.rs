//! Tests every combination of disks for three replicas, with and without a copy of one disk.

use std::collections::BTreeSet;
use std::fmt;

use super::*;
use crate::fencing::reason::Reason;

const STEP: Duration = Duration::from_secs(1);
/// Longer than every wait for a silent peer.
const STEPS: u32 = 16;
const FORMED: [u8; 16] = [77; 16];

/// The kind of disk that a replica starts with.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Start {
    Empty,
    /// The disk of a standalone gateway with this many groups.
    Standalone(u64),
    Member,
    /// A member's disk from before the last entries.
    OldCopy,
    Corrupt,
    Recovered,
    Restored,
}

const STARTS: [Start; 8] = [
    Start::Empty,
    Start::Standalone(1),
    Start::Standalone(5),
    Start::Member,
    Start::OldCopy,
    Start::Corrupt,
    Start::Recovered,
    Start::Restored,
];

fn state_of(node: u64, start: Start) -> NodeState {
    let member = |last_index| {
        let mut state = stopped(node, OLD, THREE);
        let known = THREE.iter().map(|node| (*node, last_index)).collect();
        change_log(&mut state, |log| (log.last_index, log.peer_indexes) = (last_index, known));
        state
    };
    match start {
        Start::Empty => empty(node + 10),
        Start::Standalone(groups) => standalone(node + 10, groups),
        Start::Recovered | Start::Restored => restored(node + 10, start == Start::Recovered),
        Start::Member => member(50),
        Start::OldCopy => member(4),
        Start::Corrupt => {
            NodeState { disk: Disk::Corrupt("holes".to_owned(), BTreeMap::new()), ..member(50) }
        }
    }
}

/// Replicas that all list each other, each with its state and description.
struct World {
    replicas: Vec<(NodeState, PeerInfo)>,
    steps: u32,
}

impl fmt::Display for World {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.replicas.iter().try_for_each(|(state, info)| {
            write!(f, "\nnode {} of {}: {}", info.node, info.cluster[0], state.wait_reason())
        })
    }
}

impl World {
    fn new(starts: &[Start], copies_the_first: bool) -> World {
        let mut states: Vec<_> = (1..).zip(starts).map(|(node, it)| state_of(node, *it)).collect();
        if copies_the_first {
            let mut copy = NodeState { process: 1, ..states[0].clone() };
            "copy:1".clone_into(&mut copy.options.address);
            states.push(copy);
        }
        World { replicas: states.into_iter().map(|it| (it.clone(), info(&it))).collect(), steps: 0 }
    }

    fn running(&self) -> impl Iterator<Item = &PeerInfo> + Clone {
        self.replicas.iter().map(|(_, info)| info).filter(|info| info.is_running())
    }

    /// The clusters with a running majority.
    fn led(&self) -> BTreeSet<[u8; 16]> {
        let has_quorum = |info: &&PeerInfo| {
            let voters = || info.membership.voter_ids();
            voters().filter(|id| self.running().any(|it| it.node == *id)).count() * 2
                > voters().count()
        };
        self.running().filter(has_quorum).map(|info| info.cluster).collect()
    }

    fn step(&mut self, number: usize) {
        let (mut state, led) = (self.replicas[number].0.clone(), self.led());
        let empty_nodes =
            self.replicas.iter().filter(|(_, it)| !it.initialized).map(|(_, it)| it.node);
        let sees: BTreeSet<u64> = empty_nodes.collect();
        let response = |(other, info): &(NodeState, PeerInfo)| PeerInfo {
            known_index: other.known_index(state.identity.node),
            leader: SOME_LEADER.filter(|_| info.is_running() && led.contains(&info.cluster)),
            sees: sees.clone(),
            ..info.clone()
        };
        let peers: Vec<PeerInfo> = self.replicas.iter().map(response).collect();
        let elapsed = STEP * self.steps;
        match action(&state, &peers, &[], elapsed) {
            Action::Hold | Action::Continue(_) => return,
            Action::Resume => state = running(state),
            Action::Wait(reason) => state.phase = Phase::Discovering(reason),
            Action::Fence(reason) => {
                if let Reason::Stored(fence) = &reason {
                    state.metadata.fence = Some(fence.clone());
                }
                state.phase = Phase::Fenced { reason, confirmed: state.since + elapsed };
            }
            Action::Exit(why) | Action::Distrust(why) => panic!("{why}"),
            Action::KeepCopy(_) => panic!("no log is compacted"),
            Action::Reset(_) => {
                let node = state.identity.node + if state.process == 1 { 500 } else { 100 };
                let identity = Identity { cluster: NO_CLUSTER, node, ..state.identity };
                state = NodeState {
                    identity,
                    metadata: NodeMetadata::default(),
                    disk: Disk::Empty,
                    ..state
                };
                state.phase = Phase::Discovering(Reason::AwaitingCalls);
            }
            Action::Form(members) => {
                return self.admit(number, FORMED, &members.into_keys().collect::<Vec<_>>());
            }
            Action::Join(cluster) => {
                let members = peers.iter().filter(|peer| peer.cluster == cluster);
                let newest = members.max_by_key(|peer| peer.last_index).unwrap();
                let me = state.identity.node;
                let others = newest.membership.voter_ids().filter(|id| id % 10 != me % 10);
                return self.admit(number, cluster, &others.chain([me]).collect::<Vec<_>>());
            }
        }
        self.replicas[number] = (state.clone(), info(&state));
    }

    /// Makes a replica a running member, and updates the other running members.
    fn admit(&mut self, number: usize, cluster: [u8; 16], voters: &[u64]) {
        let lineage = self.running().find(|it| it.cluster == cluster).map(|it| it.lineage.clone());
        for (other, (state, reported)) in self.replicas.iter_mut().enumerate() {
            if other == number {
                (state.identity.cluster, state.disk) = (cluster, Disk::Intact(Arc::default()));
                state.metadata = NodeMetadata {
                    lineage: lineage.clone().unwrap_or_default(),
                    ..NodeMetadata::default()
                };
                *state = running(state.clone());
            }
            if state.watchdog().is_some() && state.identity.cluster == cluster {
                change_log(state, |log| {
                    (log.last_index, log.membership) = (51, membership(voters));
                });
                *reported = info(state);
            }
        }
    }

    /// Runs all steps. Asserts that no two clusters have a leader and no two copies of a disk run.
    fn settle<const N: usize>(&mut self, starts: &[Start], order: [usize; N]) {
        for step in 0..STEPS {
            self.steps = step;
            for number in order {
                if number < self.replicas.len() {
                    self.step(number);
                }
                assert!(self.led().len() <= 1, "{starts:?}: two clusters at step {step}: {self}");
                let nodes: BTreeSet<u64> = self.running().map(|info| info.node).collect();
                assert_eq!(nodes.len(), self.running().count(), "{starts:?}: two copies: {self}");
            }
        }
    }
}

fn settled(starts: &[Start], copies_the_first: bool, order: [usize; 4]) -> World {
    let mut world = World::new(starts, copies_the_first);
    world.settle(starts, order);
    world
}

fn check(starts: &[Start], world: &World) {
    let count = |wanted: &[Start]| starts.iter().filter(|start| wanted.contains(start)).count();
    for (state, _) in world.replicas.iter().filter(|(_, info)| !info.is_running()) {
        let steps = ["quorumgate", "move ", "start its other members", "stop one", "--cluster."];
        let message = state.wait_reason();
        assert!(
            steps.iter().any(|step| message.contains(step)),
            "{starts:?}: no remedy in {message:?}"
        );
    }
    let has_standalone = starts.iter().any(|start| matches!(start, Start::Standalone(_)));
    let must_serve = count(&[Start::Recovered, Start::Restored]) > 0
        || count(&[Start::Member]) >= 2
        || count(&[Start::Empty]) == 3 && world.replicas.len() == 3
        || has_standalone && count(&[Start::Member, Start::OldCopy]) == 0;
    assert!(!must_serve || world.led().len() == 1, "{starts:?}: no cluster serves: {world}");
    // No push is lost that a majority still has.
    if count(&[Start::Member]) >= 2 {
        assert_eq!(world.led().first(), Some(&OLD), "{starts:?}: {world}");
    }
}

#[test]
#[ignore = "slow"]
fn one_cluster_serves_or_each_replica_reports_a_remedy() {
    for (a, b) in STARTS.into_iter().flat_map(|a| STARTS.map(|b| (a, b))) {
        for starts in STARTS.map(|c| [a, b, c]) {
            for order in [[0, 1, 2, 3], [2, 1, 0, 3], [3, 1, 2, 0]] {
                check(&starts, &settled(&starts, false, order));
                check(&starts, &settled(&starts, true, order));
            }
        }
    }
}

/// The most groups win, then the lowest name. A running winner is not ranked again.
#[test]
fn of_standalone_gateways_the_fullest_continues() {
    let order = [2, 1, 0, 3];
    for (starts, winner) in [
        ([Start::Standalone(1), Start::Standalone(5), Start::Standalone(1)], 12),
        ([Start::Standalone(1), Start::Standalone(5), Start::Standalone(5)], 12),
        ([Start::Standalone(5), Start::Empty, Start::Standalone(5)], 11),
    ] {
        assert_eq!(settled(&starts, false, order).led().first(), Some(&[winner; 16]), "{starts:?}");
    }
    // A disk that is left over from an earlier cluster does not stop the one that serves.
    let mut world = settled(&[Start::Empty; 3], false, order);
    let leftover = state_of(3, Start::Member);
    world.replicas[2] = (leftover.clone(), info(&leftover));
    world.settle(&[Start::Empty, Start::Empty, Start::Member], order);
    assert_eq!(world.led(), [FORMED].into(), "{world}");

    let starts = [Start::Standalone(1), Start::Empty, Start::Standalone(5)];
    let mut world = settled(&starts[..1], false, order);
    world.replicas.extend(World::new(&starts, false).replicas.split_off(1));
    world.settle(&starts, order);
    assert_eq!(world.led(), [[11; 16]].into());
}

/// Each disk is restored or recovered from the lost cluster, or from one of the other disks.
#[test]
fn of_restored_clusters_exactly_one_proceeds() {
    use rand::seq::SliceRandom as _;
    use rand::{RngExt as _, SeedableRng as _};

    for seed in 0..150 {
        let mut random = rand::rngs::SmallRng::seed_from_u64(seed);
        let mut nodes: Vec<u64> = (11..=random.random_range(13..=15)).collect();
        nodes.shuffle(&mut random);
        let mut replicas: Vec<(NodeState, PeerInfo)> = Vec::new();
        for node in &nodes {
            let mut state = restored(*node, random.random());
            if let Some((_, source)) = replicas.get(random.random_range(0..=replicas.len())) {
                state.metadata.lineage.sources = vec![source.cluster];
            }
            state.options.expect = nodes.len();
            change_log(&mut state, |log| log.last_index += random.random_range(0..2));
            replicas.push((state.clone(), info(&state)));
        }
        let mut order = [0, 1, 2, 3, 4];
        order.shuffle(&mut random);
        let mut world = World { replicas, steps: 0 };
        world.settle(&[], order);
        assert_eq!(world.led().len(), 1, "seed {seed}: {world}");
    }
}

#[test]
fn a_standalone_gateway_precedes_a_restored_copy_that_starts_with_it() {
    let starts = [Start::Restored, Start::Standalone(1), Start::Restored];
    assert_eq!(settled(&starts, false, [0, 1, 2, 3]).led(), [[12; 16]].into());
}

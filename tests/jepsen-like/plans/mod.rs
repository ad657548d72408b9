//! Plans, which the command line calls nemeses: the faults, their timing, and the required coverage.

mod disks;
mod failover;
mod members;
mod multi_step;
mod network;
mod operator;
mod partial;
mod processes;
mod runaway;

use crate::checkers::Guarantee;
use crate::disk::corrupt::{Corruption, Part};
use crate::failpoints;
use crate::nemesis::Fault;
use crate::nemesis::partition::Split;
use crate::nemesis::targets::{Role, Selector};
use crate::net::shape::Shape;
use crate::random::Random;
use crate::workload::Kind;

pub(crate) struct Plan {
    pub(crate) name: &'static str,
    pub(crate) description: &'static str,
    /// The minimum cluster size.
    pub(crate) replicas: usize,
    /// The range of a fault's duration.
    pub(crate) hold_ms: (u64, u64),
    /// The range of the pause after a fault.
    pub(crate) gap_ms: (u64, u64),
    /// The number of concurrent fault sequences.
    pub(crate) lanes: u32,
    /// The number of rounds, if they are audited; otherwise 0.
    pub(crate) audits: u64,
    /// Generates the fault of a round.
    pub(crate) fault: fn(&mut Random, usize) -> Fault,
    /// Whether the leader must change during the run.
    pub(crate) changes_leader: bool,
    /// The most leader changes allowed, for faults that should not cause any.
    pub(crate) leader_changes_max: Option<u64>,
    /// Whether a majority remains, so that pushes must be acknowledged during a fault.
    pub(crate) stays_available: bool,
    /// Whether a replica must catch up from a snapshot.
    pub(crate) sends_snapshot: bool,
    /// What must hold in addition to the guarantees of every run.
    pub(crate) guarantee: Option<Guarantee>,
}

/// Longer than any run.
const NEVER_MS: u64 = 1 << 40;

/// The defaults: one fault at a time.
const DEFAULTS: Plan = Plan {
    name: "",
    description: "",
    replicas: 3,
    hold_ms: (1000, 3000),
    gap_ms: (2000, 4000),
    lanes: 1,
    audits: 0,
    fault: |random, _| Fault::Kill { target: select(random, Role::Any) },
    stays_available: true,
    changes_leader: false,
    leader_changes_max: None,
    sends_snapshot: false,
    guarantee: None,
};

fn select(random: &mut Random, role: Role) -> Selector {
    Selector { role, draw: random.next() >> 32 }
}

fn split(random: &mut Random, split: Split) -> Fault {
    Fault::Partition { split, draw: random.next() >> 32 }
}

fn degrade(random: &mut Random, role: Role, shape: Shape) -> Fault {
    Fault::Network { target: select(random, role), shape }
}

fn corrupt(random: &mut Random, part: Part, round: usize) -> Fault {
    let corruption = [Corruption::BitFlip, Corruption::ZeroedPage, Corruption::CutTail][round % 3];
    let target =
        select(random, if round.is_multiple_of(2) { Role::Follower } else { Role::Leader });
    Fault::CorruptFile { target, part, corruption, draw: random.next() >> 32 }
}

const SHAPE: Shape = Shape {
    delay_ms: 0,
    jitter_ms: 0,
    loss_percent: 0,
    reorder_percent: 0,
    duplicate_percent: 0,
    kilobits: None,
    deep_queue: false,
    corrupt_snapshots: false,
};

/// The plans with a single kind of fault.
fn singles() -> Vec<&'static Plan> {
    [processes::ALL, network::ALL, disks::ALL].iter().flat_map(|plans| plans.iter()).collect()
}

/// The plans whose faults may overlap with others, because they do not need a healthy cluster.
fn overlapping() -> Vec<&'static Plan> {
    let mut plans = singles();
    let member = |plan: &&Plan| match plan.name {
        "member-remove" | "member-add" | "member-replace" => true,
        "crash-failpoints" => failpoints::ENABLED,
        _ => false,
    };
    plans.extend(members::ALL.iter().filter(member));
    plans
}

/// All plans.
pub(crate) fn all() -> Vec<&'static Plan> {
    let others =
        [members::ALL, multi_step::ALL, failover::ALL, operator::ALL, partial::ALL, runaway::ALL];
    singles().into_iter().chain(others.into_iter().flatten()).collect()
}

pub(crate) fn named(name: &str) -> Option<&'static Plan> {
    all().into_iter().find(|plan| plan.name == name)
}

/// The operations per second and the number of clients. Large bodies get a low rate: all replicas share
/// the cores, and without spare CPU a restarted one needs longer to catch up than the checker allows.
pub(crate) fn load_of(kind: Kind) -> (u32, u32) {
    match kind {
        Kind::Large => (2, 4),
        Kind::Churn => (200, 10),
        Kind::Puts
        | Kind::Expiry
        | Kind::Mix
        | Kind::Set
        | Kind::Inconsistent
        | Kind::Retries
        | Kind::Reads => (150, 8),
    }
}

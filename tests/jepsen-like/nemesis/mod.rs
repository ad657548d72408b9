//! Faults and their nemeses. A fault is plain data, so that a schedule can be stored and replayed; its
//! nemesis injects it, verifies that it took effect, and heals it.

mod clock;
pub(crate) mod damage;
mod disks;
mod gone;
mod kill;
mod lead;
mod member;
pub(crate) mod mixed;
mod network;
pub(crate) mod operator;
pub(crate) mod partition;
mod pause;
pub(crate) mod power;
mod read;
mod rolling;
mod rotate;
mod starve;
mod sync;
pub(crate) mod whom;
mod winner;
mod wipe;

use serde::{Deserialize, Serialize};

use crate::disk::Disk;
use crate::disk::damage::{Harm, Part};
use crate::place::shape::Shape;
use crate::places;
use crate::replica::Holder;
use crate::world::{Setup, World};
use operator::Act;
use partition::Split;
use whom::Aim;

/// One fault of a schedule.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "kebab-case")]
pub(crate) enum Fault {
    /// SIGKILL; healed by a restart.
    Kill { aim: Aim },
    /// SIGSTOP; healed by SIGCONT.
    Pause { aim: Aim },
    /// Links between replicas are cut.
    Partition { split: Split, draw: u64 },
    /// Clients cannot reach some replicas, which still reach each other.
    NoClients { aim: Aim },
    /// Peer connections get TCP resets.
    Reset { aim: Aim },
    /// Peer traffic is delayed, dropped, duplicated, reordered or throttled.
    Network { aim: Aim, shape: Shape },
    /// The wall clock is off.
    Clock { aim: Aim, milliseconds: i64 },
    /// The process is limited to a share of one CPU.
    Cpu { aim: Aim, percent: u32 },
    /// The kernel kills the process if it allocates more than this much additional memory.
    Memory { aim: Aim, mebibytes: u32 },
    /// The disk has no space left.
    FullDisk { aim: Aim },
    /// The disk stays full whatever the replica frees, while another replica is down.
    FullForGood { aim: Aim },
    /// A running replica's data directory is deleted; healed by a restart.
    GoneFolder { aim: Aim },
    /// One log read fails at startup, after `after` successful reads.
    ReadError { aim: Aim, after: u64 },
    /// fsync fails.
    SyncError { aim: Aim },
    /// fsync takes longer.
    SlowSync { aim: Aim, milliseconds: u64 },
    /// The disk is limited to this many writes per second.
    SlowDisk { aim: Aim, writes: u32 },
    /// The disk blocks all writes.
    HungDisk { aim: Aim },
    /// The process dies and its unsynced data is lost.
    PowerCut { aim: Aim },
    /// The process dies at the failpoint `place`, and its unsynced data is lost.
    PowerCutAt { aim: Aim, place: String, empty_disk: bool },
    /// The leader dies during a membership change, and its unsynced data is lost.
    PowerCutInChange,
    /// All replicas die at the failpoint `place` during cluster bootstrap.
    FirstStart { place: String },
    /// Leadership is transferred.
    Transfer,
    /// SIGTERM to the leader; healed by a restart.
    StopLeader,
    /// A rolling restart with SIGTERM.
    Rolling,
    /// The CA for mutual TLS between replicas is rotated.
    Rotate,
    /// A member is removed; healed by rejoining with an empty disk.
    Remove { aim: Aim },
    /// A spare replica joins; healed by removing it.
    Add,
    /// A spare replica replaces a permanently lost one.
    Replace { aim: Aim },
    /// A replica starts with an empty disk.
    Wipe { aim: Aim },
    /// A replica starts with an older copy of its disk.
    OldDisk { aim: Aim },
    /// A stopped replica's files are corrupted.
    Damage { aim: Aim, part: Part, harm: Harm, draw: u64 },
    /// An up-to-date replica's log is corrupted while the others are down or lagging.
    DamagedWinner { aim: Aim, part: Part, harm: Harm, draw: u64 },
    /// The replicas are rolled to another version; healed by rolling back.
    MixedVersions { draw: u64 },
    /// An operator action, correct or mistaken.
    Operate { act: Act, on: Vec<usize>, draw: u64 },
    /// Each snapshot sent to a wiped replica is corrupted in transit.
    CorruptSnapshot { aim: Aim },
}

/// The replicas that a fault affected.
#[derive(Debug, Clone, Default)]
pub(crate) struct Struck {
    pub(crate) on: Vec<usize>,
    /// The replicas that the fault cuts off from a majority.
    pub(crate) minority: Vec<usize>,
}

impl Struck {
    /// For replicas that are down. The running ones are cut off if they are no majority.
    pub(crate) fn gone(on: Vec<usize>, world: &World) -> Struck {
        let left = (0..world.founders).filter(|number| world.replicas[*number].runs());
        let left: Vec<usize> = left.collect();
        let minority = if left.len() * 2 <= world.founders { left } else { Vec::new() };
        Struck { on, minority }
    }

    pub(crate) fn on(on: Vec<usize>) -> Struck {
        Struck { on, minority: Vec::new() }
    }
}

/// Why a fault was not injected.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Trouble {
    /// This machine lacks the named prerequisite.
    Lacking(String),
    /// No replica is a suitable target now. Nothing was changed, so nothing needs healing.
    Nobody,
    /// The injection failed.
    Failed(String),
}

impl From<String> for Trouble {
    fn from(why: String) -> Trouble {
        Trouble::Failed(why)
    }
}

/// Injects one fault and heals it.
pub(crate) trait Nemesis {
    fn inject(&mut self, world: &mut World) -> Result<Struck, Trouble>;

    /// Verifies, just before healing, that the fault took effect. Returns the proof or what is missing.
    fn fired(&mut self, world: &mut World) -> Result<String, String>;

    fn heal(&mut self, world: &mut World) -> Result<(), String>;
}

impl Fault {
    /// Creates the nemesis for this fault. `holder` is the number of its step.
    pub(crate) fn nemesis(&self, holder: Holder) -> Box<dyn Nemesis> {
        use whom::Hit;
        let hit = |aim: &Aim| Hit::new(*aim, holder);
        match self {
            Fault::Kill { aim } => Box::new(kill::Kill::new(hit(aim))),
            Fault::Pause { aim } => Box::new(pause::Pause::new(hit(aim))),
            Fault::Partition { split, draw } => {
                Box::new(partition::Partition::new(*split, *draw, holder))
            }
            Fault::NoClients { aim } => Box::new(partition::NoClients::new(hit(aim))),
            Fault::Reset { aim } => Box::new(network::Reset::new(hit(aim))),
            Fault::Network { aim, shape } => Box::new(network::Spoil::new(hit(aim), *shape)),
            Fault::Clock { aim, milliseconds } => {
                Box::new(clock::Shift::new(hit(aim), *milliseconds))
            }
            Fault::Cpu { aim, percent } => Box::new(starve::Cpu::new(hit(aim), *percent)),
            Fault::Memory { aim, mebibytes } => Box::new(starve::Memory::new(hit(aim), *mebibytes)),
            Fault::FullDisk { aim } => Box::new(disks::Full::new(hit(aim))),
            Fault::FullForGood { aim } => Box::new(disks::FullForGood::new(hit(aim))),
            Fault::GoneFolder { aim } => Box::new(gone::Gone::new(hit(aim))),
            Fault::ReadError { aim, after } => Box::new(read::Failing::new(hit(aim), *after)),
            Fault::SyncError { aim } => Box::new(sync::Failing::new(hit(aim))),
            Fault::SlowSync { aim, milliseconds } => {
                Box::new(sync::Slow::new(hit(aim), *milliseconds))
            }
            Fault::SlowDisk { aim, writes } => Box::new(starve::SlowDisk::new(hit(aim), *writes)),
            Fault::HungDisk { aim } => Box::new(disks::Hung::new(hit(aim))),
            Fault::PowerCut { aim } => Box::new(power::PowerCut::new(hit(aim))),
            Fault::PowerCutAt { aim, place, empty_disk } => {
                Box::new(power::PowerCutAt::new(hit(aim), place.clone(), *empty_disk))
            }
            Fault::PowerCutInChange => Box::new(power::PowerCutInChange::new(holder)),
            Fault::FirstStart { .. } => Box::new(power::FirstStart),
            Fault::Transfer => Box::new(lead::Transfer::default()),
            Fault::StopLeader => Box::new(rolling::StopLeader::new(holder)),
            Fault::Rolling => Box::new(rolling::Rolling::new(holder)),
            Fault::Rotate => Box::new(rotate::Rotate::default()),
            Fault::Remove { aim } => Box::new(member::Remove::new(hit(aim))),
            Fault::Add => Box::new(member::Add::new(holder)),
            Fault::Replace { aim } => Box::new(member::Replace::new(hit(aim))),
            Fault::Wipe { aim } => Box::new(wipe::Wipe::new(hit(aim))),
            Fault::OldDisk { aim } => Box::new(wipe::OldDisk::new(hit(aim))),
            Fault::Damage { aim, part, harm, draw } => {
                Box::new(damage::Damage::new(hit(aim), *part, *harm, *draw))
            }
            Fault::DamagedWinner { aim, part, harm, draw } => {
                Box::new(winner::Winner::new(hit(aim), *part, *harm, *draw))
            }
            Fault::MixedVersions { draw } => Box::new(mixed::Mixed::new(*draw, holder)),
            Fault::Operate { act, on, draw } => {
                Box::new(operator::Operator::new(*act, on, *draw, holder))
            }
            Fault::CorruptSnapshot { aim } => Box::new(wipe::CorruptSnapshot::new(hit(aim))),
        }
    }

    /// Adds this fault's prerequisites to the run's setup.
    pub(crate) fn prepare(&self, setup: &mut Setup) {
        match self {
            Fault::Clock { .. } => setup.clock = true,
            Fault::MixedVersions { .. } => setup.founded_by = mixed::find_other().ok(),
            Fault::Rotate => setup.mutual_tls = true,
            Fault::SyncError { .. } | Fault::SlowSync { .. } | Fault::ReadError { .. } => {
                setup.shim = true;
            }
            Fault::Add | Fault::Replace { .. } => setup.spares = 1,
            Fault::Operate { .. } => (setup.spares, setup.operated) = (1, true),
            Fault::FirstStart { place } if places::KNOWN && Disk::can_mount().is_ok() => {
                setup.first_crash = Some(place.clone());
            }
            _ => {}
        }
    }
}

//! Faults and their nemeses. A fault is plain data, so that a schedule can be stored and replayed; its
//! nemesis injects it, verifies that it took effect, and heals it.

mod cgroups;
mod clock;
mod connections;
pub(crate) mod damage;
mod delete_dir;
mod disks;
mod kill;
mod member;
pub(crate) mod mixed;
mod network;
pub(crate) mod operator;
mod overload;
pub(crate) mod partition;
mod pause;
pub(crate) mod power;
mod proxy;
mod read;
mod repeat;
mod rolling;
mod rotate;
mod sync;
pub(crate) mod targets;
mod transfer;
mod winner;
mod wipe;

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::checkers::Defect;
use crate::disk::Disk;
use crate::disk::damage::{Corruption, Part};
use crate::failpoints;
use crate::net::shape::Shape;
use crate::replica::StepId;
use crate::world::{Setup, World};
use connections::{RefuseFollower, ResetConnections};
use operator::OperatorAction;
use partition::Split;
use targets::{Role, Selector};

/// One fault of a schedule.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "kebab-case")]
pub(crate) enum Fault {
    /// SIGKILL; healed by a restart.
    Kill { aim: Selector },
    /// SIGSTOP; healed by SIGCONT.
    Pause { aim: Selector },
    /// Links between replicas are cut.
    Partition { split: Split, draw: u64 },
    /// Clients cannot reach some replicas, which still reach each other.
    NoClients { aim: Selector },
    /// Peer connections get TCP resets.
    Reset { aim: Selector },
    /// Established peer connections are reset repeatedly, while new ones succeed.
    ResetConnections { aim: Selector },
    /// The leader refuses a follower's connections, and its own to that follower are reset repeatedly.
    RefuseFollower { aim: Selector },
    /// Peer proxies close their connections and their ports.
    RestartProxy { aim: Selector },
    /// SIGKILL behind a peer proxy that keeps accepting connections; healed by a restart.
    KillBehindProxy { aim: Selector },
    /// Additional clients push more than the cluster can commit in time.
    Overload,
    /// Peer traffic is delayed, dropped, duplicated, reordered or throttled.
    Network { aim: Selector, shape: Shape },
    /// Peer links drop large packets.
    Mtu { aim: Selector },
    /// DNS lookups fail.
    DnsError { aim: Selector },
    /// DNS lookups hang.
    HungDns { aim: Selector },
    /// The wall clock is off.
    Clock { aim: Selector, milliseconds: i64 },
    /// The process is limited to a share of one CPU.
    Cpu { aim: Selector, percent: u32 },
    /// The kernel kills the process if it allocates more than this much additional memory.
    Memory { aim: Selector, mebibytes: u32 },
    /// The disk has only this many bytes left.
    FullDisk { aim: Selector, left: u64 },
    /// The disk stays full whatever the replica frees, while another replica is down.
    FullForGood { aim: Selector },
    /// A running replica's data directory is deleted; healed by a restart.
    GoneFolder { aim: Selector },
    /// One log read fails at startup, after `after` successful reads.
    ReadError { aim: Selector, after: u64 },
    /// fsync fails.
    SyncError { aim: Selector },
    /// fsync takes longer.
    SlowSync { aim: Selector, milliseconds: u64 },
    /// fsync hangs.
    HungSync { aim: Selector },
    /// Reads of the data directory hang.
    HungReads { aim: Selector },
    /// The disk is limited to this many writes per second.
    SlowDisk { aim: Selector, writes: u32 },
    /// The disk blocks all writes.
    HungDisk { aim: Selector },
    /// The process dies and its unsynced data is lost.
    PowerCut { aim: Selector },
    /// The process dies at the failpoint `place`, and its unsynced data is lost.
    PowerCutAt { aim: Selector, place: String, empty_disk: bool },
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
    Remove { aim: Selector },
    /// A spare replica joins; healed by removing it.
    Add,
    /// A spare replica replaces a permanently lost one.
    Replace { aim: Selector },
    /// A replica starts with an empty disk.
    Wipe { aim: Selector },
    /// A replica starts with an older copy of its disk.
    OldDisk { aim: Selector },
    /// A stopped replica's files are corrupted.
    Damage { aim: Selector, part: Part, harm: Corruption, draw: u64 },
    /// An up-to-date replica's log is corrupted while the others are down or lagging.
    DamagedWinner { aim: Selector, part: Part, harm: Corruption, draw: u64 },
    /// The replicas are rolled to another version; healed by rolling back.
    MixedVersions { draw: u64 },
    /// An operator action, correct or mistaken.
    Operate { act: OperatorAction, on: Vec<usize>, draw: u64 },
    /// Each snapshot sent to a wiped replica is corrupted in transit.
    CorruptSnapshot { aim: Selector },
}

/// The replicas that a fault affected.
#[derive(Debug, Clone, Default)]
pub(crate) struct Affected {
    pub(crate) on: Vec<usize>,
    /// The replicas that the fault cuts off from a majority.
    pub(crate) minority: Vec<usize>,
}

impl Affected {
    /// For replicas that are down. The running ones are cut off unless they are a majority.
    pub(crate) fn down(on: Vec<usize>, world: &World) -> Affected {
        let left = (0..world.founders).filter(|number| world.replicas[*number].is_running());
        let left: Vec<usize> = left.collect();
        let minority = if left.len() * 2 <= world.founders { left } else { Vec::new() };
        Affected { on, minority }
    }

    pub(crate) fn on(on: Vec<usize>) -> Affected {
        Affected { on, minority: Vec::new() }
    }
}

/// Why a fault was not injected.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum InjectError {
    /// This machine lacks the named prerequisite.
    Unsupported(String),
    /// No replica is a suitable target now. Nothing was changed, so nothing needs healing.
    NoTarget,
    /// The injection failed.
    Failed(String),
}

impl From<String> for InjectError {
    fn from(why: String) -> InjectError {
        InjectError::Failed(why)
    }
}

/// Injects one fault and heals it.
pub(crate) trait Nemesis {
    fn inject(&mut self, world: &mut World) -> Result<Affected, InjectError>;

    /// Verifies, just before healing, that the fault took effect. Returns the proof or what is missing.
    fn fired(&mut self, world: &mut World) -> Result<String, String>;

    fn heal(&mut self, world: &mut World) -> Result<(), String>;
}

impl Fault {
    /// Creates the nemesis for this fault. `holder` is the number of its step.
    pub(crate) fn nemesis(&self, holder: StepId) -> Box<dyn Nemesis> {
        use targets::Targets;
        let hit = |aim: &Selector| Targets::new(*aim, holder);
        let preloaded = |aim, mode: &str| Box::new(sync::Survivable::new(hit(aim), mode));
        match self {
            Fault::Kill { aim } => Box::new(kill::Kill::new(hit(aim))),
            Fault::Pause { aim } => Box::new(pause::Pause::new(hit(aim))),
            Fault::Partition { split, draw } => {
                Box::new(partition::Partition::new(*split, *draw, holder))
            }
            Fault::NoClients { aim } => Box::new(partition::NoClients::new(hit(aim))),
            Fault::Reset { aim } => Box::new(network::Reset::new(hit(aim))),
            Fault::ResetConnections { aim } => Box::new(ResetConnections::new(hit(aim))),
            Fault::RefuseFollower { aim } => Box::new(RefuseFollower::new(hit(aim))),
            Fault::RestartProxy { aim } => Box::new(proxy::RestartProxy::new(hit(aim))),
            Fault::KillBehindProxy { aim } => Box::new(proxy::KillBehindProxy::new(hit(aim))),
            Fault::Overload => Box::new(overload::Overload::default()),
            Fault::Network { aim, shape } => Box::new(network::Degrade::new(hit(aim), *shape)),
            Fault::Clock { aim, milliseconds } => {
                Box::new(clock::Shift::new(hit(aim), *milliseconds))
            }
            Fault::Cpu { aim, percent } => Box::new(cgroups::Cpu::new(hit(aim), *percent)),
            Fault::Memory { aim, mebibytes } => {
                Box::new(cgroups::Memory::new(hit(aim), *mebibytes))
            }
            Fault::FullDisk { aim, left } => Box::new(disks::Full::new(hit(aim), *left)),
            Fault::FullForGood { aim } => Box::new(disks::StaysFull::new(hit(aim))),
            Fault::GoneFolder { aim } => Box::new(delete_dir::DeleteDataDir::new(hit(aim))),
            Fault::ReadError { aim, after } => Box::new(read::Failing::new(hit(aim), *after)),
            Fault::SyncError { aim } => Box::new(sync::Failing::new(hit(aim))),
            Fault::SlowSync { aim, milliseconds } => {
                preloaded(aim, &format!("slow {milliseconds}"))
            }
            Fault::HungSync { aim } => preloaded(aim, "hang"),
            Fault::HungReads { aim } => preloaded(aim, "hang-reads"),
            Fault::DnsError { aim } => preloaded(aim, "dns-fail"),
            Fault::HungDns { aim } => preloaded(aim, "dns-hang"),
            Fault::Mtu { aim } => Box::new(network::Mtu(hit(aim))),
            Fault::SlowDisk { aim, writes } => Box::new(cgroups::SlowDisk::new(hit(aim), *writes)),
            Fault::HungDisk { aim } => Box::new(disks::Hung::new(hit(aim))),
            Fault::PowerCut { aim } => Box::new(power::PowerCut::new(hit(aim))),
            Fault::PowerCutAt { aim, place, empty_disk } => {
                Box::new(power::PowerCutAt::new(hit(aim), place.clone(), *empty_disk))
            }
            Fault::PowerCutInChange => Box::new(power::PowerCutInChange::new(holder)),
            Fault::FirstStart { .. } => Box::new(power::FirstStart),
            Fault::Transfer => Box::new(transfer::Transfer::default()),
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
                Box::new(winner::CorruptWinner::new(hit(aim), *part, *harm, *draw))
            }
            Fault::MixedVersions { draw } => Box::new(mixed::Mixed::new(*draw, holder)),
            Fault::Operate { act, on, draw } => {
                Box::new(operator::Operator::new(*act, on, *draw, holder))
            }
            Fault::CorruptSnapshot { aim } => Box::new(wipe::CorruptSnapshot::new(hit(aim))),
        }
    }

    /// The kind of partial failure that this is, if it can be audited.
    pub(crate) fn defect(&self) -> Option<Defect> {
        Some(match self {
            Fault::SlowSync { milliseconds, .. } => {
                Defect::SlowSync(Duration::from_millis(*milliseconds))
            }
            Fault::HungSync { .. } | Fault::HungDisk { .. } => Defect::HungSync,
            Fault::HungReads { .. } => Defect::HungReads,
            Fault::FullDisk { .. } => Defect::FullDisk,
            Fault::Mtu { aim } if aim.role == Role::TwoFollowers => Defect::FollowerLink,
            Fault::Mtu { .. } => Defect::Links,
            Fault::DnsError { .. } | Fault::HungDns { .. } => Defect::Dns,
            _ => return None,
        })
    }

    /// Adds this fault's prerequisites to the run's setup.
    pub(crate) fn prepare(&self, setup: &mut Setup) {
        match self {
            Fault::Clock { .. } => setup.clock = true,
            Fault::MixedVersions { .. } => setup.founded_by = mixed::find_other().ok(),
            Fault::Rotate => setup.mutual_tls = true,
            Fault::RestartProxy { .. } | Fault::KillBehindProxy { .. } => setup.proxies = true,
            Fault::SyncError { .. }
            | Fault::SlowSync { .. }
            | Fault::ReadError { .. }
            | Fault::HungSync { .. }
            | Fault::HungReads { .. } => {
                setup.shim = true;
            }
            Fault::DnsError { .. } | Fault::HungDns { .. } => {
                (setup.shim, setup.dns) = (true, true);
            }
            Fault::Add | Fault::Replace { .. } => setup.spares = 1,
            Fault::Operate { .. } => (setup.spares, setup.operated) = (1, true),
            Fault::FirstStart { place } if failpoints::ENABLED && Disk::can_mount().is_ok() => {
                setup.first_crash = Some(place.clone());
            }
            _ => {}
        }
    }
}

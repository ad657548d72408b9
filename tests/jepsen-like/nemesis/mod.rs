//! Faults and their nemeses. A fault is plain data, so that a schedule can be stored and replayed; its
//! nemesis injects it, verifies that it took effect, and heals it.

mod candidate;
mod catch_up;
mod cgroups;
mod clock;
mod connections;
pub(crate) mod corrupt;
mod delete_dir;
mod disks;
mod kill;
mod member;
pub(crate) mod mixed;
pub(crate) mod network;
pub(crate) mod operator;
mod overload;
pub(crate) mod partition;
mod pause;
pub(crate) mod power;
mod proxy;
mod read;
mod restore;
mod rolling;
mod rotate;
pub(crate) mod runaway;
mod sync;
pub(crate) mod targets;
mod transfer;
mod wipe;

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::checkers::Defect;
use crate::disk::Disk;
use crate::disk::corrupt::{Corruption, Part};
use crate::failpoints;
use crate::net::shape::Shape;
use crate::replica::StepId;
use crate::world::{Setup, World};
use connections::{RefuseFollower, ResetConnections};
use delete_dir::DeleteDataDir;
use network::{Degrade, Dropped};
use operator::OperatorAction;
use partition::Split;
use targets::{Role, Selector};

/// One fault of a schedule.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "kebab-case")]
pub(crate) enum Fault {
    /// SIGKILL; healed by a restart.
    Kill { target: Selector },
    /// SIGSTOP; healed by SIGCONT.
    Pause { target: Selector },
    /// Links between replicas are cut.
    Partition { split: Split, draw: u64 },
    /// Clients cannot reach some replicas, which still reach each other.
    NoClients { target: Selector },
    /// Peer connections get TCP resets.
    Reset { target: Selector },
    /// Established peer connections are reset repeatedly, while new ones succeed.
    ResetConnections { target: Selector },
    /// The leader refuses a follower's connections, and its own to that follower are reset repeatedly.
    RefuseFollower { target: Selector },
    /// Peer proxies close their connections and their ports.
    RestartProxy { target: Selector },
    /// SIGKILL behind a peer proxy that keeps accepting connections; healed by a restart.
    KillBehindProxy { target: Selector },
    /// Additional clients push more than the cluster can commit in time.
    Overload,
    /// Peer traffic is delayed, dropped, duplicated, reordered or throttled.
    Network { target: Selector, shape: Shape },
    /// Peer links drop some packets.
    Filter { target: Selector, dropped: Dropped },
    /// A follower catches up over a slow link with a deep queue.
    SlowCatchUp { target: Selector, delay_ms: u64 },
    /// This many disks are restored from snapshots that were taken `apart_ms` apart.
    Restore { disks: usize, apart_ms: u64 },
    /// DNS lookups fail.
    DnsError { target: Selector },
    /// DNS lookups hang.
    HungDns { target: Selector },
    /// The wall clock is off.
    Clock { target: Selector, milliseconds: i64 },
    /// The process is limited to a share of one CPU.
    Cpu { target: Selector, percent: u32 },
    /// The kernel kills the process if it allocates more than this much additional memory.
    Memory { target: Selector, mebibytes: u32 },
    /// The disk has only this many bytes left.
    FullDisk { target: Selector, left: u64 },
    /// The disk stays full whatever the replica frees, while another replica is down.
    DiskStaysFull { target: Selector },
    /// A running replica's data directory is deleted; healed by a restart.
    DeleteDataDir { target: Selector },
    /// One log read fails at startup, after `after` successful reads.
    ReadError { target: Selector, after: u64 },
    /// fsync fails.
    SyncError { target: Selector },
    /// fsync takes longer.
    SlowSync { target: Selector, milliseconds: u64 },
    /// fsync hangs.
    HungSync { target: Selector },
    /// Reads of the data directory hang.
    HungReads { target: Selector },
    /// The disk is limited to this many writes per second.
    SlowDisk { target: Selector, writes: u32 },
    /// The disk blocks all writes.
    HungDisk { target: Selector },
    /// The process dies and its unsynced data is lost.
    PowerCut { target: Selector },
    /// The process dies at `failpoint`, and its unsynced data is lost.
    PowerCutAt { target: Selector, failpoint: String, empty_disk: bool },
    /// The leader dies during a membership change, and its unsynced data is lost.
    PowerCutInChange,
    /// All replicas die at `failpoint` during cluster bootstrap.
    FirstStart { failpoint: String },
    /// Leadership is transferred.
    Transfer,
    /// SIGTERM to the leader; healed by a restart.
    StopLeader,
    /// A rolling restart with SIGTERM.
    Rolling,
    /// The CA for mutual TLS between replicas is rotated.
    Rotate,
    /// A member is removed; healed by rejoining with an empty disk.
    Remove { target: Selector },
    /// A spare replica joins; healed by removing it.
    Add,
    /// A spare replica replaces a permanently lost one.
    Replace { target: Selector },
    /// A replica starts with an empty disk.
    Wipe { target: Selector },
    /// A replica starts with an older copy of its disk.
    OldDisk { target: Selector },
    /// A stopped replica's files are corrupted.
    CorruptFile { target: Selector, part: Part, corruption: Corruption, draw: u64 },
    /// An up-to-date replica's log is corrupted while the others are down or lagging.
    CorruptCandidate { target: Selector, part: Part, corruption: Corruption, draw: u64 },
    /// The replicas are rolled to another version; healed by rolling back.
    MixedVersions { draw: u64 },
    /// An operator action, correct or mistaken.
    Operate { action: OperatorAction, on: Vec<usize>, draw: u64 },
    /// Each snapshot sent to a wiped replica is corrupted in transit.
    CorruptSnapshot { target: Selector },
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
    #[expect(clippy::too_many_lines, reason = "one arm for each fault")]
    pub(crate) fn nemesis(&self, holder: StepId) -> Box<dyn Nemesis> {
        use targets::Targets;
        let hit = |target: &Selector| Targets::new(*target, holder);
        let preloaded = |target, mode: &str| Box::new(sync::Survivable::new(hit(target), mode));
        match self {
            Fault::Kill { target } => Box::new(kill::Kill::new(hit(target))),
            Fault::Pause { target } => Box::new(pause::Pause::new(hit(target))),
            Fault::Partition { split, draw } => {
                Box::new(partition::Partition::new(*split, *draw, holder))
            }
            Fault::NoClients { target } => Box::new(partition::NoClients::new(hit(target))),
            Fault::Reset { target } => Box::new(network::Reset::new(hit(target))),
            Fault::ResetConnections { target } => Box::new(ResetConnections::new(hit(target))),
            Fault::RefuseFollower { target } => Box::new(RefuseFollower::new(hit(target))),
            Fault::RestartProxy { target } => Box::new(proxy::RestartProxy::new(hit(target))),
            Fault::KillBehindProxy { target } => Box::new(proxy::KillBehindProxy::new(hit(target))),
            Fault::Overload => Box::new(overload::Overload::default()),
            Fault::Network { target, shape } => Box::new(Degrade::new(hit(target), *shape)),
            Fault::Clock { target, milliseconds } => {
                Box::new(clock::Shift::new(hit(target), *milliseconds))
            }
            Fault::Cpu { target, percent } => Box::new(cgroups::Cpu::new(hit(target), *percent)),
            Fault::Memory { target, mebibytes } => {
                Box::new(cgroups::Memory::new(hit(target), *mebibytes))
            }
            Fault::FullDisk { target, left } => Box::new(disks::Full::new(hit(target), *left)),
            Fault::DiskStaysFull { target } => Box::new(disks::StaysFull::new(hit(target))),
            Fault::DeleteDataDir { target } => Box::new(DeleteDataDir::new(hit(target))),
            Fault::ReadError { target, after } => Box::new(read::Failing::new(hit(target), *after)),
            Fault::SyncError { target } => Box::new(sync::Failing::new(hit(target))),
            Fault::SlowSync { target, milliseconds } => {
                preloaded(target, &format!("slow {milliseconds}"))
            }
            Fault::HungSync { target } => preloaded(target, "hang"),
            Fault::HungReads { target } => preloaded(target, "hang-reads"),
            Fault::DnsError { target } => preloaded(target, "dns-fail"),
            Fault::HungDns { target } => preloaded(target, "dns-hang"),
            Fault::Filter { target, dropped } => Box::new(network::Filter(hit(target), *dropped)),
            Fault::SlowCatchUp { target, delay_ms } => {
                Box::new(catch_up::SlowCatchUp(hit(target), *delay_ms))
            }
            &Fault::Restore { disks, apart_ms } => {
                Box::new(restore::Restore { holder, disks, apart_ms, commands: 0 })
            }
            Fault::SlowDisk { target, writes } => {
                Box::new(cgroups::SlowDisk::new(hit(target), *writes))
            }
            Fault::HungDisk { target } => Box::new(disks::Hung::new(hit(target))),
            Fault::PowerCut { target } => Box::new(power::PowerCut::new(hit(target))),
            Fault::PowerCutAt { target, failpoint, empty_disk } => {
                Box::new(power::PowerCutAt::new(hit(target), failpoint.clone(), *empty_disk))
            }
            Fault::PowerCutInChange => Box::new(power::PowerCutInChange::new(holder)),
            Fault::FirstStart { .. } => Box::new(power::FirstStart),
            Fault::Transfer => Box::new(transfer::Transfer::default()),
            Fault::StopLeader => Box::new(rolling::StopLeader::new(holder)),
            Fault::Rolling => Box::new(rolling::Rolling::new(holder)),
            Fault::Rotate => Box::new(rotate::Rotate::default()),
            Fault::Remove { target } => Box::new(member::Remove::new(hit(target))),
            Fault::Add => Box::new(member::Add::new(holder)),
            Fault::Replace { target } => Box::new(member::Replace::new(hit(target))),
            Fault::Wipe { target } => Box::new(wipe::Wipe::new(hit(target))),
            Fault::OldDisk { target } => Box::new(wipe::OldDisk::new(hit(target))),
            Fault::CorruptFile { target, part, corruption, draw } => {
                Box::new(corrupt::CorruptFile::new(hit(target), *part, *corruption, *draw))
            }
            Fault::CorruptCandidate { target, part, corruption, draw } => {
                Box::new(candidate::CorruptCandidate::new(hit(target), *part, *corruption, *draw))
            }
            Fault::MixedVersions { draw } => Box::new(mixed::Mixed::new(*draw, holder)),
            Fault::Operate { action, on, draw } => {
                Box::new(operator::Operator::new(*action, on, *draw, holder))
            }
            Fault::CorruptSnapshot { target } => Box::new(wipe::CorruptSnapshot::new(hit(target))),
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
            Fault::SlowCatchUp { .. } => Defect::SlowLink,
            Fault::Restore { .. } => Defect::Restored,
            Fault::Filter { dropped: Dropped::OutboundCalls, .. } => Defect::Calls,
            Fault::Filter { target, .. } if target.role == Role::TwoFollowers => {
                Defect::FollowerLink
            }
            Fault::Filter { .. } => Defect::Links,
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
            Fault::FirstStart { failpoint } if failpoints::ENABLED && Disk::can_mount().is_ok() => {
                setup.first_crash = Some(failpoint.clone());
            }
            _ => {}
        }
    }
}

//! The matrix of partial faults, and what each one leaves working.

use std::time::Duration;

use crate::replica::tests::sim::disk::DiskFault;
use crate::replica::tests::sim::dns::DnsFault;
use crate::replica::tests::sim::nemesis::is_leader;
use crate::replica::tests::sim::run_log::log_event;
use crate::replica::tests::sim::world::{World, address};

/// The size of the largest message that passes a stalled link.
pub(super) const MTU: usize = 1400;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    SlowSync,
    HungSync,
    HungReads,
    FullDisk,
    StalledLink,
    Dns(DnsFault),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Target {
    Leader,
    Follower,
    All,
    /// Only the link between two followers.
    TwoFollowers,
}

/// What happens to the leader during the fault.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Event {
    Crash,
    Transfer,
}

/// The default test run covers the first rows.
const ROWS: &[(Kind, Target, Option<Event>)] = &[
    (Kind::SlowSync, Target::All, None),
    (Kind::HungSync, Target::Leader, None),
    (Kind::StalledLink, Target::Leader, None),
    (Kind::HungSync, Target::Follower, None),
    (Kind::FullDisk, Target::All, Some(Event::Crash)),
    (Kind::StalledLink, Target::TwoFollowers, None),
    (Kind::HungReads, Target::Leader, None),
    (Kind::StalledLink, Target::Follower, None),
    (Kind::SlowSync, Target::All, Some(Event::Transfer)),
    (Kind::FullDisk, Target::Leader, None),
    (Kind::Dns(DnsFault::Fails), Target::All, None),
    (Kind::Dns(DnsFault::Hangs), Target::All, Some(Event::Crash)),
    (Kind::SlowSync, Target::Leader, None),
    (Kind::SlowSync, Target::Follower, None),
    (Kind::SlowSync, Target::Leader, Some(Event::Crash)),
    (Kind::SlowSync, Target::Follower, Some(Event::Crash)),
    (Kind::SlowSync, Target::All, Some(Event::Crash)),
    (Kind::SlowSync, Target::Leader, Some(Event::Transfer)),
    (Kind::SlowSync, Target::Follower, Some(Event::Transfer)),
    (Kind::HungSync, Target::All, None),
    (Kind::HungReads, Target::Follower, None),
    (Kind::HungReads, Target::All, None),
    (Kind::HungReads, Target::All, Some(Event::Crash)),
    (Kind::FullDisk, Target::Follower, None),
    (Kind::FullDisk, Target::All, None),
    (Kind::StalledLink, Target::All, None),
    (Kind::Dns(DnsFault::Fails), Target::Leader, None),
    (Kind::Dns(DnsFault::Fails), Target::Follower, None),
    (Kind::Dns(DnsFault::Hangs), Target::Leader, None),
    (Kind::Dns(DnsFault::Hangs), Target::Follower, None),
];

#[derive(Debug, Clone, Copy)]
pub(super) struct Case {
    pub(super) kind: Kind,
    pub(super) target: Target,
    pub(super) event: Option<Event>,
    pub(super) size: usize,
    pub(super) is_busy: bool,
}

impl Case {
    /// Consecutive seeds cover each row with three and five replicas, busy and idle.
    pub(super) fn from_seed(seed: u64) -> Case {
        let seed = usize::try_from(seed).unwrap();
        let (round, row) = (seed / ROWS.len(), seed % ROWS.len());
        let (kind, target, event) = ROWS[row];
        let (size, is_busy) = [(3, true), (3, false), (5, true), (5, false)][(round + row) % 4];
        Case { kind, target, event, size, is_busy }
    }

    /// Starts the fault, and returns the replicas that have it.
    pub(super) fn inject(self, world: &World) -> Vec<usize> {
        let (random, leader) = (&world.random, leader(world).unwrap_or(0));
        let first = random.index(self.size - 1);
        let follower = |nth: usize| (leader + 1 + (first + nth) % (self.size - 1)) % self.size;
        let hit = match self.target {
            Target::Leader => vec![leader],
            Target::Follower => vec![follower(0)],
            Target::All => (0..self.size).collect(),
            Target::TwoFollowers => vec![follower(0), follower(1)],
        };
        let fail_disks = |fault| {
            log_event(format!("{fault:?} on {hit:?}"));
            for index in &hit {
                world.nodes()[*index].device.set_fault(Some(fault));
            }
        };
        match self.kind {
            // Half of the runs get the longest fsync that the cluster must tolerate.
            Kind::SlowSync => fail_disks(DiskFault::SlowSync(
                random.millis(300, 3700).min(Duration::from_secs(2)),
            )),
            Kind::HungSync => fail_disks(DiskFault::HungSync),
            Kind::HungReads => fail_disks(DiskFault::HungReads),
            Kind::FullDisk => fail_disks(DiskFault::Full { free: (1 + random.below(30)) << 20 }),
            Kind::StalledLink => self.stall_links(world, &hit),
            Kind::Dns(fault) => {
                log_event(format!("DNS {fault:?} on {hit:?}"));
                for index in &hit {
                    world.nodes()[*index].dns.set_fault(Some(fault));
                }
            }
        }
        hit
    }

    fn stall_links(self, world: &World, hit: &[usize]) {
        let (outbound, inbound) =
            [(true, true), (true, false), (false, true)][world.random.index(3)];
        log_event(format!("links of {hit:?} stall; outbound: {outbound}, inbound: {inbound}"));
        for (from, to) in (0..self.size).flat_map(|a| (0..self.size).map(move |b| (a, b))) {
            let stalls = match self.target {
                Target::TwoFollowers => hit.contains(&from) && hit.contains(&to),
                _ => outbound && hit.contains(&from) || inbound && hit.contains(&to),
            };
            world.net.set_mtu((address(from), address(to)), (stalls && from != to).then_some(MTU));
        }
    }

    /// The cause with which the replicas that have the fault must be named; `None` if they are up.
    pub(super) fn cause(self) -> Option<&'static str> {
        match self.kind {
            Kind::SlowSync | Kind::Dns(_) => None,
            Kind::HungSync | Kind::HungReads => Some("disk"),
            Kind::FullDisk => Some("space"),
            Kind::StalledLink => (self.target != Target::TwoFollowers).then_some("link"),
        }
    }

    /// Whether the replicas that have the fault must stay ready and serve requests.
    pub(super) fn keeps_serving(self) -> bool {
        self.cause().is_none()
            || self.target == Target::All && matches!(self.kind, Kind::HungReads | Kind::FullDisk)
    }

    pub(super) fn allows_only_deletes(self) -> bool {
        (self.kind, self.target) == (Kind::FullDisk, Target::All)
    }
}

/// The term of a running replica.
pub(in super::super) fn term(world: &World, index: usize) -> Option<u64> {
    Some(world.replica(index)?.0.running().ok()?.engine.voter.votes.newest()?.leader_id.term)
}

/// The leader of the newest term.
pub(in super::super) fn leader(world: &World) -> Option<usize> {
    (0..world.size).filter(|index| is_leader(world, *index)).max_by_key(|index| term(world, *index))
}

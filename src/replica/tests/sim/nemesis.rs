//! Injects random faults: partitions, stalled links, crashes, clock jumps, failing and corrupt disks.

use std::collections::BTreeSet;
use std::time::Duration;

use super::disk::DiskFault;
use super::dns::DnsFault;
use super::net::{Closed, NetConditions, between};
use super::run_log::log_event;
use super::world::{NODES, World, address};
use crate::pb::v1::change_members_request::Change as MemberChange;
use crate::storage::power::CrashKind;

/// The maximum downtime of a replica.
const DOWN_MAX: Duration = Duration::from_secs(2);

/// The fault injector of one run.
pub(super) struct Nemesis {
    world: World,
    /// The range of pauses between two faults, in milliseconds.
    pause: (u64, u64),
    /// Whether a disk may still be lost or corrupted. The cluster tolerates only one at a time.
    may_corrupt: bool,
}

impl Nemesis {
    pub(super) fn new(world: World) -> Nemesis {
        let random = &world.random;
        let pause = if random.permille(500) { (20, 200) } else { (100, 900) };
        let may_corrupt = random.permille(250);
        let mut conditions = NetConditions::default();
        if random.permille(600) {
            conditions.lost = random.below(60);
            conditions.late = random.below(200);
        }
        if random.permille(500) {
            conditions.repeated = random.below(150);
        }
        if random.permille(300) {
            conditions.corrupted = 300;
        }
        log_event(format!("{conditions:?}, may corrupt a disk: {may_corrupt}"));
        world.net.set_conditions(conditions);
        Nemesis { world, pause, may_corrupt }
    }

    /// Injects faults until the run ends.
    pub(super) async fn run(mut self) {
        while !self.world.is_over() {
            tokio::time::sleep(self.world.random.millis(self.pause.0, self.pause.1)).await;
            self.inject_fault();
            for index in 0..NODES {
                self.maybe_restart(index);
            }
        }
    }

    fn inject_fault(&mut self) {
        match self.world.random.below(24) {
            0..=3 => self.close_links(),
            4..=6 => self.world.net.heal(),
            7..=9 => self.crash_one(),
            10 => {
                let cut = self.cut();
                for index in 0..NODES {
                    if self.world.random.permille(750) {
                        self.world.crash(index, cut);
                    }
                }
            }
            11..=14 => {
                let operations = self.world.random.below(40);
                self.world.arm(self.pick_replica(), self.cut(), operations);
            }
            15 => self.jump_clock(),
            16 => self.slow_disk(),
            17 => self.transfer_leadership(),
            18 => self.restart_at_once(),
            19 | 20 => self.fail_disks(),
            21 => self.stall_links(),
            22 => self.fail_dns(),
            _ => {
                if self.may_corrupt {
                    self.may_corrupt = !self.corrupt_disk();
                }
            }
        }
    }

    fn cut(&self) -> CrashKind {
        CrashKind::ALL[self.world.random.index(CrashKind::ALL.len())]
    }

    /// Picks the leader half of the time, and otherwise a random replica.
    fn pick_replica(&self) -> usize {
        let leader = (0..NODES).find(|index| is_leader(&self.world, *index));
        let leader = leader.filter(|_| self.world.random.permille(500));
        leader.unwrap_or_else(|| self.world.random.index(NODES))
    }

    fn close_links(&self) {
        let how = if self.world.random.permille(400) { Closed::Held } else { Closed::Cut };
        let all: BTreeSet<String> = (0..NODES).map(address).collect();
        let one = BTreeSet::from([address(self.pick_replica())]);
        let others: BTreeSet<String> = all.difference(&one).cloned().collect();
        let (some, others) = match self.world.random.below(4) {
            0 | 1 => (one, others),
            // A partial partition: two replicas cannot reach each other, but both reach the third.
            2 => (one, others.into_iter().take(1).collect()),
            _ => (all.clone(), all),
        };
        log_event(format!("closed ({how:?}): {some:?} to {others:?}"));
        let both = self.world.random.permille(700);
        for (from, to) in between(&some, &others) {
            self.world.net.close(&from, &to, how);
            if both {
                self.world.net.close(&to, &from, how);
            }
            // False evidence that a leader has exited.
            if self.world.random.permille(300) {
                self.world.net.refuse(&to, &from);
            }
        }
    }

    fn crash_one(&self) {
        self.world.crash(self.pick_replica(), self.cut());
    }

    /// Restarts a replica before its peers notice the crash.
    fn restart_at_once(&self) {
        let index = self.pick_replica();
        self.world.crash(index, self.cut());
        if self.world.nodes()[index].down_since.is_some() {
            self.world.start(index);
        }
    }

    fn jump_clock(&self) {
        let index = self.world.random.index(NODES);
        let nodes = self.world.nodes();
        let hours = i64::try_from(self.world.random.below(5)).unwrap() - 2;
        log_event(format!("the clock of {} jumps by {hours} h", nodes[index].name));
        nodes[index]
            .clock
            .fetch_add(hours * 3_600_000_000_000, std::sync::atomic::Ordering::Relaxed);
    }

    fn slow_disk(&self) {
        let index = self.pick_replica();
        let (pace, name) = {
            let nodes = self.world.nodes();
            (std::sync::Arc::clone(&nodes[index].device), nodes[index].name)
        };
        let (time, until) =
            (self.world.random.millis(20, 900), self.world.random.millis(100, 2000));
        log_event(format!("the disk of {name} takes {time:?} more"));
        pace.stall(time);
        tokio::spawn(async move {
            tokio::time::sleep(until).await;
            pace.stall(Duration::ZERO);
        });
    }

    /// Gives one disk or all disks a fault, or repairs them.
    fn fail_disks(&self) {
        let random = &self.world.random;
        let fault = match random.below(7) {
            0 | 1 => Some(DiskFault::SlowSync(random.millis(300, 2000))),
            2 => Some(DiskFault::HungSync),
            3 => Some(DiskFault::HungReads),
            4 => Some(DiskFault::Full { free: random.below(5) * (20 << 20) }),
            _ => None,
        };
        let one = self.pick_replica();
        let disks = if fault.is_none() || random.permille(300) { 0..NODES } else { one..one + 1 };
        for node in &self.world.nodes()[disks] {
            log_event(format!("the fault of the disk of {} is {fault:?}", node.name));
            node.device.set_fault(fault);
        }
    }

    /// Sets or removes a limit on some links. It is low, because the clients' pushes are small.
    fn stall_links(&self) {
        let random = &self.world.random;
        let mtu = random.permille(700).then(|| 150 + random.index(1000));
        let all: BTreeSet<String> = (0..NODES).map(address).collect();
        for link in between(&all, &all) {
            if mtu.is_none() || random.permille(400) {
                log_event(format!("the MTU of {link:?} is {mtu:?}"));
                self.world.net.set_mtu(link, mtu);
            }
        }
    }

    fn fail_dns(&self) {
        let random = &self.world.random;
        let fault = [None, Some(DnsFault::Fails), Some(DnsFault::Hangs)][random.index(3)];
        for node in self.world.nodes().iter().filter(|_| random.permille(700)) {
            log_event(format!("the DNS fault of {} is {fault:?}", node.name));
            node.dns.set_fault(fault);
        }
    }

    fn transfer_leadership(&self) {
        let Some((replica, _)) = self.world.replica(self.pick_replica()) else { return };
        log_event("leadership transfer requested");
        tokio::spawn(async move {
            let deadline = tokio::time::Instant::now() + Duration::from_secs(1);
            drop(replica.change_members(MemberChange::TransferLeader(0), deadline).await);
        });
    }

    /// Wipes or corrupts one disk. Returns whether it did.
    fn corrupt_disk(&self) -> bool {
        let index = self.world.random.index(NODES);
        // Only if the other replicas are running and have the data.
        let has_data = |other: usize| self.world.nodes()[other].committed_id.is_some();
        let runs = |other: usize| self.world.replica(other).is_some();
        let others_intact =
            (0..NODES).all(|other| other == index || (has_data(other) && runs(other)));
        if !others_intact || self.world.nodes()[index].starts == 0 {
            return false;
        }
        self.world.crash(index, self.cut());
        if self.world.random.permille(500) {
            self.world.wipe(index);
        } else {
            self.world.corrupt(index);
        }
        true
    }

    fn maybe_restart(&self, index: usize) {
        let down_for = self.world.nodes()[index].down_since.map(|since| since.elapsed());
        if down_for.is_some_and(|time| time > DOWN_MAX || self.world.random.permille(300)) {
            self.world.start(index);
        }
    }
}

/// Whether a replica considers itself the leader.
pub(super) fn is_leader(world: &World, index: usize) -> bool {
    let Some((replica, _)) = world.replica(index) else { return false };
    replica
        .running()
        .is_ok_and(|running| running.raft.status().leader == Some(running.identity.node))
}

//! Random operator actions on disks, addresses and flags.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use parking_lot::Mutex;

use super::ledger::{DiskState, Ledger};
use crate::recovery::offline::{OfflineReplica, RestoreOptions, inspect, restore};
use crate::replica::tests::sim::net::{Closed, NetConditions, between};
use crate::replica::tests::sim::run_log::log_event;
use crate::replica::tests::sim::world::{NODES, Node, World, address};
use crate::storage::power::CrashKind;
use crate::storage::testing::copy_dir;
use crate::storage::{DataDir, Identity};

/// The maximum number of replicas, including copies.
const REPLICAS_MAX: usize = 5;
/// The index of the first unused address.
const FREE_ADDRESSES: usize = 10;
const NAMES: [&str; 5] = ["a", "b", "c", "d", "e"];

/// A backup copy of a replica's disk.
struct Backup {
    replica: usize,
    path: PathBuf,
    held: Option<DiskState>,
}

pub(super) struct Operator {
    world: World,
    account: Arc<Mutex<Ledger>>,
    backups: Vec<Backup>,
    /// The range of pauses between two actions, in milliseconds.
    pause: (u64, u64),
    action_count: u64,
    done: usize,
}

impl Operator {
    pub(super) fn new(world: World, account: Arc<Mutex<Ledger>>) -> Operator {
        let random = &world.random;
        let pause = if random.permille(500) { (50, 1500) } else { (500, 12_000) };
        let action_count = 2 + random.below(8);
        if random.permille(300) {
            let (lost, late) = (random.below(10), random.below(100));
            world.net.set_conditions(NetConditions { lost, late, ..NetConditions::default() });
        }
        Operator { world, account, backups: Vec::new(), pause, action_count, done: 0 }
    }

    pub(super) async fn run(mut self) {
        for _ in 0..self.action_count {
            let pause = self.world.random.millis(self.pause.0, self.pause.1);
            tokio::time::sleep(pause).await;
            if self.world.is_over() {
                return;
            }
            self.random_action();
            self.account.lock().observe();
            for index in 0..self.world.count() {
                self.maybe_start(index);
            }
        }
    }

    fn random_action(&mut self) {
        let index = self.world.random.index(self.world.count());
        match self.world.random.below(20) {
            0..=2 => self.stop(index),
            3 | 4 => self.isolate(index),
            5 => self.world.net.heal(),
            6 | 7 => self.start_copy(index),
            8 | 9 => self.back_up(index),
            10 | 11 => self.roll_back_disk(),
            12 | 13 => self.wipe(index),
            14 | 15 => self.recover(index),
            16 => self.restore(index),
            17 => self.change_address(index),
            18 => self.change_join_list(index),
            _ => self.change_bootstrap_expect(index),
        }
    }

    fn name(&self, index: usize) -> String {
        format!("{} ({index})", self.world.nodes()[index].name)
    }

    fn stop(&self, index: usize) {
        let cut =
            if self.world.random.permille(700) { CrashKind::Killed } else { CrashKind::LosesAll };
        self.world.crash(index, cut);
    }

    fn maybe_start(&self, index: usize) {
        let is_down = self.world.nodes()[index].down_since.is_some();
        if is_down && self.world.random.permille(500) {
            self.world.start(index);
        }
    }

    fn isolate(&self, index: usize) {
        let all: BTreeSet<String> =
            self.world.nodes().iter().map(|node| node.address.clone()).collect();
        let one = BTreeSet::from([self.world.nodes()[index].address.clone()]);
        log_event(format!("{} is isolated", self.name(index)));
        for (from, to) in between(&one, &all) {
            self.world.net.close(&from, &to, Closed::Cut);
            self.world.net.close(&to, &from, Closed::Cut);
        }
    }

    /// A path for a new data directory.
    fn new_dir(&mut self) -> PathBuf {
        self.done += 1;
        self.world.dir().join(format!("by-hand-{}", self.done))
    }

    /// Copies the disk of a replica, running or not.
    fn copy(&mut self, index: usize) -> (PathBuf, Option<DiskState>) {
        let path = self.new_dir();
        let disk = self.world.nodes()[index].disk.clone();
        // A wiped disk has no directory until its replica starts.
        if disk.exists() {
            copy_dir(&disk, &path);
        }
        (path, self.account.lock().disks.get(&index).copied())
    }

    fn start_copy(&mut self, index: usize) {
        let count = self.world.count();
        if count >= REPLICAS_MAX {
            return;
        }
        self.world.mark_tampered();
        let (disk, held) = self.copy(index);
        log_event(format!("a copy of the disk of {} is started as {count}", self.name(index)));
        let mut node = Node::new(NAMES[count], address(count), disk, &self.world.random);
        node.join.clone_from(&self.world.nodes()[index].join);
        self.world.nodes().push(node);
        self.hold(count, held);
        self.world.start(count);
    }

    fn back_up(&mut self, index: usize) {
        let (path, held) = self.copy(index);
        log_event(format!("the disk of {} is backed up", self.name(index)));
        self.backups.push(Backup { replica: index, path, held });
    }

    fn roll_back_disk(&mut self) {
        if self.backups.is_empty() {
            return;
        }
        let chosen = self.world.random.index(self.backups.len());
        let (index, path) = (self.backups[chosen].replica, self.new_dir());
        self.change_disk(index);
        if self.backups[chosen].path.exists() {
            copy_dir(&self.backups[chosen].path, &path);
        }
        self.world.nodes()[index].disk = path;
        self.hold(index, self.backups[chosen].held);
        log_event(format!("{} gets an old copy of its disk", self.name(index)));
    }

    fn wipe(&mut self, index: usize) {
        self.change_disk(index);
        let disk = self.new_dir();
        let name = self.world.random.permille(300).then(|| self.world.random.index(NAMES.len()));
        let before = self.name(index);
        {
            let node = &mut self.world.nodes()[index];
            node.disk = disk;
            node.name = name.map_or(node.name, |name| NAMES[name]);
        }
        self.hold(index, None);
        log_event(format!("the disk of {before} is wiped; it is now {}", self.name(index)));
    }

    fn recover(&mut self, index: usize) {
        self.change_disk(index);
        let disk = self.world.nodes()[index].disk.clone();
        let remains = match OfflineReplica::read(&disk) {
            Ok(remains) => remains,
            Err(err) => return log_event(format!("{} is not recovered: {err}", self.name(index))),
        };
        let shared = self.account.lock().shared(index);
        let (before, certain) = (remains.identity.cluster, remains.committed.min(shared));
        let made = remains.force_new_cluster().unwrap();
        log_event(format!("{} is recovered up to entry {}", self.name(index), made.summary.index));
        self.made(index, &disk, made.summary.index, &[before], certain);
    }

    /// Restores a snapshot of a random replica onto this replica's disk.
    fn restore(&mut self, index: usize) {
        let source = self.world.random.index(self.world.count());
        let Some(file) = newest_snapshot(&self.world.nodes()[source].disk) else { return };
        let shared = self.account.lock().shared(source);
        let facts = inspect(&file).unwrap().summary;
        self.change_disk(index);
        let (disk, name) = {
            let nodes = self.world.nodes();
            (nodes[index].disk.clone(), nodes[index].name)
        };
        let before = DataDir::lock(&disk).unwrap().identity().unwrap();
        restore(&file, &disk, name, RestoreOptions { force: true, replace_cluster: true }).unwrap();
        log_event(format!("{} gets a snapshot of {source} at {}", self.name(index), facts.index));
        let before = before.map(|Identity { cluster, .. }| cluster);
        let replaces: Vec<_> = facts.cluster.into_iter().chain(before).collect();
        self.made(index, &disk, facts.index, &replaces, facts.index.min(shared));
    }

    fn made(&self, index: usize, disk: &Path, last: u64, of: &[[u8; 16]], certain: u64) {
        let Identity { cluster, node, .. } =
            DataDir::lock(disk).unwrap().identity().unwrap().unwrap();
        self.account.lock().record_new_cluster(
            index,
            DiskState { cluster, node, last, incarnation: 0, is_superseded: false },
            of,
            certain,
        );
    }

    fn change_address(&mut self, index: usize) {
        self.stop(index);
        self.done += 1;
        let address = address(FREE_ADDRESSES + self.done);
        log_event(format!("{} moves to {address}", self.name(index)));
        self.world.nodes()[index].address = address;
    }

    fn change_join_list(&self, index: usize) {
        self.stop(index);
        let all: Vec<String> = self.world.nodes().iter().map(|node| node.address.clone()).collect();
        let some = all.into_iter().filter(|_| self.world.random.permille(700)).collect();
        log_event(format!("{} gets --cluster.join {some:?}", self.name(index)));
        self.world.nodes()[index].join = some;
    }

    fn change_bootstrap_expect(&self, index: usize) {
        self.stop(index);
        let expect = [0, 1, 2, NODES, 5][self.world.random.index(5)];
        log_event(format!("{} gets --cluster.bootstrap-expect {expect}", self.name(index)));
        self.world.nodes()[index].expect = expect;
    }

    /// Stops a replica before its disk is replaced.
    fn change_disk(&self, index: usize) {
        self.world.mark_tampered();
        self.world.crash(index, CrashKind::Killed);
    }

    fn hold(&self, index: usize, held: Option<DiskState>) {
        self.account.lock().set_disk(index, held);
    }
}

/// The newest snapshot file in a data directory.
pub(super) fn newest_snapshot(disk: &Path) -> Option<PathBuf> {
    let files = std::fs::read_dir(disk.join("snapshots")).ok()?;
    let files = files.map(|file| file.unwrap().path());
    files.filter(|file| file.extension().is_none_or(|end| end != "tmp")).max()
}

//! What runs beside the requests: when a snapshot is due, what may be purged, how full the disk is.

use std::sync::Arc;
use std::time::Duration;

use openraft::async_runtime::WatchReceiver;
use parking_lot::Mutex;
use tokio::task::JoinHandle;
use tokio::time::MissedTickBehavior;
use tokio_util::sync::CancellationToken;

use crate::group::{Batch, BatchFormat, StateLimits, Terms};
use crate::limits::{LOG_FILE_BYTES, SNAPSHOT_TIMEOUT};
use crate::raft::log::disk_space::DiskSpace;
use crate::raft::log::meter::LogMeter;
use crate::raft::log::tail::LogTail;
use crate::raft::peers::followers::{Followers, silence};
use crate::raft::peers::snapshot_transfer::time_for;
use crate::raft::runtime::blocking;
use crate::raft::state::machine::Machine;
use crate::raft::state::snapshots::Snapshots;
use crate::raft::state::store::Raft;
use crate::raft::types::{Command, LogId, Metrics, TypeConfig};
use crate::storage::{Folder, RaftLog};
use crate::telemetry::trace::Context;

const INTERVAL: Duration = Duration::from_millis(250);
/// How many snapshots' worth of log is kept beyond what is needed here, for members that catch up: who
/// installs a snapshot must find the entries that follow it.
const HELD_FOR_OTHERS: u64 = 16;

/// When a snapshot is taken.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Policy {
    /// Entries applied since the newest snapshot.
    pub(crate) entries: u64,
    /// Bytes of log written since the newest snapshot.
    pub(crate) bytes: u64,
}

/// Looks after these.
pub(super) struct Housekeeper {
    pub(super) raft: Raft,
    pub(super) folder: Arc<Folder>,
    pub(super) log: Arc<RaftLog>,
    pub(super) meter: Arc<LogMeter>,
    pub(super) tail: Arc<LogTail>,
    pub(super) snapshots: Arc<Snapshots>,
    pub(super) machine: Arc<Machine>,
    pub(super) disk_space: Arc<DiskSpace>,
    pub(super) policy: Policy,
    pub(super) followers: Arc<Followers>,
}

/// The running task.
pub(super) struct Housekeeping {
    stop: CancellationToken,
    task: Mutex<Option<JoinHandle<Option<()>>>>,
}

impl Housekeeping {
    /// Ends the task and waits until it has let go of everything.
    pub(super) async fn stop(&self) {
        self.stop.cancel();
        let task = self.task.lock().take();
        if let Some(task) = task {
            // It only fails by a panic, which has already been reported.
            let _ended = task.await;
        }
    }
}

impl Housekeeper {
    /// Starts the task.
    pub(super) fn start(self) -> Housekeeping {
        let stop = CancellationToken::new();
        let task = tokio::spawn(stop.clone().run_until_cancelled_owned(self.run()));
        Housekeeping { stop, task: Mutex::new(Some(task)) }
    }

    async fn run(self) {
        let mut ticks = tokio::time::interval(INTERVAL);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let snapshot = self.snapshots.newest().map(|file| file.index);
        let mut state = SinceSnapshot { snapshot, ..SinceSnapshot::default() };
        let mut held = Held::default();
        let (mut disk_unknown, mut purged_kept) = (false, false);
        loop {
            ticks.tick().await;
            self.watch_disk(&mut disk_unknown);
            self.watch_log(&mut purged_kept);
            self.tail.age();
            let tended = async {
                let room = state.tend(&self).await?;
                let is_cramped = self.is_cramped();
                if is_cramped {
                    self.make_room().await?;
                }
                self.purge(&mut held, room && !is_cramped).await
            };
            if let Err(err) = tended.await {
                // The replica's own watch on Raft reports the failure and stops the process.
                tracing::debug!(err = %err, "housekeeping ends");
                return;
            }
        }
    }

    /// Asks how much space is free; `unknown` is whether that could not be told the last time, so that
    /// trouble that lasts is logged once.
    fn watch_disk(&self, unknown: &mut bool) {
        let free = self.folder.free_bytes();
        let was_unknown = std::mem::replace(unknown, free.is_err());
        match free {
            Ok(free) => {
                self.disk_space.set_free(free);
                if was_unknown {
                    tracing::info!(free, "it can be told again how much disk space is free");
                }
            }
            Err(err) if !was_unknown => {
                tracing::warn!(err = %err, "cannot tell how much disk space is free");
            }
            Err(_) => {}
        }
    }

    /// Tells when what was purged cannot be deleted; `kept` is whether that was so the last time.
    fn watch_log(&self, kept: &mut bool) {
        let error = self.log.reclaim_error();
        let was_kept = std::mem::replace(kept, error.is_some());
        match error {
            Some(err) if !was_kept => tracing::warn!(
                err,
                "purged parts of the log cannot be deleted and keep their space; it is tried again with \
                 each purge"
            ),
            None if was_kept => tracing::info!("purged parts of the log can be deleted again"),
            _ => {}
        }
    }

    /// Whether the log is about to fill the disk, or has, while snapshots would free much of it. They may
    /// use half of the reserve for that: else pushes would be refused for ever.
    fn is_cramped(&self) -> bool {
        let (reserve, state) = (self.disk_space.reserve(), self.machine.view().state_bytes());
        let short = reserve.saturating_add(LOG_FILE_BYTES.saturating_add(state).saturating_mul(2));
        let can_help = (reserve / 2).saturating_add(state)..short;
        let log = || blocking::in_place(|| self.log.stats()).map_or(0, |log| log.bytes_on_disk);
        self.disk_space.free().is_some_and(|free| can_help.contains(&free))
            && self.log.reclaim_error().is_none()
            && log() > LOG_FILE_BYTES.saturating_add(state)
    }

    /// Takes the next step towards two snapshots at the end of the log.
    async fn make_room(&self) -> Result<(), Fatal> {
        let metrics = self.raft.metrics().borrow_watched().clone();
        let (newest, older) = (index(metrics.snapshot), self.snapshots.second_newest_index());
        if index(metrics.purged) < older || self.snapshots.is_put_off() {
            return Ok(());
        }
        if index(metrics.last_applied) > newest {
            return self.raft.trigger().snapshot().await;
        }
        let is_idle =
            metrics.current_leader == Some(metrics.id) && metrics.last_log_index == newest;
        if is_idle && newest > older.map(|older| older + 1) {
            // Another snapshot needs another entry, and no push brings one.
            let view = self.machine.view();
            let format = view.newest_format().unwrap_or(BatchFormat::V1);
            let terms = Terms { format, ..Terms::new(view.last_at(), StateLimits::default()) };
            let empty =
                Command(Batch { terms, mutations: Vec::new() }.encode(), Context::default());
            // If it fails, the next round sees that.
            drop(tokio::time::timeout(INTERVAL, self.raft.client_write(empty)).await);
        }
        Ok(())
    }

    /// Purges the log down to the second newest snapshot, so that one damaged snapshot file and a damaged
    /// state database together still leave a way to the whole state.
    async fn purge(&self, held: &mut Held, room: bool) -> Result<(), Fatal> {
        let Some(upto) = self.snapshots.second_newest_index() else { return Ok(()) };
        let metrics = self.raft.metrics().borrow_watched().clone();
        let purged = index(metrics.purged);
        if purged >= Some(upto) {
            *held = Held::default();
            return Ok(());
        }
        let entries = upto - purged.unwrap_or(0);
        let newest = self.snapshots.newest().map_or(0, |file| file.bytes);
        let needed = room && is_needed(&metrics, upto, SNAPSHOT_TIMEOUT + time_for(newest));
        if needed && held.may_grow(entries, self.meter.bytes(), self.policy) {
            return Ok(());
        }
        *held = Held::default();
        self.raft.trigger().purge_log(upto).await?;
        self.followers.log_is_purged(upto);
        Ok(())
    }
}

/// What has been logged since the newest snapshot.
#[derive(Default)]
struct SinceSnapshot {
    snapshot: Option<u64>,
    bytes_before: u64,
    /// Whether the next snapshot has been asked for.
    asked: bool,
    /// Whether it was said that the next snapshot has to wait for disk space.
    held_back: bool,
}

impl SinceSnapshot {
    /// Tells whether the disk has room for another snapshot.
    async fn tend(&mut self, keeper: &Housekeeper) -> Result<bool, Fatal> {
        let (applied, snapshot) = {
            let metrics = keeper.raft.metrics();
            let metrics = metrics.borrow_watched();
            (index(metrics.last_applied), index(metrics.snapshot))
        };
        let appended = keeper.meter.bytes();
        // Raft knows of none yet while it starts.
        if snapshot > self.snapshot {
            if self.held_back {
                tracing::info!(index = snapshot, "the snapshot that was held back is made");
            }
            *self = SinceSnapshot { snapshot, bytes_before: appended, ..SinceSnapshot::default() };
        }
        let entries = applied.unwrap_or(0).saturating_sub(snapshot.unwrap_or(0));
        let bytes = appended.saturating_sub(self.bytes_before);
        let due = entries >= keeper.policy.entries || bytes >= keeper.policy.bytes;
        // A snapshot is about the state's size.
        let needed = keeper.machine.view().state_bytes().saturating_mul(2);
        let needed = keeper.disk_space.reserve().saturating_add(needed);
        let free = keeper.disk_space.free();
        let room = free.is_none_or(|free| free >= needed);
        if keeper.snapshots.is_put_off() {
            // It was said why.
        } else if due && entries > 0 && room {
            self.bytes_before = appended;
            self.asked = true;
            keeper.raft.trigger().snapshot().await?;
        } else if due && entries > 0 && !self.asked && !self.held_back {
            // A snapshot being written takes space as well, and is not held back by that.
            self.held_back = true;
            tracing::warn!(free, needed, "no disk space for a snapshot; the log grows meanwhile");
        }
        Ok(room)
    }
}

type Fatal = openraft::errors::Fatal<TypeConfig>;

fn index(id: Option<LogId>) -> Option<u64> {
    id.map(|id| id.index)
}

/// Whether a member lacks an entry up to `upto` that has answered this leader within `patience`: who
/// installs a snapshot is silent.
fn is_needed(metrics: &Metrics, upto: u64, patience: Duration) -> bool {
    let mut matched = metrics.replication.iter().flatten();
    matched.any(|(id, matched)| {
        let is_there = silence(metrics, *id).is_some_and(|silence| silence < patience);
        *id != metrics.id && is_there && index(*matched) < Some(upto)
    })
}

/// A part of the log that is kept for others.
#[derive(Default)]
struct Held {
    /// Bytes that had been logged when that began.
    since: Option<u64>,
}

impl Held {
    /// Whether `entries` may be kept longer, when `logged` bytes have been logged altogether.
    fn may_grow(&mut self, entries: u64, logged: u64, policy: Policy) -> bool {
        let grown = logged - *self.since.get_or_insert(logged);
        let most = |snapshot: u64| snapshot.saturating_mul(HELD_FOR_OTHERS);
        entries < most(policy.entries) && grown < most(policy.bytes)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_kept_for_others_has_an_end() {
        let policy = Policy { entries: 100, bytes: 1000 };
        let mut held = Held::default();
        assert!(held.may_grow(200, 50_000, policy));
        assert!(held.may_grow(1599, 65_999, policy));
        assert!(!held.may_grow(1600, 65_999, policy));
        assert!(!held.may_grow(200, 66_000, policy));
    }
}

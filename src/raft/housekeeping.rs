//! The background task that triggers snapshots and compacts the log.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use openraft::LogIdOptionExt as _;
use openraft::async_runtime::WatchReceiver;

use super::log::disk_space::DiskSpace;
use super::log::store::LogStore;
use super::network::followers::time_since_ack;
use super::network::snapshot_transfer::transfer_time;
use super::node::Raft;
use super::state::snapshots::Snapshots;
use super::types::{Command, Metrics, TypeConfig};
use crate::group::change::Batch;
use crate::group::{BatchFormat, BatchHeader, StateLimits};
use crate::limits::{LOG_FILE_BYTES, SNAPSHOT_TIMEOUT};
use crate::runtime::blocking;
use crate::telemetry::trace::Context;

const INTERVAL: Duration = Duration::from_millis(250);
/// How many snapshot intervals of extra log are retained for lagging members. A member that installs
/// a snapshot needs the entries that follow it.
const RETAINED_INTERVALS_MAX: u64 = 16;
/// Free space that a snapshot needs beyond the size of the state.
const SNAPSHOT_MARGIN_BYTES: u64 = 1 << 20;

/// A snapshot is taken when either threshold is reached.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Policy {
    /// Entries applied since the newest snapshot.
    pub(crate) entries: u64,
    /// Bytes of log written since the newest snapshot.
    pub(crate) bytes: u64,
}

/// The components that the housekeeping task works on.
pub(super) struct Housekeeper {
    pub(super) raft: Arc<Raft>,
    pub(super) space: Arc<DiskSpace>,
    pub(super) store: LogStore,
    pub(super) logged: Arc<AtomicU64>,
    pub(super) snapshots: Arc<Snapshots>,
    pub(super) policy: Policy,
}

impl Housekeeper {
    pub(super) async fn run(self) {
        let mut ticks = self.raft.ticks.every(INTERVAL);
        let snapshot = self.snapshots.newest().map(|file| file.index);
        let mut state = SinceSnapshot { snapshot, ..SinceSnapshot::default() };
        let mut retention = Retention::default();
        let mut reclaim_failing = false;
        loop {
            ticks.tick().await;
            self.watch_log(&mut reclaim_failing);
            self.store.tail.evict_old();
            let result = async {
                let has_space = state.snapshot_if_due(&self).await?;
                let needs_space = self.needs_space();
                let is_oversized = self.snapshots.is_oversized(self.raft.machine.state_bytes());
                if needs_space || is_oversized && self.snapshot_fits() {
                    self.free_space(is_oversized).await?;
                }
                self.purge(&mut retention, has_space && !needs_space).await
            };
            if let Err(err) = result.await {
                // `replica::start::failure` reports the error and stops the process.
                tracing::debug!(err = %err, "housekeeping stopped");
                return;
            }
        }
    }

    /// Logs when deleting compacted log files starts or stops failing. `failing` is the last state.
    fn watch_log(&self, failing: &mut bool) {
        let error = self.store.log.reclaim_error();
        let was_failing = std::mem::replace(failing, error.is_some());
        match error {
            Some(err) if !was_failing => tracing::warn!(
                err,
                "cannot delete compacted log files to free disk space; retrying at each compaction"
            ),
            None if was_failing => tracing::info!("compacted log files can be deleted again"),
            _ => {}
        }
    }

    /// Whether a snapshot that frees space fits. It may use the disk reserve, because otherwise pushes
    /// would be rejected forever.
    fn snapshot_fits(&self) -> bool {
        self.space.free() >= Some(self.raft.machine.state_bytes() + SNAPSHOT_MARGIN_BYTES)
    }

    /// Whether the log has (nearly) filled the disk and snapshots would free much of it.
    fn needs_space(&self) -> bool {
        let reserve = self.space.reserve();
        let state = self.raft.machine.state_bytes();
        let short = reserve.saturating_add(LOG_FILE_BYTES.saturating_add(state).saturating_mul(2));
        let log =
            || blocking::in_place(|| self.store.log.stats()).map_or(0, |log| log.bytes_on_disk);
        self.space.free().is_some_and(|free| free < short)
            && self.snapshot_fits()
            && self.store.log.reclaim_error().is_none()
            && log() > LOG_FILE_BYTES.saturating_add(state)
    }

    /// Takes one step towards two snapshots at the end of the log, so that all of it can be purged.
    async fn free_space(&self, is_oversized: bool) -> Result<(), Fatal> {
        let metrics = self.raft.inner.metrics().borrow_watched().clone();
        let newest = metrics.snapshot.index();
        let older = self.snapshots.second_newest_index();
        if metrics.purged.index() < older || self.snapshots.is_postponed() {
            return Ok(());
        }
        if metrics.last_applied.index() > newest {
            return self.raft.inner.trigger().snapshot().await;
        }
        let is_idle =
            metrics.current_leader == Some(metrics.id) && metrics.last_log_index == newest;
        if is_idle && (is_oversized || newest > older.map(|older| older + 1)) {
            // Another snapshot needs another entry, and no push is coming, so write an empty batch.
            let view = self.raft.machine.view();
            let format = BatchFormat::continuing(view.newest_format());
            let header =
                BatchHeader { format, ..BatchHeader::new(view.last_at(), StateLimits::default()) };
            let batch = Batch { terms: header, mutations: Vec::new() };
            let empty = Command(batch.encode(), Context::default());
            // On failure, the next tick retries.
            drop(tokio::time::timeout(INTERVAL, self.raft.inner.client_write(empty)).await);
        }
        Ok(())
    }

    /// Purges the log up to the second newest snapshot, so that the state survives the corruption of
    /// both one snapshot and the state database. Waits for lagging members if `has_space`.
    async fn purge(&self, retention: &mut Retention, has_space: bool) -> Result<(), Fatal> {
        // On a slow disk, a purge would put one more fsync before a new leader's first entries.
        let is_electing = self.store.votes.is_election_pending();
        let upto = self.snapshots.second_newest_index().filter(|_| !is_electing);
        let Some(upto) = upto else { return Ok(()) };
        let metrics = self.raft.inner.metrics().borrow_watched().clone();
        let purged = metrics.purged.index();
        if purged >= Some(upto) {
            *retention = Retention::default();
            return Ok(());
        }
        let entries = upto - purged.unwrap_or(0);
        let newest = self.snapshots.newest().map_or(0, |file| file.bytes);
        let needed = has_space
            && is_needed_by_member(&metrics, upto, SNAPSHOT_TIMEOUT + transfer_time(newest));
        if needed && retention.may_grow(entries, self.logged.load(Ordering::Relaxed), self.policy) {
            return Ok(());
        }
        *retention = Retention::default();
        self.raft.inner.trigger().purge_log(upto).await?;
        self.raft.followers.set_purged_index(upto);
        Ok(())
    }
}

/// Tracks log growth since the newest snapshot, to trigger the next one.
#[derive(Default)]
struct SinceSnapshot {
    snapshot: Option<u64>,
    bytes_before: u64,
    /// Whether the next snapshot has been triggered.
    requested: bool,
    /// Whether the warning was logged that the next snapshot lacks disk space.
    postponed: bool,
}

impl SinceSnapshot {
    /// Triggers a snapshot if one is due. Returns whether the disk has space for another one.
    async fn snapshot_if_due(&mut self, keeper: &Housekeeper) -> Result<bool, Fatal> {
        let (applied, snapshot) = {
            let metrics = keeper.raft.inner.metrics();
            let metrics = metrics.borrow_watched();
            (metrics.last_applied.index(), metrics.snapshot.index())
        };
        let appended = keeper.logged.load(Ordering::Relaxed);
        // Raft reports no snapshot while it starts.
        if snapshot > self.snapshot {
            if self.postponed {
                tracing::info!(index = snapshot, "the postponed snapshot was created");
            }
            *self = SinceSnapshot { snapshot, bytes_before: appended, ..SinceSnapshot::default() };
        }
        let entries = applied.unwrap_or(0).saturating_sub(snapshot.unwrap_or(0));
        let bytes = appended.saturating_sub(self.bytes_before);
        let due = entries > 0 && (entries >= keeper.policy.entries || bytes >= keeper.policy.bytes);
        // A snapshot is about the state's size.
        let needed = keeper.raft.machine.state_bytes().saturating_mul(2);
        let needed = keeper.space.reserve().saturating_add(needed);
        let free = keeper.space.free();
        let has_space = free.is_none_or(|free| free >= needed);
        if keeper.snapshots.is_postponed() {
            // The reason has already been logged.
        } else if due && has_space {
            self.bytes_before = appended;
            self.requested = true;
            keeper.raft.inner.trigger().snapshot().await?;
        } else if due && !self.requested && !self.postponed {
            // A snapshot in progress uses space too, but must not cause this warning.
            self.postponed = true;
            tracing::warn!(
                free,
                needed,
                "no disk space for a snapshot; the log grows until space is freed"
            );
        }
        Ok(has_space)
    }
}

type Fatal = openraft::errors::Fatal<TypeConfig>;

/// Whether a member that responded within `timeout` lacks an entry up to `upto`. The timeout is long
/// because a member does not respond while it installs a snapshot.
fn is_needed_by_member(metrics: &Metrics, upto: u64, timeout: Duration) -> bool {
    let mut matched = metrics.replication.iter().flatten();
    matched.any(|(id, matched)| {
        let is_alive = time_since_ack(metrics, *id).is_some_and(|silence| silence < timeout);
        *id != metrics.id && is_alive && matched.index() < Some(upto)
    })
}

/// Tracks log that is retained only for lagging members.
#[derive(Default)]
struct Retention {
    /// The total of logged bytes when the retention began.
    since: Option<u64>,
}

impl Retention {
    /// Whether `entries` may be retained for longer. `logged` is the total of logged bytes.
    fn may_grow(&mut self, entries: u64, logged: u64, policy: Policy) -> bool {
        let grown = logged - *self.since.get_or_insert(logged);
        let limit = |snapshot: u64| snapshot.saturating_mul(RETAINED_INTERVALS_MAX);
        entries < limit(policy.entries) && grown < limit(policy.bytes)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn retention_for_lagging_members_is_bounded() {
        let policy = Policy { entries: 100, bytes: 1000 };
        let mut retention = Retention::default();
        assert!(retention.may_grow(200, 50_000, policy));
        assert!(retention.may_grow(1599, 65_999, policy));
        assert!(!retention.may_grow(1600, 65_999, policy));
        assert!(!retention.may_grow(200, 66_000, policy));
    }
}

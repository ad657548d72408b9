//! openraft's view of the state machine.

use std::io;
use std::sync::Arc;

use futures_util::{Stream, TryStreamExt};
use openraft::storage::{EntryResponder, RaftStateMachine};
use openraft::{OptionalSend, RaftSnapshotBuilder};
use tokio::sync::{OwnedRwLockReadGuard, RwLock};

use super::last_applied::LastApplied;
use super::machine::Machine;
use super::snapshots::{self, Snapshot, SnapshotData, Snapshots};
use super::writer::StateWriter;
use crate::group::View;
use crate::instrument::fault_injection::{self, FailPoint};
use crate::memory;
use crate::raft::log::store::LogStore;
use crate::raft::types::{LogId, SnapshotMeta, StoredMembership, TypeConfig, traces};
use crate::runtime::blocking;
use crate::telemetry::trace::{Span, key};

/// The openraft handle, bound to this state machine.
pub(in crate::raft) type Openraft = openraft::Raft<TypeConfig, StateStore>;

/// Implements openraft's state machine over the applied state, the snapshots and the state database.
#[derive(Clone)]
pub(crate) struct StateStore {
    pub(crate) machine: Arc<Machine>,
    pub(crate) log: LogStore,
    pub(crate) snapshots: Arc<Snapshots>,
    pub(crate) writer: StateWriter,
    /// The initial key of the state's hashes, the same on all replicas of a cluster.
    pub(crate) hash_key: [u8; 16],
    /// Held by each [`Builder`]. An installation waits for them, because they keep the old state in memory.
    pub(crate) builders: Arc<RwLock<()>>,
}

impl RaftStateMachine<TypeConfig> for StateStore {
    type SnapshotData = SnapshotData;
    type SnapshotBuilder = Builder;

    async fn applied_state(&mut self) -> io::Result<(Option<LogId>, StoredMembership)> {
        let last_applied = self.machine.last_applied();
        Ok((last_applied.log_id, last_applied.membership))
    }

    async fn apply<Strm>(&mut self, mut entries: Strm) -> io::Result<()>
    where
        Strm: Stream<Item = io::Result<EntryResponder<TypeConfig>>> + Unpin + OptionalSend,
    {
        while let Some((entry, responder)) = entries.try_next().await? {
            let entry = self.log.with_batch(entry).await?;
            let span = traces::span_of(&entry, |trace| trace.child("apply")).unwrap_or_default();
            let reply = span.end(self.machine.apply(&entry))?;
            if let Some(responder) = responder {
                fault_injection::at(FailPoint::Respond)?;
                responder.send(reply);
            }
        }
        Ok(())
    }

    async fn try_create_snapshot_builder(&mut self, needed: bool) -> Option<Builder> {
        Some(Builder { needed, ..self.get_snapshot_builder().await })
    }

    async fn get_snapshot_builder(&mut self) -> Builder {
        let (view, last_applied) =
            self.machine.view_at().expect("this task also installs snapshots");
        let guard = Arc::clone(&self.builders).read_owned().await;
        Builder { state_store: self.clone(), view, last_applied, needed: true, _guard: guard }
    }

    async fn install_snapshot(
        &mut self,
        meta: &SnapshotMeta,
        data: SnapshotData,
    ) -> io::Result<()> {
        let machine = Arc::clone(&self.machine);
        let last_applied =
            LastApplied { log_id: meta.last_log_id, membership: meta.last_membership.clone() };
        let hash_key = self.hash_key;
        let snapshots = Arc::clone(&self.snapshots);
        let install = move || {
            machine.replace(last_applied, || {
                let store = snapshots::restore(&data, hash_key)?;
                fault_injection::at(FailPoint::SnapshotInstallBefore).map(|()| store)
            })?;
            snapshots.adopt(data);
            fault_injection::at(FailPoint::SnapshotInstallAfter)
        };
        self.writer.cancel_rebuild();
        drop(self.builders.write().await);
        let writer = self.writer.clone();
        blocking::spawn_blocking(move || writer.rebuild_after(install)).await?
    }

    async fn get_current_snapshot(&mut self) -> io::Result<Option<Snapshot>> {
        self.snapshots.newest().map(snapshots::describe).transpose()
    }
}

/// Builds one snapshot of the state as it was when the builder was made.
pub(crate) struct Builder {
    state_store: StateStore,
    view: View,
    last_applied: LastApplied,
    /// Whether openraft requires this snapshot, so that a failure is fatal.
    needed: bool,
    _guard: OwnedRwLockReadGuard<()>,
}

impl RaftSnapshotBuilder<TypeConfig> for Builder {
    type SnapshotData = SnapshotData;

    async fn build_snapshot(&mut self) -> io::Result<Snapshot> {
        let span = Span::always_sampled("build snapshot");
        let (index, term) = self.last_applied.index_and_term();
        span.set_log_id(index, term).set_number(key::SERIES, self.view.series_count());
        // The log below a snapshot will be compacted, so make the state database durable first.
        self.state_store.writer.checkpoint().await;
        let view = self.view.clone();
        let last_applied = self.last_applied.clone();
        let snapshots = Arc::clone(&self.state_store.snapshots);
        // An item has at least one entire family, which encoding copies three times.
        let copies = self.state_store.machine.footprint().largest_write / 4;
        let write = move || {
            let _lease = memory::make_room(copies);
            snapshots.write(&view, &last_applied)
        };
        let written = blocking::spawn_blocking(write).await?;
        match &written {
            Ok(file) => _ = span.set_number(key::BYTES, file.bytes),
            Err(err) => span.fail(err),
        }
        match written {
            // An error would stop openraft, although the log and the state are intact.
            Err(err) if !self.needed => {
                span.sync_scope(|| self.state_store.snapshots.postpone(err))
            }
            written => snapshots::describe(written?),
        }
    }
}

//! The local node's state, and the part of it that is persisted in the `NOTES` file.

use std::collections::VecDeque;
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::oneshot;

use super::reason::Reason;
use super::state::{NodeState, Phase};
use crate::group::change::Change;
use crate::members::MembershipError;
use crate::members::error::MembershipError::{Permanent, Retryable};
use crate::recovery::is_client_change;
use crate::runtime::blocking;
use crate::storage::{self, DataDir, FenceKind, Identity, NodeMetadata};

/// For `ctl recover`, a peer is down only if it misses this many rounds of probes.
const RECOVERY_ROUNDS: usize = 3;

/// A `ctl recover` that waits for the supervisor.
pub(crate) struct RecoveryRequest {
    pub(crate) dry_run: bool,
    /// Receives the outcome, with the reason if nothing was changed.
    pub(crate) reply: oneshot::Sender<Result<(), MembershipError>>,
}

/// The node's state, and the data directory that stores its metadata.
pub(crate) struct LocalState {
    state: Mutex<Arc<NodeState>>,
    pub(crate) data_dir: Arc<DataDir>,
    /// Held while the identity or the metadata is written. Readers of the state do not wait for it.
    writing: Mutex<()>,
    recoveries: Mutex<VecDeque<RecoveryRequest>>,
}

impl LocalState {
    pub(crate) fn new(state: NodeState, data_dir: Arc<DataDir>) -> LocalState {
        let (writing, recoveries) = Default::default();
        LocalState { state: Mutex::new(Arc::new(state)), data_dir, writing, recoveries }
    }

    pub(crate) fn state(&self) -> Arc<NodeState> {
        Arc::clone(&self.state.lock())
    }

    pub(crate) fn change_state(&self, change: impl FnOnce(&mut NodeState)) {
        change(Arc::make_mut(&mut self.state.lock()));
    }

    /// Persists a change to the metadata, then publishes it in the state. Skips a no-op write.
    pub(crate) fn update_metadata(
        &self,
        change: impl Fn(&mut NodeMetadata),
    ) -> Result<(), storage::Error> {
        let state = self.state();
        let mut changed = state.metadata.clone();
        change(&mut changed);
        if changed == state.metadata {
            return Ok(());
        }
        blocking::in_place(|| {
            let _guard = self.writing.lock();
            self.data_dir.update_metadata(&self.state().identity, |meta| {
                change(meta);
                changed = meta.clone();
            })?;
            self.change_state(|state| state.metadata = changed);
            Ok(())
        })
    }

    /// Switches to an identity that `write` persists. Metadata is per identity, so it is reloaded.
    pub(crate) fn replace_identity<T>(
        &self,
        identity: Identity,
        write: impl FnOnce() -> Result<T, storage::Error>,
    ) -> Result<T, storage::Error> {
        blocking::in_place(|| {
            let _guard = self.writing.lock();
            let written = write()?;
            let meta = self.data_dir.metadata(&identity)?;
            self.change_state(|state| (state.identity, state.metadata) = (identity, meta));
            Ok(written)
        })
    }

    /// Refreshes the count of set-aside directories that may hold the only copy of some pushes.
    pub(crate) fn refresh_set_aside_count(&self) {
        let count = blocking::in_place(|| self.data_dir.irreplaceable_directories());
        self.change_state(|state| state.irreplaceable = count);
    }

    /// Records, before a client's change is proposed, that the cluster has accepted one: from then
    /// on it does not yield to another cluster. If the write fails, the next change retries it.
    pub(crate) fn mark_served<'a>(&self, changes: impl IntoIterator<Item = &'a Change>) {
        if self.state().metadata.unserved_after().is_some()
            && changes.into_iter().any(is_client_change)
            && let Err(err) = self.update_metadata(NodeMetadata::mark_served)
        {
            tracing::warn!(
                err = %err,
                "cannot record that this cluster has accepted a change; retrying at the next one"
            );
        }
    }

    /// Asks the supervisor to replace the cluster with a new one, and waits for the outcome.
    pub(crate) async fn recover(&self, dry_run: bool) -> Result<(), MembershipError> {
        if self.state().options.address.is_empty() {
            return Err(Permanent("a standalone replica has no quorum to lose".to_owned()));
        }
        let mut rejection = String::new();
        for _ in 0..RECOVERY_ROUNDS {
            let (reply, outcome) = oneshot::channel();
            self.recoveries.lock().push_back(RecoveryRequest { dry_run, reply });
            match outcome.await {
                Ok(Err(Retryable(why))) => rejection = why,
                Ok(result) => return result,
                Err(_) => return Err(Permanent("the replica has stopped; see its log".to_owned())),
            }
        }
        Err(Permanent(rejection))
    }

    /// The oldest request for a recovery whose client still waits.
    pub(crate) fn next_recovery(&self) -> Option<RecoveryRequest> {
        let mut requests = self.recoveries.lock();
        requests.retain(|request| !request.reply.is_closed());
        requests.pop_front()
    }

    /// Lifts the fence that keeps Raft from running (`ctl unfence`). The cluster that caused it can
    /// never fence this replica again, unless the cause was a running copy of this disk.
    pub(crate) fn unfence(&self) -> Result<(), MembershipError> {
        let state = self.state();
        let Some(cluster) = state.fenced_by() else {
            return Err(Permanent("this replica is not fenced".to_owned()));
        };
        // A duplicate is of the same cluster, and fences this replica again if it still runs.
        let kind = state.metadata.fence.as_ref().map(|fence| fence.kind);
        let lifted = self.update_metadata(|meta| {
            meta.fence = None;
            if kind != Some(FenceKind::Duplicate) && !meta.lineage.overridden.contains(&cluster) {
                meta.lineage.overridden.insert(0, cluster);
            }
        });
        lifted.map_err(|err| Retryable(err.to_string()))?;
        tracing::warn!(reason = state.wait_reason(), "an operator has lifted the fence");
        Ok(())
    }
}

impl NodeState {
    /// Why Raft is not running, for a client: [`NodeState::wait_reason`] without details and remedy.
    pub(crate) fn startup_summary(&self) -> String {
        match &self.phase {
            Phase::Loading | Phase::Joining | Phase::Running(_) => self.wait_reason(),
            Phase::Discovering(Reason::ReplicaCount(found, _)) => {
                format!("found {found} of {} replicas; see /-/ready", self.options.expect)
            }
            Phase::Discovering(Reason::DiskFull) => "its disk is full; see /-/ready".to_owned(),
            Phase::Discovering(_) if self.fenced_by().is_none() => {
                "it is waiting for its peers; see /-/ready".to_owned()
            }
            Phase::Discovering(_) | Phase::Fenced { .. } => "it is fenced; see /-/ready".to_owned(),
        }
    }

    /// The cluster that has fenced this replica, if an operator can lift that.
    pub(crate) fn fenced_by(&self) -> Option<[u8; 16]> {
        let (Phase::Fenced { reason, .. } | Phase::Discovering(reason)) = &self.phase else {
            return None;
        };
        match reason {
            Reason::Stored(fence) => Some(fence.by.cluster),
            Reason::ServedCopy(by) | Reason::ServedClone(by) | Reason::Contender(by) => {
                Some(by.cluster)
            }
            _ => None,
        }
    }
}

//! The replica's own state: how it is read, changed, and stored in the `NOTES` file.

use std::sync::Arc;

use parking_lot::Mutex;

use crate::storage::{self, FenceKind, Folder, Identity, Notes};

use super::members::refused::Refused;
use super::node::reason::Reason;
use super::node::state::{NodeState, Phase};
use super::replica::Replica;
use super::runtime::blocking;

/// The state, and the directory that stores its notes.
pub(super) struct Local {
    state: Mutex<Arc<NodeState>>,
    pub(super) folder: Arc<Folder>,
    /// Held while the identity or the notes are written. Readers of the state do not wait for it.
    writing: Mutex<()>,
}

impl Local {
    pub(super) fn new(state: NodeState, folder: Arc<Folder>) -> Local {
        Local { state: Mutex::new(Arc::new(state)), folder, writing: Mutex::default() }
    }
}

impl Replica {
    pub(super) fn state(&self) -> Arc<NodeState> {
        Arc::clone(&self.local().state.lock())
    }

    pub(super) fn change_state(&self, change: impl FnOnce(&mut NodeState)) {
        let mut state = self.local().state.lock();
        change(Arc::make_mut(&mut state));
    }

    /// Stores a change of the notes, and then shows it in the state. Writes nothing if nothing changes.
    pub(super) fn change_notes(&self, change: impl Fn(&mut Notes)) -> Result<(), storage::Error> {
        let state = self.state();
        let mut changed = state.notes.clone();
        change(&mut changed);
        if changed == state.notes {
            return Ok(());
        }
        blocking::in_place(|| {
            let _turn = self.local().writing.lock();
            self.local().folder.change_notes(&self.state().identity, |notes| {
                change(notes);
                changed = notes.clone();
            })?;
            self.change_state(|state| state.notes = changed);
            Ok(())
        })
    }

    /// Has `write` store another identity. Notes belong to one identity, so they are read again.
    pub(super) fn replace_identity<T>(
        &self,
        identity: Identity,
        write: impl FnOnce() -> Result<T, storage::Error>,
    ) -> Result<T, storage::Error> {
        blocking::in_place(|| {
            let _turn = self.local().writing.lock();
            let (written, notes) = (write()?, self.local().folder.notes(&identity)?);
            self.change_state(|state| (state.identity, state.notes) = (identity, notes));
            Ok(written)
        })
    }

    pub(super) fn count_set_aside(&self) {
        let count = blocking::in_place(|| self.local().folder.irreplaceable_directories());
        self.change_state(|state| state.irreplaceable = count);
    }

    /// Stores that the cluster has served, before a client's change is proposed: from then on it does not
    /// yield. If that fails, the next change tries again.
    pub(super) fn mark_served(&self) {
        if self.state().notes.unserved_after().is_some()
            && let Err(err) = self.change_notes(Notes::mark_served)
        {
            tracing::warn!(err = %err, "cannot store that this cluster has served");
        }
    }

    /// Lifts the fence, for good against the cluster that caused it.
    pub(super) fn unfence(&self) -> Result<(), Refused> {
        let state = self.state();
        let Some(cluster) = state.fenced_by() else {
            return Err(Refused::Never("this replica is not fenced".to_owned()));
        };
        // A duplicate is of the same cluster, and fences this replica again if it still runs.
        let kind = state.notes.fence.as_ref().map(|fence| fence.kind);
        let lifted = self.change_notes(|notes| {
            notes.fence = None;
            if kind != Some(FenceKind::Duplicate) && !notes.lineage.overridden.contains(&cluster) {
                notes.lineage.overridden.insert(0, cluster);
            }
        });
        lifted.map_err(|err| Refused::Now(err.to_string()))?;
        tracing::warn!(reason = state.waits_for(), "an operator has lifted the fence");
        Ok(())
    }
}

impl NodeState {
    /// The cluster that has fenced this replica, if an operator can lift that.
    pub(super) fn fenced_by(&self) -> Option<[u8; 16]> {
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

//! What every way to start a replica has in common.

use std::collections::BTreeMap;
use std::sync::Arc;

use tokio::time::Instant;

use crate::raft::error::Error;
use crate::raft::node::running::{self, Running};
use crate::raft::node::state::{Disk, Phase, Watchdog};
use crate::raft::recovery::folder;
use crate::raft::recovery::recovered::Recovered;
use crate::raft::recovery::standing::Standing;
use crate::raft::replica::Replica;
use crate::raft::runtime::blocking::aside;
use crate::raft::transport::Route;
use crate::raft::types::Member;
use crate::storage::{Folder, Identity, Known, Notes};

use super::failure;

/// The first thing that Raft does.
pub(super) enum First {
    Follow,
    /// The only voter need not wait to hear from another leader.
    LeadAlone,
    Form(BTreeMap<u64, Member>),
}

/// A replica that is being started.
pub(super) struct Starting {
    pub(super) replica: Replica,
    pub(super) folder: Arc<Folder>,
    pub(super) storage: folder::Options,
    pub(super) run: running::Options,
}

impl Starting {
    /// Reads the state from the disk.
    pub(super) async fn recover(&self, identity: &Identity) -> Result<Recovered, Error> {
        #[cfg(test)]
        if let Some(by_hand) = &self.storage.by_hand {
            by_hand.until_closed().await;
        }
        let (folder, identity) = (Arc::clone(&self.folder), identity.clone());
        let (storage, metrics) = (self.storage.clone(), self.run.metrics.clone());
        blocking(move || Recovered::open(folder, identity, &storage, &metrics)).await
    }

    /// Reads what the rules need of an intact disk.
    pub(super) fn standing(&self, recovered: &Recovered) -> Result<Standing, Error> {
        let state = self.replica.state();
        // A follower may have stored the first push before a probe told it so.
        if let Some(index) = state.notes.unserved_after()
            && recovered.has_client_change_after(index)?
        {
            self.replica.change_notes(Notes::mark_served)?;
        }
        let standing = Standing::of(recovered, &self.folder)?;
        let may_be_ranked = state.notes.join_hash != state.options.join_hash();
        if !(may_be_ranked && standing.is_alone(state.identity.node)) {
            return Ok(standing);
        }
        // After a crash, the stored state lacks the newest groups.
        recovered.apply_log()?;
        Standing::of(recovered, &self.folder)
    }

    /// Starts Raft, and lets the replica answer for its cluster. A stop waits for that, since it could not
    /// end what is half started.
    pub(super) async fn begin(
        &self,
        recovered: Recovered,
        first: First,
        was_member: bool,
    ) -> Result<(), Error> {
        let (replica, run, state) = (self.replica.clone(), self.run.clone(), self.replica.state());
        let Identity { cluster, node: from, .. } = state.identity;
        let (incarnation, process) = (state.incarnation(), state.process);
        let route = Route { cluster, from, to: 0, incarnation, process };
        let known = self.folder.known().unwrap_or_else(|err| {
            tracing::warn!(err = %err, "the stored indexes of the other replicas are unreadable");
            Known::new()
        });
        let table = Arc::clone(replica.peer_table());
        table.reset_members(&known);
        let begun = tokio::spawn(async move {
            let _turn = replica.turn().await;
            if replica.is_stopping() {
                return Err(Error::Ended("it was stopped while it started".to_owned()));
            }
            let running = Running::start(recovered, run, route, table).await?;
            match first {
                First::Follow => {}
                First::LeadAlone => running.lead_alone().await?,
                First::Form(members) => running.form(members).await?,
            }
            replica.set_running(running);
            let now = Instant::now();
            let watchdog =
                Watchdog { is_suspect: false, was_member, last_contact: now, problem: None };
            replica.change_state(|state| {
                (state.disk, state.phase, state.since) =
                    (Disk::InUse, Phase::Running(watchdog), now);
            });
            failure::watch(&replica);
            replica.tell_troubles();
            Ok(())
        });
        begun.await.map_err(|err| Error::Raft(err.to_string()))?
    }
}

/// Does what waits for the disk.
pub(super) async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, Error> + Send + 'static,
) -> Result<T, Error> {
    aside(work).await.map_err(|err| Error::Raft(err.to_string()))?
}

/// Lets go of a disk that this replica does not go on with.
pub(super) async fn close(recovered: Recovered) -> Result<(), Error> {
    blocking(move || {
        recovered.close();
        Ok(())
    })
    .await
}

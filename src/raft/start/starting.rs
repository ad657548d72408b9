//! What every way to start a replica has in common.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;

use crate::raft::error::Error;
use crate::raft::node::running::{self, Running};
use crate::raft::recovery::folder;
use crate::raft::recovery::recovered::Recovered;
use crate::raft::replica::Replica;
use crate::raft::runtime::blocking::aside;
use crate::raft::types::{Member, NodeId};
use crate::storage::{Folder, Identity};

use super::watch;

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
    /// Tells peers and operator what this replica waits for.
    pub(super) fn wait_for(&self, text: String) {
        self.replica.change_lobby(|lobby| {
            if lobby.waits_for != text {
                tracing::info!(detail = text, "waiting");
                lobby.waits_for = text;
            }
        });
    }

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

    /// Starts Raft on it, and lets the replica answer for its cluster. Whoever is stopped meanwhile waits
    /// for that, since nobody else could end what was half started.
    pub(super) async fn begin(&self, recovered: Recovered, first: First) -> Result<(), Error> {
        let incarnation = self.replica.lobby().me.incarnation;
        let (replica, run) = (self.replica.clone(), self.run.clone());
        let begun = tokio::spawn(async move {
            let _turn = replica.turn().await;
            if replica.is_stopping() {
                return Err(Error::Ended("it was stopped while it started".to_owned()));
            }
            let running = Running::start(recovered, run, incarnation).await?;
            match first {
                First::Follow => {}
                First::LeadAlone => running.lead_alone().await?,
                First::Form(members) => running.form(members).await?,
            }
            replica.set_running(running);
            watch::watch(&replica);
            replica.tell_troubles();
            Ok(())
        });
        begun.await.map_err(|err| Error::Raft(err.to_string()))?
    }

    /// Begins anew under another node id: this one has been told to others. Tells where the old data is.
    pub(super) fn renew(&self, identity: &mut Identity, name: &str) -> Result<PathBuf, Error> {
        let aside = self.folder.set_aside()?;
        *identity = folder::new_identity(name);
        self.folder.initialise(identity)?;
        let node = identity.node;
        tracing::warn!(node = %NodeId(node), name, aside = %aside.display(), "began anew; the old data is kept aside");
        self.replica.change_lobby(|lobby| {
            lobby.standing = None;
            lobby.me.node = node;
            lobby.me.member.name.clone_from(&identity.name);
            lobby.me.adopted = false;
            lobby.me.incarnation = 0;
            lobby.me.sees = BTreeSet::from([node]);
            lobby.invited_to = None;
        });
        Ok(aside)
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

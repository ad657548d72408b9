//! The start-up steps that standalone replicas and cluster members share.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use super::failure;
use crate::fencing::{Disk, Phase, Reason, Watchdog};
use crate::members::members_with_target;
use crate::peers::{CALL_WAIT, Route};
use crate::raft::{Error, Member, raft_error};
use crate::recovery::{PersistedMemberState, Recovered, apply_log, data_dir};
use crate::replica::Replica;
use crate::replica::running::{self, Running};
use crate::runtime::{in_place, spawn_blocking};
use crate::storage::{DataDir, Identity, NO_CLUSTER, NodeMetadata};

/// The phase of a replica whose start has failed for lack of disk space.
pub(super) const DISK_FULL: Phase = Phase::Discovering(Reason::DiskFull);
/// How often such a replica checks for more space, and after how many checks it retries anyway.
const SPACE_CHECK_INTERVAL: Duration = Duration::from_millis(500);
const SPACE_CHECKS_MAX: u32 = 20;

/// What Raft does first after it starts.
pub(super) enum FirstAction {
    Follow,
    /// Leaves the first elections to a voter with a newer log.
    AwaitCandidate,
    /// Starts an election at once, as the only voter.
    LeadAlone,
    /// Forms a new cluster of these members.
    Form(BTreeMap<u64, Member>),
}

/// A replica that is being started.
pub(super) struct Starting {
    pub(super) replica: Replica,
    pub(super) data_dir: Arc<DataDir>,
    pub(super) storage: data_dir::Options,
    pub(super) run: running::Options,
}

impl Starting {
    /// Reports a full disk, and waits until another attempt to start may succeed.
    pub(super) async fn wait_for_space(&self, err: &Error) {
        let free = || in_place(|| self.data_dir.free_bytes().ok());
        let before = free();
        self.replica.local().change_state(|state| state.phase = DISK_FULL);
        tracing::error!(err = %err, "disk full; the replica starts by itself once there is space");
        for _ in 0..SPACE_CHECKS_MAX {
            tokio::time::sleep(SPACE_CHECK_INTERVAL).await;
            if free() > before {
                break;
            }
        }
    }

    /// The identity on disk. Completes a first start or a reset that a full disk has interrupted.
    pub(super) fn stored_identity(&self) -> Result<Identity, Error> {
        let state = self.replica.state();
        let dir = &self.data_dir;
        let is_new = state.identity.cluster == NO_CLUSTER;
        if !is_new && state.phase != DISK_FULL {
            return Ok(state.identity.clone());
        }
        let stored = in_place(|| dir.identity())?;
        let identity = match &stored {
            Some(stored) => stored.clone(),
            None if is_new => state.identity.clone(),
            None => data_dir::new_identity(&state.identity.name),
        };
        let store = || if stored.is_some() { Ok(()) } else { dir.initialise(&identity) };
        self.replica.local().replace_identity(identity.clone(), store)?;
        Ok(identity)
    }

    /// Stores the id of the cluster that an empty disk joins or forms, and returns the new identity.
    pub(super) fn store_cluster_id(&self, cluster: [u8; 16]) -> Result<Identity, Error> {
        let identity = Identity { cluster, ..self.replica.state().identity.clone() };
        let write = || self.data_dir.write_identity(&identity);
        self.replica.local().replace_identity(identity.clone(), write)?;
        Ok(identity)
    }

    /// Reads the state from the disk.
    pub(super) async fn recover(&self, identity: &Identity) -> Result<Recovered, Error> {
        #[cfg(test)]
        if let Some(by_hand) = &self.storage.log_driver {
            by_hand.until_closed().await;
        }
        let data_dir = Arc::clone(&self.data_dir);
        let identity = identity.clone();
        let storage = self.storage.clone();
        let metrics = self.run.metrics.clone();
        blocking(move || Recovered::open(data_dir, identity, &storage, &metrics)).await
    }

    /// Reads the member state that the rules need from an intact disk.
    pub(super) fn read_member_state(
        &self,
        recovered: &Recovered,
    ) -> Result<PersistedMemberState, Error> {
        let state = self.replica.state();
        // A follower may have stored the first push before a probe reported that the cluster has served.
        if let Some(index) = state.metadata.unserved_after()
            && recovered.has_client_change_after(index)?
        {
            self.replica.local().update_metadata(NodeMetadata::mark_served)?;
        }
        let persisted = PersistedMemberState::read(recovered)?;
        let may_be_ranked = state.metadata.join_hash != state.options.join_hash();
        if !(may_be_ranked && persisted.is_only_voter(state.identity.node)) {
            return Ok(persisted);
        }
        // After a crash, the stored state lacks the newest groups.
        apply_log(&recovered.log, &recovered.machine)?;
        PersistedMemberState::read(recovered)
    }

    /// Starts Raft, and lets the replica serve its cluster. A shutdown waits for this to finish,
    /// because it cannot stop a half-started Raft.
    pub(super) async fn start_raft(
        &self,
        recovered: Recovered,
        first: FirstAction,
        was_member: bool,
    ) -> Result<(), Error> {
        let replica = self.replica.clone();
        let run = self.run.clone();
        let state = self.replica.state();
        let Identity { cluster, node: from, .. } = state.identity;
        let incarnation = state.incarnation();
        let process = state.process;
        let route = Route { cluster, from, to: 0, incarnation, process };
        let known = in_place(|| self.data_dir.peer_durable_indexes())?;
        let table = Arc::clone(replica.peer_table());
        table.reset_members(&known, &state.metadata.memory_limits);
        let task = tokio::spawn(async move {
            let mut started = replica.inner.started.lock().await;
            if replica.is_stopping() {
                return Err(Error::Failed("the replica was stopped during start-up".to_owned()));
            }
            let (expect, tables) = (run.voters.expect, (table, Arc::clone(replica.processes())));
            let running = Running::start(recovered, run, route, tables).await?;
            if let Some(index) = replica.state().metadata.unconfirmed {
                running.engine.follower.guard.last.get_or_init(|| index);
            }
            match first {
                FirstAction::Follow => {}
                FirstAction::AwaitCandidate => running.raft.postpone_election(CALL_WAIT),
                FirstAction::LeadAlone => running.raft.lead_alone().await?,
                FirstAction::Form(members) => {
                    running.raft.form(members_with_target(&members, expect)).await?;
                }
            }
            *started = Some(Arc::new(running));
            replica.inner.serving.send_replace(started.clone());
            let now = Instant::now();
            let watchdog = Watchdog {
                is_suspect: false,
                is_uncompared: was_member,
                was_member,
                last_contact: now,
                problem: None,
            };
            let phase = Phase::Running(watchdog);
            replica.local().change_state(|state| {
                (state.disk, state.phase, state.since) = (Disk::InUse, phase, now);
            });
            failure::spawn_watcher(&replica);
            replica.spawn_health_logger();
            Ok(())
        });
        task.await.map_err(raft_error)?
    }
}

/// Runs fallible disk I/O on a blocking thread.
pub(super) async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, Error> + Send + 'static,
) -> Result<T, Error> {
    spawn_blocking(work).await.map_err(raft_error)?
}

/// Closes a recovered disk that Raft will not run on, if there is one.
pub(super) async fn close(recovered: Option<Recovered>) -> Result<(), Error> {
    let Some(recovered) = recovered else { return Ok(()) };
    spawn_blocking(move || recovered.close()).await.map_err(raft_error)
}

//! The loop that owns a replica's phase: probe the peers, decide, act.

use std::sync::Arc;

use tokio::time::Instant;
use tokio_util::task::AbortOnDropHandle;

use super::join;
use super::monitor::Monitor;
use super::starting::{DISK_FULL, FirstAction, Starting, close};
use crate::fencing::{
    Action, Disk, Distrust, Phase, ProbeRound, Reason, RecoveryRequest, Reset, check_recovery,
    cold_start_index, cold_starts, decide, has_newer_candidate, hidden_fork, last_acknowledged,
    newest_member, unconfirmed_index,
};
use crate::members::MembershipError;
use crate::pb::v1;
use crate::peers::{CALL_WAIT, Call, CallError, Lane, Route, incarnations};
use crate::raft::log::guard::Conflict;
use crate::raft::log::sample::Sample;
use crate::raft::{Error, NodeId, convert, raft_error};
use crate::recovery::offline::{self, OfflineReplica};
use crate::recovery::{Recovered, data_dir, unreadable_entry};
use crate::runtime::random::random;
use crate::runtime::{blocking, spawn};
use crate::storage::{DataDir, Identity, Lineage, NO_CLUSTER, PeerDurableIndexes};
use crate::write::new_cluster_id;

/// Starts, fences and restarts Raft on a replica that has a peer port.
pub(super) struct Supervisor {
    starting: Starting,
    monitor: Monitor,
    /// The intact disk, while Raft is not running on it.
    recovered: Option<Recovered>,
    /// The task that keeps this replica in the membership while Raft runs.
    announcing: Option<AbortOnDropHandle<()>>,
    /// The unconfirmed index when a copy of the state was set aside.
    copied: Option<u64>,
}

impl Supervisor {
    pub(super) fn new(starting: Starting) -> Supervisor {
        let monitor = Monitor::new(&starting);
        Supervisor { starting, monitor, recovered: None, announcing: None, copied: None }
    }

    /// Runs until a fatal error, and returns it.
    pub(super) async fn run(mut self) -> Error {
        loop {
            let result = match self.step().await {
                Err(err) if err.is_disk_full() => self.wait_for_space(&err).await,
                result => result,
            };
            if let Err(err) = result {
                return err;
            }
        }
    }

    /// Closes the disk and waits. The next step reads it again, as after a restart.
    async fn wait_for_space(&mut self, err: &Error) -> Result<(), Error> {
        let known = blocking::in_place(|| self.starting.data_dir.peer_durable_indexes())?;
        if self.starting.replica.running().is_ok() {
            self.stop().await?;
        }
        self.starting
            .replica
            .local()
            .change_state(|state| (state.disk, state.phase) = (Disk::Unread(known), DISK_FULL));
        close(self.recovered.take()).await?;
        self.starting.wait_for_space(err).await;
        Ok(())
    }

    async fn step(&mut self) -> Result<(), Error> {
        if matches!(self.starting.replica.state().disk, Disk::Unread(_)) {
            self.load().await?;
        }
        let running = self.starting.replica.maybe_running();
        if let Some(conflict) =
            running.and_then(|it| it.engine.follower.guard.conflict.get().copied())
        {
            return self.resolve(conflict).await;
        }
        // Taken first, so that the request is judged by probes that are newer than it.
        let recovery = self.starting.replica.local().next_recovery();
        let round = self.monitor.probe(self.recovered.as_ref()).await?;
        let state = self.starting.replica.state();
        let action = decide(&state, &round);
        if let Some(RecoveryRequest { dry_run, reply }) = recovery {
            let allowed = check_recovery(&state, &round, &action);
            if allowed.is_ok() && !dry_run {
                drop(reply.send(self.force_new_cluster().await?));
                return Ok(());
            }
            drop(reply.send(allowed));
        }
        // After any other action, the next round starts at once.
        let pause = matches!(
            action,
            Action::Hold | Action::Wait(_) | Action::Fence(_) | Action::Continue(_)
        );
        self.act(action, &round).await?;
        if pause {
            self.monitor.wait_for_next_round(&round).await;
        }
        Ok(())
    }

    async fn act(&mut self, action: Action, round: &ProbeRound) -> Result<(), Error> {
        let replica = &self.starting.replica;
        match action {
            Action::Hold => Ok(()),
            Action::Continue(watchdog) => {
                replica.local().change_state(|state| state.phase = Phase::Running(watchdog));
                Ok(())
            }
            Action::Wait(reason) => self.wait_in(Phase::Discovering(reason)).await,
            Action::Fence(reason) => {
                if let Reason::Stored(fence) = &reason {
                    // An operator may have lifted the fence since the decision.
                    replica.local().update_metadata(|meta| {
                        let by = fence.by.cluster;
                        if by == round.me.cluster || !meta.lineage.overridden.contains(&by) {
                            meta.fence = Some(fence.clone());
                        }
                    })?;
                }
                if let Reason::Untrusted(why, _) = &reason {
                    replica.local().update_metadata(|meta| why.store(meta))?;
                }
                self.wait_in(Phase::Fenced { reason, confirmed: round.started_at }).await
            }
            Action::Distrust(why) => {
                replica.local().update_metadata(|meta| why.store(meta))?;
                tracing::warn!(reason = %why, "stopping Raft");
                self.stop().await
            }
            Action::KeepCopy(starts) => {
                self.resolve(Conflict::OtherId).await?;
                let local = self.starting.replica.local();
                Ok(local.update_metadata(|meta| meta.cold_starts.clone_from(&starts))?)
            }
            Action::Reset(why) => self.reset(&why, round).await,
            Action::Exit(why) => Err(Error::Untrusted(why.to_string())),
            Action::Resume => self.resume_unless_contradicted(round).await,
            Action::Join(cluster) => {
                let lineages = round.in_cluster(cluster).filter(|peer| peer.initialized);
                let lineage = lineages.map(|peer| peer.lineage.clone()).reduce(Lineage::merge);
                self.start_empty(cluster, lineage.unwrap_or_default(), FirstAction::Follow, round)
                    .await
            }
            Action::Form(members) => {
                tracing::info!(voters = members.len(), "forming a cluster");
                let overridden = round.me.lineage.overridden.clone();
                let unserved = members.len() == 1;
                let lineage = Lineage { unserved, overridden, ..Lineage::default() };
                self.start_empty(new_cluster_id(), lineage, FirstAction::Form(members), round).await
            }
        }
    }

    /// Enters a waiting or fenced phase. Stops Raft if it runs, and logs the reason if it changed.
    async fn wait_in(&mut self, phase: Phase) -> Result<(), Error> {
        let replica = &self.starting.replica;
        let before = replica.state();
        let is_fenced = matches!(phase, Phase::Fenced { .. });
        replica.local().change_state(|state| state.phase = phase);
        let detail = replica.state().wait_reason();
        if before.watchdog().is_some() {
            tracing::warn!(reason = detail, "stopping Raft");
            return self.stop().await;
        }
        match (detail != before.wait_reason(), is_fenced) {
            (true, true) => tracing::warn!(detail, "fenced"),
            (true, false) => tracing::info!(detail, "waiting"),
            (false, _) => {}
        }
        Ok(())
    }

    /// Stops Raft. The next step reads the disk again.
    async fn stop(&mut self) -> Result<(), Error> {
        self.announcing = None;
        let replica = &self.starting.replica;
        let disk = Disk::Unread(replica.peer_table().known_indexes());
        replica.local().change_state(|state| (state.disk, state.phase) = (disk, Phase::Loading));
        replica.stop_raft().await
    }

    /// Reads the disk, and records whether it is empty, intact or corrupt.
    async fn load(&mut self) -> Result<(), Error> {
        let starting = &self.starting;
        let identity = starting.stored_identity()?;
        let disk = match identity.cluster {
            NO_CLUSTER => Disk::Empty,
            _ => match starting.recover(&identity).await {
                Err(err) if err.is_untrusted_disk() => {
                    tracing::error!(err = %err, "this replica's disk cannot be trusted; it rejoins empty if that is safe, or else logs what to do");
                    let known = blocking::in_place(|| starting.data_dir.peer_durable_indexes())?;
                    Disk::Corrupt(err.to_string(), known)
                }
                Err(err) => return Err(err),
                // The replica had found a cluster, but has none of its log yet.
                Ok(empty) if !empty.is_initialized() => {
                    close(Some(empty)).await.map(|()| Disk::Empty)?
                }
                Ok(recovered) => {
                    let recovered = self.recovered.insert(recovered);
                    let persisted = blocking::in_place(|| starting.read_member_state(recovered))?;
                    Disk::Intact(Arc::new(persisted))
                }
            },
        };
        starting.replica.local().change_state(|state| {
            (state.disk, state.phase, state.since) = (disk, Phase::Loading, Instant::now());
        });
        Ok(())
    }

    /// Whether the cluster that this replica rejoins has all of its pushes. The last batch decides, because
    /// it may have been acknowledged although its commit is not recorded. `None`: the call has failed.
    async fn is_redundant(&self, why: &Reset, round: &ProbeRound) -> Result<Option<bool>, Error> {
        let leader =
            round.responding_members().max_by_key(|it| (it.has_live_leader(), it.is_leader()));
        let applied = self.recovered.as_ref().and_then(|it| it.machine.last_applied().log_id);
        let end = last_acknowledged(&self.starting.replica.state(), round);
        let (peer, applied) = match why {
            Reset::Recovered { covered_by, .. } => (covered_by.as_ref(), applied),
            Reset::Untrusted { is_redundant, .. } if !is_redundant || self.recovered.is_none() => {
                return Ok(Some(*is_redundant));
            }
            Reset::KnownNodeId | Reset::Unused => return Ok(Some(true)),
            _ if hidden_fork(round, end).is_some() => return Ok(Some(false)),
            Reset::Untrusted { .. } | Reset::Removed(_) => (leader.map(|it| &it.reached_at), None),
        };
        let last = self.batch_up_to(end)?;
        Ok(match (peer, last.or_else(|| applied.map(|id| Sample { id, crc: 0 }))) {
            (Some(peer), Some(last)) => self.compare(peer, last).await.ok().map(|it| it.is_none()),
            (peer, _) => Some(peer.is_some()),
        })
    }

    /// Moves the data to a set-aside directory, and takes a new node id, since peers know the old one.
    async fn reset(&mut self, why: &Reset, round: &ProbeRound) -> Result<(), Error> {
        // The peer has just responded to a probe, so the next round can ask it or another one.
        let Some(is_redundant) = self.is_redundant(why, round).await? else { return Ok(()) };
        let Starting { replica, data_dir, storage, .. } = &self.starting;
        close(self.recovered.take()).await?;
        // An empty disk takes the configured name: the stored one may be that of the copied node.
        let state = replica.state();
        let name = if *why == Reset::KnownNodeId { &storage.name } else { &state.identity.name };
        let identity = data_dir::new_identity(name);
        let moved_to = replica.local().replace_identity(identity.clone(), || {
            let moved_to = data_dir.set_aside()?;
            data_dir.initialise(&identity)?;
            Ok(moved_to)
        })?;
        replica.local().change_state(|state| {
            (state.disk, state.phase, state.since) = (Disk::Empty, Phase::Loading, Instant::now());
        });
        let node = NodeId(identity.node);
        let path = moved_to.display();
        tracing::warn!(%node, name, reason = %why, aside = %path, "rejoining with an empty data directory");
        blocking::in_place(|| match why {
            _ if !is_redundant => DataDir::keep_as_diverged(&moved_to),
            Reset::Removed(_) => data_dir.keep_as_removed(&moved_to),
            _ => data_dir.keep_as_redundant(&moved_to),
        })?;
        Ok(())
    }

    /// Does what `quorumgate recover` does to a stopped replica. The next step starts from the disk.
    /// The inner error leaves the old data in place.
    async fn force_new_cluster(&mut self) -> Result<Result<(), MembershipError>, Error> {
        let staged = self.stage_new_cluster().await?;
        let Starting { replica, data_dir, .. } = &self.starting;
        let (staged, identity) = match staged {
            Ok(staged) => staged,
            Err(err) => {
                tracing::error!(err = %err, "cannot create a new cluster; keeping the old one");
                return Ok(Err(MembershipError::Permanent(err.to_string())));
            }
        };
        let moved_to = replica.local().replace_identity(identity, || {
            let moved_to = data_dir.set_aside()?;
            data_dir.commit_staging(staged)?;
            Ok(moved_to)
        })?;
        replica.local().change_state(|state| state.disk = Disk::Unread(PeerDurableIndexes::new()));
        tracing::warn!(aside = %moved_to.display(), "an operator has forced a new cluster");
        Ok(Ok(()))
    }

    /// Records the last batch that the others may have lost, so that Raft guards it. First asks whether they
    /// have already committed another entry in its place, which a snapshot would hide.
    async fn resume_unless_contradicted(&mut self, round: &ProbeRound) -> Result<(), Error> {
        let replica = &self.starting.replica;
        let index = unconfirmed_index(&replica.state(), round);
        let last = index.map_or(Ok(None), |index| self.batch_up_to(index))?;
        let last =
            last.filter(|it| round.me.committed != Some(*it) && self.copied != Some(it.id.index));
        replica.local().update_metadata(|meta| meta.unconfirmed = last.map(|it| it.id.index))?;
        let Some((last, peer)) = last.zip(newest_member(round)) else {
            return self.resume(round).await;
        };
        match self.compare(&peer.reached_at, last).await {
            Ok(Some(conflict)) => self.resolve(conflict).await,
            Ok(None) => self.resume(round).await,
            Err(_next_round_decides) => Ok(()),
        }
    }

    fn batch_up_to(&self, index: u64) -> Result<Option<Sample>, Error> {
        let read = |it: &Recovered| blocking::in_place(|| Sample::up_to(&it.log, index));
        self.recovered.as_ref().map_or(Ok(None), read).map_err(unreadable_entry)
    }

    /// Asks a peer whether it has committed another entry in the place of `batch`.
    async fn compare(&self, address: &str, batch: Sample) -> Result<Option<Conflict>, CallError> {
        let connection = self.starting.run.transport.connect(address, Lane::Control);
        let committed = Some(convert::log_id_to_pb(&batch.id));
        // The wildcard comes last, because 0.5.0 contradicts it even for an equal entry.
        for (committed_crc, if_equal) in [(batch.crc, None), (0, Some(Conflict::SameId))] {
            let request = v1::IdentifyRequest { committed, committed_crc, ..Default::default() };
            let call = Call { route: Route::default(), timeout: CALL_WAIT };
            if !connection.identify(call, request).await?.contradicts {
                return Ok(if_equal);
            }
        }
        Ok(Some(Conflict::OtherId))
    }

    /// Sets a copy of the state aside, with the entries that Raft will drop. The replica stays a voter,
    /// because a power failure of all replicas looks the same, and the quorum may need it. If an id was
    /// reused, Raft would drop nothing, so the replica distrusts its disk and rejoins instead.
    async fn resolve(&mut self, conflict: Conflict) -> Result<(), Error> {
        if conflict == Conflict::SameId {
            let why = Distrust::Contradicted("the leader".to_owned());
            self.starting.replica.local().update_metadata(|meta| why.store(meta))?;
            return self.stop().await.and(close(self.recovered.take()).await);
        }
        let (staged, _) = self.stage_new_cluster().await?.map_err(|err| match err {
            offline::Error::Replica(err) => err,
            err => Error::Failed(err.to_string()),
        })?;
        let copy = blocking::in_place(|| self.starting.data_dir.keep_staging_as_diverged(staged))?;
        tracing::warn!(aside = %copy.display(), "the cluster has restarted without this replica's last changes; keeping a copy");
        self.copied = self.starting.replica.state().metadata.unconfirmed;
        Ok(())
    }

    /// Stops Raft, and writes the state with the entire log to the staging directory, as a new cluster.
    async fn stage_new_cluster(
        &mut self,
    ) -> Result<Result<(DataDir, Identity), offline::Error>, Error> {
        self.stop().await?;
        close(self.recovered.take()).await?;
        #[cfg(test)]
        if let Some(by_hand) = &self.starting.storage.log_driver {
            by_hand.until_closed().await;
        }
        let locked = Arc::clone(&self.starting.data_dir);
        let stage = move || OfflineReplica::read_locked(locked)?.stage_new_cluster();
        let staged = blocking::spawn_blocking(stage).await.map_err(raft_error)?;
        if staged.is_err() {
            blocking::in_place(|| self.starting.data_dir.remove_staging())?;
        }
        Ok(staged)
    }

    async fn resume(&mut self, round: &ProbeRound) -> Result<(), Error> {
        let state = self.starting.replica.state();
        self.record_start(state.lineage(), round)?;
        let Some((recovered, persisted)) = self.recovered.take().zip(state.persisted()) else {
            let why = "cannot start Raft: the log is not loaded; restart the replica";
            return Err(Error::Untrusted(why.to_owned()));
        };
        let is_alone = persisted.is_only_voter(state.identity.node);
        let first = match (is_alone, has_newer_candidate(round)) {
            (true, _) => FirstAction::LeadAlone,
            (false, true) => FirstAction::AwaitCandidate,
            (false, false) => FirstAction::Follow,
        };
        self.start(recovered, first, persisted.was_member).await
    }

    /// Starts Raft with an empty disk.
    async fn start_empty(
        &mut self,
        cluster: [u8; 16],
        lineage: Lineage,
        first: FirstAction,
        round: &ProbeRound,
    ) -> Result<(), Error> {
        let identity = self.starting.store_cluster_id(cluster)?;
        self.monitor.prober.learn_addresses(round, cluster);
        self.record_start(lineage, round)?;
        let recovered = self.starting.recover(&identity).await?;
        self.start(recovered, first, false).await
    }

    /// Persists the metadata for a start of Raft, with a higher incarnation than any peer has seen.
    fn record_start(&self, lineage: Lineage, round: &ProbeRound) -> Result<(), Error> {
        let replica = &self.starting.replica;
        let state = replica.state();
        let peers = round.in_cluster(state.identity.cluster);
        let known = peers.map(|peer| peer.known_incarnation).max().unwrap_or(0);
        let name = if lineage.name.is_empty() { &state.identity.name } else { &lineage.name };
        let lineage = Lineage { settled: true, name: name.clone(), ..lineage };
        let incarnation = incarnations::next(state.metadata.incarnation.max(known), random());
        let mut starts = cold_starts(round, state.identity.cluster);
        starts.splice(..0, cold_start_index(round).map(|index| (index, random())));
        replica.local().update_metadata(|meta| {
            (meta.incarnation, meta.fence, meta.unacknowledged_after) = (incarnation, None, None);
            (meta.moves, meta.unserved_since) = (state.moves(), state.unserved_since());
            (meta.join_hash, meta.lineage) = (state.options.join_hash(), lineage.clone());
            meta.cold_starts.clone_from(&starts);
            // Before the replica serves: after a crash, a changed flag must not count as the first one.
            if meta.bootstrap_expect == 0 {
                meta.bootstrap_expect = self.starting.run.voters.expect as u64;
            }
        })?;
        replica.local().change_state(|state| state.phase = Phase::Joining);
        Ok(())
    }

    async fn start(
        &mut self,
        recovered: Recovered,
        first: FirstAction,
        was_member: bool,
    ) -> Result<(), Error> {
        self.starting.start_raft(recovered, first, was_member).await?;
        let announce = join::announce(self.starting.replica.clone(), was_member);
        self.announcing = Some(AbortOnDropHandle::new(spawn(announce)));
        Ok(())
    }
}

//! The handle to this process's replica: the servers' only interface to Raft.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use parking_lot::{Mutex, RwLock};
use tokio::task::AbortHandle;
use tokio::time::Instant;

use crate::group::{BatchFormat, Change, Mutation, RequestId, View};
use crate::pb::v1;
use crate::pb::v1::change_members_request::Change as PbChange;
use crate::storage::{self, DataDir, Identity, NodeMetadata};
use crate::telemetry::StateGauges;
use crate::time::clock::UnixNanos;

use super::error::{Error, Unavailable};
use super::health::ready::{self, Health};
use super::health::{current_issues, diagnosis::Finding, log_issues, logger::HealthLogger, stale};
use super::leader::upgrade::UpgradeStatus;
use super::local::LocalState;
use super::members::{error::MembershipError, request::MembershipRequest, transfer::Cause};
use super::node::{running::Running, state::NodeState};
use super::peers::table::PeerTable;
use super::read::{self, Consistency, ReadResult};
use super::requests::attempt::Applied;
use super::runtime::{blocking, watch};
use super::status::{self, ClusterStatus};
use super::timeouts::diagnose;

/// How long a request waits for a replica that is starting.
const START_WAIT: Duration = Duration::from_secs(5);
/// How often health issues are evaluated for the log.
const HEALTH_LOG_INTERVAL: Duration = Duration::from_secs(1);

/// A membership or leadership change that an operator requests.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum MemberChange {
    /// Add the replica that is waiting at this peer address.
    Add { address: String },
    /// Remove a member.
    Remove(u64),
    /// Make a learner a voter.
    Promote(u64),
    /// Transfer leadership to this voter; `None`: to any other.
    TransferLeader(Option<u64>),
    /// End the time in which a downgrade is possible (`ctl upgrade finish`).
    FinishUpgrade,
    /// Lift the fence that keeps this replica from running Raft (`ctl unfence`).
    Unfence,
}

/// This process's replica. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Replica {
    inner: Arc<Inner>,
}

struct Inner {
    local: LocalState,
    peer_table: Arc<PeerTable>,
    /// `None` until Raft has started, and while the replica is fenced or rejoining.
    running: RwLock<Option<Arc<Running>>>,
    /// Set while `stop_raft` shuts Raft down.
    is_stopping_raft: AtomicBool,
    /// Held while Raft is being started.
    start_lock: tokio::sync::Mutex<()>,
    /// The supervisor task.
    supervisor: Mutex<Option<AbortHandle>>,
    /// Wakes the requests that wait for Raft to start.
    is_running: watch::Sender<bool>,
    stopping: AtomicBool,
    /// When a graceful shutdown began, if Raft was running then.
    stopping_since: OnceLock<UnixNanos>,
    /// Until when the replica reports not ready because it is about to be removed.
    leaving_until: Mutex<Option<Instant>>,
    /// The fatal error, if the replica has failed.
    failure: watch::Sender<Option<String>>,
}

impl Replica {
    pub(super) fn new(state: NodeState, data_dir: Arc<DataDir>) -> Replica {
        let inner = Inner {
            local: LocalState::new(state, data_dir),
            peer_table: Arc::default(),
            running: RwLock::default(),
            is_stopping_raft: AtomicBool::new(false),
            start_lock: tokio::sync::Mutex::default(),
            supervisor: Mutex::default(),
            is_running: watch::Sender::new(false),
            stopping: AtomicBool::new(false),
            stopping_since: OnceLock::new(),
            leaving_until: Mutex::default(),
            failure: watch::Sender::new(None),
        };
        Replica { inner: Arc::new(inner) }
    }

    pub(super) fn local(&self) -> &LocalState {
        &self.inner.local
    }

    pub(super) fn state(&self) -> Arc<NodeState> {
        self.local().state()
    }

    pub(super) fn change_state(&self, change: impl FnOnce(&mut NodeState)) {
        self.local().change_state(change);
    }

    pub(super) fn update_metadata(
        &self,
        change: impl Fn(&mut NodeMetadata),
    ) -> Result<(), storage::Error> {
        self.local().update_metadata(change)
    }

    /// Runs `write`, which stores `identity` on disk, and then uses that identity.
    pub(super) fn replace_identity<T>(
        &self,
        identity: Identity,
        write: impl FnOnce() -> Result<T, storage::Error>,
    ) -> Result<T, storage::Error> {
        self.local().replace_identity(identity, write)
    }

    /// Recounts the `set-aside-N` directories that may hold the only copy of some pushes.
    pub(super) fn refresh_set_aside_count(&self) {
        self.local().refresh_set_aside_count();
    }

    pub(super) fn unfence(&self) -> Result<(), MembershipError> {
        self.local().unfence()
    }

    pub(super) fn peer_table(&self) -> &Arc<PeerTable> {
        &self.inner.peer_table
    }

    /// What this replica reports about itself to peers.
    pub(super) fn describe(&self) -> v1::IdentifyResponse {
        let Some(running) = self.maybe_running() else {
            return self.state().describe(self.peer_table());
        };
        let ready = self.health().ready.iter().all(|check| check.ok);
        let stopping_since_nanos = self.stopping_since().map(|at| at.0);
        v1::IdentifyResponse {
            ready,
            stopping_since_nanos,
            ..self.state().describe_running(&running)
        }
    }

    /// Publishes the started Raft instance and wakes the waiting requests.
    pub(super) fn set_running(&self, running: Running) {
        *self.inner.running.write() = Some(Arc::new(running));
        self.inner.is_running.send_replace(true);
    }

    pub(super) fn is_stopping(&self) -> bool {
        self.inner.stopping.load(Ordering::Relaxed)
    }

    pub(super) fn stopping_since(&self) -> Option<UnixNanos> {
        self.inner.stopping_since.get().copied()
    }

    /// Taken to start Raft, so that a shutdown never sees it half started.
    pub(super) async fn lock_start(&self) -> tokio::sync::MutexGuard<'_, ()> {
        self.inner.start_lock.lock().await
    }

    /// Runs a task until the replica stops. The task's result ends the process.
    pub(super) fn supervise(&self, task: impl Future<Output = Error> + Send + 'static) {
        let replica = self.clone();
        let task = tokio::spawn(async move { replica.fail(&task.await) }).abort_handle();
        *self.inner.supervisor.lock() = Some(task);
    }

    /// Stops Raft and closes the log, while the process keeps running.
    pub(super) async fn stop_raft(&self) -> Result<(), Error> {
        let Some(running) = self.running_or_stopping() else { return Ok(()) };
        // This process must not reopen a disk that has failed.
        let metrics = running.metrics();
        metrics.running_state.map_err(|fatal| Error::Raft(fatal.to_string()))?;
        self.inner.is_stopping_raft.store(true, Ordering::Relaxed);
        self.inner.is_running.send_replace(false);
        running.shutdown().await?;
        *self.inner.running.write() = None;
        self.inner.is_stopping_raft.store(false, Ordering::Relaxed);
        Ok(())
    }

    /// The Raft instance, even while `stop_raft` shuts it down.
    fn running_or_stopping(&self) -> Option<Arc<Running>> {
        self.inner.running.read().clone()
    }

    fn maybe_running(&self) -> Option<Arc<Running>> {
        self.running_or_stopping().filter(|_| !self.inner.is_stopping_raft.load(Ordering::Relaxed))
    }

    /// The Raft instance, or the error that a client gets while there is none.
    pub(super) fn running(&self) -> Result<Arc<Running>, Unavailable> {
        self.maybe_running().ok_or_else(|| Unavailable::Starting(self.state().startup_summary()))
    }

    /// The full reason why Raft is not running, with the remedy, for operators.
    fn why_not_running(&self) -> String {
        Unavailable::Starting(self.state().wait_reason()).to_string()
    }

    /// Waits briefly for Raft to start: a load balancer may not have noticed a restart.
    async fn wait_until_running(&self, deadline: Instant) -> Result<Arc<Running>, Unavailable> {
        if let Some(running) = self.maybe_running() {
            return Ok(running);
        }
        let mut is_running = self.inner.is_running.subscribe();
        let limit = deadline.min(Instant::now() + START_WAIT);
        // `running` reports the outcome, also after a timeout.
        let _elapsed =
            tokio::time::timeout_at(limit, is_running.wait_for(|is_running| *is_running)).await;
        self.running()
    }

    /// Records a fatal error, which makes the process exit.
    pub(super) fn fail(&self, err: &Error) {
        self.inner.failure.send_replace(Some(err.to_string()));
    }

    /// The name of this replica in its cluster.
    pub(crate) fn name(&self) -> String {
        self.state().identity.name.clone()
    }

    /// Whether there are other members.
    pub(crate) fn has_peers(&self) -> bool {
        let members = |running: &Running| running.metrics().membership_config.nodes().count();
        self.maybe_running().is_some_and(|running| members(&running) > 1)
    }

    /// Commits one change and returns its outcome.
    pub(crate) async fn propose(
        &self,
        id: RequestId,
        change: Change,
        deadline: Instant,
    ) -> Result<Applied, Unavailable> {
        let running = self.wait_until_running(deadline).await?;
        self.local().mark_served();
        let started = Instant::now();
        let proposed = running.proposer.propose(Mutation { id, change }, deadline).await;
        proposed.map_err(|err| diagnose(&running, &self.state(), started, err))
    }

    /// Commits several changes in their order, and returns the result of each.
    pub(crate) async fn propose_in_order(
        &self,
        mutations: Vec<Mutation>,
        deadline: Instant,
    ) -> Result<Vec<Result<Applied, Unavailable>>, Unavailable> {
        let running = self.wait_until_running(deadline).await?;
        self.local().mark_served();
        let started = Instant::now();
        let results = running.proposer.propose_in_order(mutations, deadline).await.into_iter();
        Ok(results
            .map(|it| it.map_err(|err| diagnose(&running, &self.state(), started, err)))
            .collect())
    }

    /// Fails until an upgrade has ended. For a request that needs the newest log format although the
    /// change that it proposes does not.
    pub(crate) async fn require_newest_format(&self, deadline: Instant) -> Result<(), Unavailable> {
        let running = self.wait_until_running(deadline).await?;
        if running.machine.newest_format() != Some(BatchFormat::NEWEST) {
            // This replica may not have applied the end of the upgrade yet.
            self.read(Consistency::Linearizable, deadline).await?;
        }
        let reason = running.formats.status().phase.reason();
        reason.map_or(Ok(()), |why| Err(Unavailable::NotUpgraded(why)))
    }

    /// Reads the state with the requested consistency.
    pub(crate) async fn read(
        &self,
        consistency: Consistency,
        deadline: Instant,
    ) -> Result<ReadResult, Unavailable> {
        let running = self.wait_until_running(deadline).await?;
        let started = Instant::now();
        let result = read::read(&running, consistency, deadline).await;
        result.map_err(|err| diagnose(&running, &self.state(), started, err))
    }

    /// The latest local state, without any guarantee of freshness.
    pub(crate) fn view(&self) -> View {
        match self.maybe_running() {
            Some(running) => running.machine.view(),
            None => crate::group::GroupStore::new([0; 16]).view(),
        }
    }

    /// The results for `/-/healthy` and `/-/ready`.
    pub(crate) fn health(&self) -> Health {
        let failure = self.inner.failure.borrow().clone();
        let drain_reason = match (self.is_stopping(), self.is_leaving()) {
            (true, _) => Some("this replica is shutting down"),
            (false, true) => Some("this replica is about to be removed"),
            (false, false) => None,
        };
        match self.maybe_running() {
            Some(running) => ready::from_running(&running, failure, drain_reason, &self.state()),
            None => ready::starting(&self.why_not_running(), failure),
        }
    }

    /// Like [`Replica::health`], but stays ready without a quorum while the state is at most `max` old.
    pub(crate) fn health_for_stale_reads(&self, max: Duration) -> Health {
        let health = self.health();
        let Some(running) = self.maybe_running() else { return health };
        stale::relax(health, &running, &self.state(), max)
    }

    /// Whether clients should switch to another replica, because this one will stop or be removed.
    pub(crate) fn is_draining(&self) -> bool {
        self.is_stopping() || self.is_leaving()
    }

    /// Whether a removal announced with `announce_removal` is still pending.
    pub(super) fn is_leaving(&self) -> bool {
        let until = *self.inner.leaving_until.lock();
        until.is_some_and(|until| Instant::now() < until)
    }

    /// Reports not ready for `time` and transfers leadership, ahead of this replica's removal. A zero
    /// `time` cancels the announcement.
    pub(super) async fn announce_removal(&self, time: Duration) {
        let until = (!time.is_zero()).then(|| Instant::now() + time);
        *self.inner.leaving_until.lock() = until;
        if until.is_none() {
            return tracing::info!("pending removal cancelled");
        }
        tracing::info!(seconds = time.as_secs_f64(), "not ready: about to be removed");
        self.transfer_leadership(Cause::Removal).await;
    }

    /// Transfers leadership if this replica has it. Returns whether there are other voters.
    async fn transfer_leadership(&self, cause: Cause) -> bool {
        let Some(running) = self.maybe_running().filter(|running| !running.is_only_voter()) else {
            return false;
        };
        if let Err(err) = running.transfer.transfer(cause).await {
            tracing::warn!(err = %err, "leadership transfer failed");
        }
        true
    }

    /// The progress of the log format upgrade; `None`: Raft is not running.
    pub(crate) fn upgrade(&self) -> Option<UpgradeStatus> {
        Some(self.maybe_running()?.formats.status())
    }

    /// The format of the next log entry, as far as this replica knows.
    pub(crate) fn log_format(&self) -> BatchFormat {
        self.upgrade().map_or(BatchFormat::NEWEST, |upgrade| upgrade.format)
    }

    /// The cluster as this replica sees it, also without a leader.
    pub(crate) fn status(&self) -> ClusterStatus {
        match self.maybe_running() {
            Some(running) => status::from_running(&running, self.health_issues(&running)),
            None => status::without_cluster(&self.state(), self.peer_table()),
        }
    }

    /// The current health issues, worst first.
    fn health_issues(&self, running: &Running) -> Vec<Finding> {
        let failure = self.inner.failure.borrow().clone();
        current_issues(running, failure.as_deref(), &self.state())
    }

    /// Asks the leader to change the membership. Unfencing is local.
    pub(crate) async fn change_members(
        &self,
        change: MemberChange,
        deadline: Instant,
    ) -> Result<(), MembershipError> {
        let running = || {
            self.maybe_running().ok_or_else(|| MembershipError::Retryable(self.why_not_running()))
        };
        let change = match change {
            MemberChange::Unfence => return self.unfence(),
            MemberChange::Remove(id) => PbChange::Remove(id),
            MemberChange::Promote(id) => PbChange::Promote(id),
            MemberChange::TransferLeader(to) => PbChange::TransferLeader(to.unwrap_or(0)),
            MemberChange::FinishUpgrade => PbChange::FinishUpgrade(true),
            MemberChange::Add { address } => {
                PbChange::Join(running()?.members.invite(&address).await?)
            }
        };
        running()?.members.change(MembershipRequest::from_operator(change), deadline).await
    }

    /// The Raft and storage gauges of the self-metrics.
    pub(crate) fn gauges(&self) -> StateGauges {
        // Measuring sizes on disk blocks.
        blocking::in_place(|| {
            let gauges = if let Some(running) = self.maybe_running() {
                status::gauges(&running, &self.health_issues(&running))
            } else {
                let health_issues = self.status().troubles.iter().map(|it| it.issue).collect();
                StateGauges { health_issues, ..StateGauges::default() }
            };
            if self.maybe_running().is_some_and(|running| !running.disk.is_readable()) {
                return gauges;
            }
            let usage = self.local().data_dir.set_aside_usage();
            let (set_aside_directories, set_aside_bytes) = (usage.directories, usage.bytes);
            StateGauges { set_aside_directories, set_aside_bytes, ..gauges }
        })
    }

    /// Waits for a fatal error, such as a disk failure.
    pub(crate) async fn failed(&self) -> Error {
        let mut failure = self.inner.failure.subscribe();
        match failure.wait_for(Option::is_some).await.map(|failure| failure.clone()) {
            Ok(Some(detail)) => Error::Failed(detail),
            _ => Error::Raft("its task has ended".to_owned()),
        }
    }

    /// Reports not ready and transfers leadership, ahead of a shutdown. Returns whether there are
    /// other voters.
    pub(crate) async fn drain(&self) -> bool {
        if let Some(running) = self.maybe_running() {
            self.inner.stopping_since.get_or_init(|| running.time.clock.now());
        }
        self.inner.stopping.store(true, Ordering::Relaxed);
        self.transfer_leadership(Cause::Shutdown).await
    }

    /// Stops Raft and flushes everything to disk. An error means that the flush failed.
    pub(crate) async fn shutdown(&self) -> Result<(), Error> {
        self.inner.stopping.store(true, Ordering::Relaxed);
        if let Some(task) = self.inner.supervisor.lock().take() {
            task.abort();
        }
        let _guard = self.lock_start().await;
        match self.running_or_stopping() {
            Some(running) => running.shutdown().await,
            None => Ok(()),
        }
    }

    /// Whether `running` is still the current Raft instance.
    fn is_current(&self, running: &Arc<Running>) -> bool {
        self.maybe_running().is_some_and(|current| Arc::ptr_eq(&current, running))
    }

    /// Spawns a task that logs health issues for as long as the current Raft instance runs.
    pub(super) fn spawn_health_logger(&self) {
        let replica = self.clone();
        tokio::spawn(async move {
            let Ok(running) = replica.running() else { return };
            let mut logger = HealthLogger::default();
            let mut ticks = running.ticks.every(HEALTH_LOG_INTERVAL);
            // A failure is logged once, when the process exits.
            let has_failed = || replica.inner.failure.borrow().is_some();
            while replica.is_current(&running) && !replica.is_stopping() && !has_failed() {
                log_issues(&mut logger, &running, &replica.state());
                ticks.tick().await;
            }
        });
    }
}

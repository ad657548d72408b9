//! The handle of this process's replica: all that the edges see of the layers below.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::{Mutex, RwLock};
use tokio::task::AbortHandle;
use tokio::time::{Instant, MissedTickBehavior};

use crate::group::{BatchFormat, Change, Mutation, RequestId, View};
use crate::instrument::fault_injection::{self, Bug};
use crate::pb::v1;
use crate::pb::v1::change_members_request::Change as Asked;
use crate::storage::Folder;
use crate::telemetry::StateGauges;
use crate::telemetry::trace::Span;

use super::error::{Error, Unavailable};
use super::health::ready::{self, Health};
use super::health::trouble::Finding;
use super::health::voice::Voice;
use super::health::{explain, log_troubles, troubles};
use super::leader::format::UpgradeStatus;
use super::local::Local;
use super::members::refused::Refused;
use super::members::transfer::Cause;
use super::members::wish::Wish;
use super::node::running::Running;
use super::node::state::NodeState;
use super::peers::table::PeerTable;
use super::requests::reader::ReadIndex;
use super::requests::waiting::Applied;
use super::runtime::{blocking, watch};
use super::status::{self, ClusterStatus};

/// How long a request waits for a replica that is being started.
const START_PATIENCE: Duration = Duration::from_secs(5);
/// How often the log is told what is wrong.
const TELL_INTERVAL: Duration = Duration::from_secs(1);

/// How fresh a read has to be.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Consistency {
    /// Not older than any change acknowledged before the read began.
    Linearizable,
    /// What this replica has, if it is at most this old.
    Stale(Duration),
}

/// What an operator wants of the membership.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum MemberChange {
    /// Take in the replica that waits at this address.
    Add { address: String },
    /// Take a member out.
    Remove(u64),
    /// Make a learner a voter.
    Promote(u64),
    /// Have a voter lead; `None`: any other.
    Lead(Option<u64>),
    /// End the downgrade window.
    FinishUpgrade,
    /// Lift the fence of this replica.
    Unfence,
}

/// A picture of the state.
pub(crate) struct Reading {
    pub(crate) view: View,
    /// The log index that the picture stands for.
    pub(crate) index: u64,
    /// The leader's term when the picture was confirmed; of a stale one, the term seen last.
    pub(crate) term: u64,
    /// How old it can be at most; `None`: it is not.
    pub(crate) age: Option<Duration>,
}

/// This process's replica. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Replica {
    inner: Arc<Inner>,
}

struct Inner {
    local: Local,
    peer_table: Arc<PeerTable>,
    /// Gone while this replica waits for a place.
    running: RwLock<Option<Arc<Running>>>,
    /// Whether it is on its way from one place to another.
    withdraws: AtomicBool,
    /// Held while Raft is being started.
    starts: tokio::sync::Mutex<()>,
    /// The task of the supervisor.
    life: Mutex<Option<AbortHandle>>,
    /// Tells whoever waits that it runs.
    runs: watch::Sender<bool>,
    stopping: AtomicBool,
    /// Until when requests had better go elsewhere, since the replica is about to be removed.
    leaving: Mutex<Option<Instant>>,
    /// Why the replica cannot go on.
    failure: watch::Sender<Option<String>>,
}

impl Replica {
    pub(super) fn new(state: NodeState, folder: Arc<Folder>) -> Replica {
        let inner = Inner {
            local: Local::new(state, folder),
            peer_table: Arc::default(),
            running: RwLock::default(),
            withdraws: AtomicBool::new(false),
            starts: tokio::sync::Mutex::default(),
            life: Mutex::default(),
            runs: watch::Sender::new(false),
            stopping: AtomicBool::new(false),
            leaving: Mutex::default(),
            failure: watch::Sender::new(None),
        };
        Replica { inner: Arc::new(inner) }
    }

    pub(super) fn local(&self) -> &Local {
        &self.inner.local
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
        v1::IdentifyResponse { ready, ..self.state().describe_running(&running) }
    }

    /// The replica belongs to a cluster from now on.
    pub(super) fn set_running(&self, running: Running) {
        let mut place = self.inner.running.write();
        *place = Some(Arc::new(running));
        drop(place);
        self.inner.runs.send_replace(true);
    }

    pub(super) fn is_stopping(&self) -> bool {
        self.inner.stopping.load(Ordering::Relaxed)
    }

    /// Keeps a stop waiting until Raft is either not started or in its place.
    pub(super) async fn turn(&self) -> tokio::sync::MutexGuard<'_, ()> {
        self.inner.starts.lock().await
    }

    /// Runs a task until the replica stops. The task's result ends the process.
    pub(super) fn supervise(&self, task: impl Future<Output = Error> + Send + 'static) {
        let replica = self.clone();
        let task = tokio::spawn(async move { replica.fail(&task.await) }).abort_handle();
        *self.inner.life.lock() = Some(task);
    }

    /// Lets go of its place, with the disk closed.
    pub(super) async fn withdraw(&self) -> Result<(), Error> {
        let Some(running) = self.place() else { return Ok(()) };
        // A disk that has failed is not to be opened again by this process.
        let metrics = running.metrics();
        metrics.running_state.map_err(|fatal| Error::Raft(fatal.to_string()))?;
        self.inner.withdraws.store(true, Ordering::Relaxed);
        self.inner.runs.send_replace(false);
        running.shutdown().await?;
        *self.inner.running.write() = None;
        self.inner.withdraws.store(false, Ordering::Relaxed);
        Ok(())
    }

    fn place(&self) -> Option<Arc<Running>> {
        self.inner.running.read().clone()
    }

    fn maybe_running(&self) -> Option<Arc<Running>> {
        self.place().filter(|_| !self.inner.withdraws.load(Ordering::Relaxed))
    }

    pub(super) fn running(&self) -> Result<Arc<Running>, Unavailable> {
        let waits_for = || Unavailable::Starting(self.state().waits_for());
        self.maybe_running().ok_or_else(waits_for)
    }

    /// The same, waiting a little for a replica that is just being started: a load balancer may not
    /// have noticed that it was gone.
    async fn started(&self, deadline: Instant) -> Result<Arc<Running>, Unavailable> {
        let mut runs = self.inner.runs.subscribe();
        let limit = deadline.min(Instant::now() + START_PATIENCE);
        // Either way it is looked at again.
        let _elapsed = tokio::time::timeout_at(limit, runs.wait_for(|runs| *runs)).await;
        self.running()
    }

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

    /// Commits one change and tells how it was applied.
    pub(crate) async fn propose(
        &self,
        id: RequestId,
        change: Change,
        deadline: Instant,
    ) -> Result<Applied, Unavailable> {
        let running = self.started(deadline).await?;
        self.mark_served();
        let mutation = Mutation { id, change };
        let proposed = running.proposer.propose(mutation, deadline).await;
        proposed.map_err(|err| self.explained(&running, err))
    }

    /// A picture of the state, as fresh as asked for.
    pub(crate) async fn read(
        &self,
        consistency: Consistency,
        deadline: Instant,
    ) -> Result<Reading, Unavailable> {
        let running = self.started(deadline).await?;
        match consistency {
            Consistency::Linearizable => {
                let term = up_to_date(&running, deadline).await;
                let term = term.map_err(|err| self.explained(&running, err))?;
                Ok(reading(&running, term, None))
            }
            Consistency::Stale(max) => {
                let age = running.staleness();
                match age.filter(|age| *age <= max) {
                    Some(_) => Ok(reading(&running, running.metrics().current_term, age)),
                    None => Err(Unavailable::TooStale { age, max }),
                }
            }
        }
    }

    /// The newest picture that this replica has, confirmed by nobody.
    pub(crate) fn view(&self) -> View {
        match self.maybe_running() {
            Some(running) => running.machine.view(),
            None => crate::group::GroupStore::new([0; 16]).view(),
        }
    }

    /// What the health endpoints tell.
    pub(crate) fn health(&self) -> Health {
        let failure = self.inner.failure.borrow().clone();
        let leaves = match (self.inner.stopping.load(Ordering::Relaxed), self.is_leaving()) {
            (true, _) => Some("this replica is shutting down"),
            (false, true) => Some("this replica is about to be removed"),
            (false, false) => None,
        };
        match self.running() {
            Ok(running) => ready::of(&running, failure, leaves, &self.state()),
            Err(starting) => ready::starting(&starting.to_string(), failure),
        }
    }

    /// Whether requests had better go elsewhere, since the replica is about to stop or to be removed.
    pub(crate) fn is_retiring(&self) -> bool {
        self.inner.stopping.load(Ordering::Relaxed) || self.is_leaving()
    }

    fn is_leaving(&self) -> bool {
        let until = *self.inner.leaving.lock();
        until.is_some_and(|until| Instant::now() < until)
    }

    /// Tells the load balancer for this long to go elsewhere, and gives the lead to another replica.
    /// No time takes it back.
    pub(super) async fn leave(&self, time: Duration) {
        let until = (!time.is_zero()).then(|| Instant::now() + time);
        *self.inner.leaving.lock() = until;
        if until.is_none() {
            return tracing::info!("not about to be removed any more");
        }
        tracing::info!(seconds = time.as_secs_f64(), "not ready: about to be removed");
        self.hand_over(Cause::Removal).await;
    }

    /// Gives the lead to another replica. Whether there is one.
    async fn hand_over(&self, cause: Cause) -> bool {
        let Some(running) = self.maybe_running().filter(|running| !running.is_alone()) else {
            return false;
        };
        if let Err(refused) = running.transfer.hand_over(cause).await {
            tracing::warn!(err = %refused, "the lead was not handed over");
        }
        true
    }

    /// How far the upgrade is; `None`: this replica has no cluster.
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
            Some(running) => status::of(&running, self.troubles(&running)),
            None => status::without_cluster(&self.state(), self.peer_table()),
        }
    }

    /// What is wrong, the worst first.
    fn troubles(&self, running: &Running) -> Vec<Finding> {
        let failure = self.inner.failure.borrow().clone();
        troubles(running, failure.as_deref(), &self.state())
    }

    /// Says what is wrong when it is for want of a quorum.
    fn explained(&self, running: &Running, unavailable: Unavailable) -> Unavailable {
        let why = || explain(running, &self.state());
        match unavailable {
            Unavailable::NoQuorum(detail) => Unavailable::NoQuorum(format!("{}; {detail}", why())),
            Unavailable::Timeout(detail) => Unavailable::Timeout(format!("{}; {detail}", why())),
            other => other,
        }
    }

    /// Has the leader change the membership.
    pub(crate) async fn change_members(
        &self,
        change: MemberChange,
        deadline: Instant,
    ) -> Result<(), Refused> {
        let running = || self.running().map_err(|err| Refused::Now(err.to_string()));
        let change = match change {
            MemberChange::Unfence => return self.unfence(),
            MemberChange::Remove(id) => Asked::Remove(id),
            MemberChange::Promote(id) => Asked::Promote(id),
            MemberChange::Lead(to) => Asked::TransferLeader(to.unwrap_or(0)),
            MemberChange::FinishUpgrade => Asked::FinishUpgrade(true),
            MemberChange::Add { address } => {
                Asked::Join(running()?.members.invite(&address).await?)
            }
        };
        running()?.members.change(Wish::of_operator(change), deadline).await
    }

    /// The figures that only this layer knows, for the replica's own metrics.
    pub(crate) fn gauges(&self) -> StateGauges {
        // Sizes on disk are asked of the disk.
        blocking::in_place(|| {
            let gauges = if let Some(running) = self.maybe_running() {
                status::gauges(&running, &self.troubles(&running))
            } else {
                let troubles = self.status().troubles.iter().map(|it| it.trouble).collect();
                StateGauges { troubles, ..StateGauges::default() }
            };
            let usage = self.local().folder.set_aside_usage();
            let (set_aside_directories, set_aside_bytes) = (usage.directories, usage.bytes);
            StateGauges { set_aside_directories, set_aside_bytes, ..gauges }
        })
    }

    /// Waits until the replica cannot go on, which is so only after a failure of the disk.
    pub(crate) async fn failed(&self) -> Error {
        let mut failure = self.inner.failure.subscribe();
        match failure.wait_for(Option::is_some).await.map(|failure| failure.clone()) {
            Ok(Some(detail)) => Error::Ended(detail),
            _ => Error::Raft("its task has ended".to_owned()),
        }
    }

    /// Tells the load balancer to go elsewhere, and gives the lead to another replica. Whether there
    /// is another one.
    pub(crate) async fn retire(&self) -> bool {
        self.inner.stopping.store(true, Ordering::Relaxed);
        self.hand_over(Cause::Shutdown).await
    }

    /// Stops Raft, then brings everything that is in memory to the disk. An error means that the
    /// disk does not take it.
    pub(crate) async fn shutdown(&self) -> Result<(), Error> {
        self.inner.stopping.store(true, Ordering::Relaxed);
        if let Some(task) = self.inner.life.lock().take() {
            task.abort();
        }
        let _turn = self.turn().await;
        match self.place() {
            Some(running) => running.shutdown().await,
            None => Ok(()),
        }
    }

    /// Whether this is still its place.
    fn is_at(&self, running: &Arc<Running>) -> bool {
        self.maybe_running().is_some_and(|current| Arc::ptr_eq(&current, running))
    }

    /// Tells the log what is wrong for as long as Raft runs.
    pub(super) fn tell_troubles(&self) {
        let replica = self.clone();
        tokio::spawn(async move {
            let Ok(running) = replica.running() else { return };
            let (mut voice, mut ticks) = (Voice::default(), tokio::time::interval(TELL_INTERVAL));
            ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
            // A failure is logged once, when the process exits.
            let has_failed = || replica.inner.failure.borrow().is_some();
            while replica.is_at(&running) && !replica.is_stopping() && !has_failed() {
                log_troubles(&mut voice, &running, &replica.state());
                ticks.tick().await;
            }
        });
    }
}

/// Waits until this replica has all that was acknowledged before; tells the leader's term. With the
/// mistake it takes what it has for that.
async fn up_to_date(running: &Running, deadline: Instant) -> Result<u64, Unavailable> {
    if fault_injection::bug(Bug::LocalRead) {
        return Ok(running.metrics().current_term);
    }
    read_index_applied(running, deadline).await
}

async fn read_index_applied(running: &Running, deadline: Instant) -> Result<u64, Unavailable> {
    let ReadIndex { index, term } = running.reader.read_index(deadline).await?;
    let span = Span::step("wait for apply");
    span.at(index, term);
    span.end(running.applied(index, deadline).await)?;
    Ok(term)
}

fn reading(running: &Running, term: u64, age: Option<Duration>) -> Reading {
    let (view, last_applied) = running.machine.view_at();
    Reading { view, index: last_applied.index().unwrap_or(0), term, age }
}

//! A running cluster member: Raft and the components built on it.

use std::collections::BTreeMap;
use std::ops::Deref;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::task::JoinHandle;
use tokio::time::Instant;

use crate::api::cluster::Failover;
use crate::instrument::fault_injection::{self, FailPoint};
use crate::limits::Limits;
use crate::quorum::{Ability, Fault, slots};
use crate::raft::error::{Error, Unavailable};
use crate::raft::leader::campaign::Campaign;
use crate::raft::leader::contact::{self, ContactHistory, LeaderContact};
use crate::raft::leader::exit::ExitDetector;
use crate::raft::leader::format::FormatSelector;
use crate::raft::leader::heartbeat;
use crate::raft::leader::stall::StallMonitor;
use crate::raft::leader::window::DowngradeWindow;
use crate::raft::log::disk_monitor::DiskMonitor;
use crate::raft::log::disk_space::DiskSpace;
use crate::raft::log::votes::Votes;
use crate::raft::members::autopilot::{self, CleanUp};
use crate::raft::members::changes::FaultHook;
use crate::raft::members::changes::Members;
use crate::raft::members::step_down;
use crate::raft::members::target::members_with_target;
use crate::raft::peers::connections::PeerPool;
use crate::raft::peers::core::Core;
use crate::raft::peers::election_timer::ElectionTimer;
use crate::raft::peers::followers::{matched, quorum_age};
use crate::raft::peers::incarnations::Incarnations;
use crate::raft::peers::link_monitor;
use crate::raft::peers::network::Network;
use crate::raft::peers::table::PeerTable;
use crate::raft::recovery::recovered::Recovered;
use crate::raft::requests::admission::Admission;
use crate::raft::requests::committer::Committer;
use crate::raft::requests::committer::QuotaLookup;
use crate::raft::requests::proposer::Proposer;
use crate::raft::requests::reader::Reader;
use crate::raft::requests::{expiry, upkeep};
use crate::raft::runtime::task::spawn;
use crate::raft::runtime::{blocking, ticks::Ticks};
use crate::raft::state::snapshots::Snapshots;
use crate::raft::state::writer::StateWriter;
use crate::raft::timings::{PROBE_INTERVAL, Timing};
use crate::raft::transport::{Route, Transport};
use crate::raft::types::{Member, Metrics};
use crate::storage::{DataDir, Identity, RaftLog};
use crate::telemetry;
use crate::time::clock::Clock;

use super::engine::{self, raft_error};
use super::housekeeping::{self, Housekeeper};

/// Shutdown timeout for closing the log, which is the last step.
const LOG_STOP_TIMEOUT: Duration = Duration::from_secs(5);
/// Shutdown timeout for flushing the state database.
const STATE_STOP_TIMEOUT: Duration = Duration::from_secs(10);
/// Shutdown timeout for the Raft tasks.
const RAFT_STOP_TIMEOUT: Duration = Duration::from_secs(5);

/// The configuration of a running replica.
#[derive(Clone)]
pub(crate) struct Options {
    pub(crate) transport: Arc<dyn Transport>,
    pub(crate) timing: Timing,
    pub(crate) voters: slots::Policy,
    pub(crate) clean_up: Option<CleanUp>,
    pub(crate) snapshots: housekeeping::Policy,
    /// How long a rollback to the previous version stays possible after all members are upgraded.
    pub(crate) downgrade_window: Duration,
    pub(crate) limits: Limits,
    /// The limits per job, if any are configured.
    pub(crate) job_limits: Option<QuotaLookup>,
    /// Set by `--cluster.enable-faults`.
    pub(crate) fault_hook: Option<FaultHook>,
    pub(crate) clock: Clock,
    pub(crate) metrics: telemetry::Metrics,
}

/// One run of Raft, with its components and background tasks. Recreated when Raft restarts.
pub(in crate::raft) struct Running {
    pub(in crate::raft) identity: Identity,
    pub(in crate::raft) core: Arc<Core>,
    pub(in crate::raft) proposer: Proposer,
    pub(in crate::raft) reader: Reader,
    pub(in crate::raft) members: Arc<Members>,
    pub(in crate::raft) contact: ContactHistory,
    pub(in crate::raft) incarnations: Incarnations,
    pub(in crate::raft) exits: ExitDetector,
    pub(in crate::raft) votes: Votes,
    pub(in crate::raft) stall: StallMonitor,
    pub(in crate::raft) log: Arc<RaftLog>,
    pub(in crate::raft) snapshots: Arc<Snapshots>,
    pub(in crate::raft) writer: StateWriter,
    pub(in crate::raft) formats: Arc<FormatSelector>,
    /// The number of leader changes observed.
    pub(in crate::raft) leader_changes: AtomicU64,
    pub(in crate::raft) last_failover: Mutex<Option<Failover>>,
    pub(in crate::raft) started_at: Instant,
    housekeeping: Mutex<Option<JoinHandle<()>>>,
    tasks: [JoinHandle<()>; 9],
    /// Why the last request to join was rejected; empty if it was not.
    pub(in crate::raft) join_error: Mutex<String>,
    pub(in crate::raft) data_dir: Arc<DataDir>,
}

impl Deref for Running {
    type Target = Core;

    fn deref(&self) -> &Core {
        &self.core
    }
}

/// Starts Raft on a loaded disk.
async fn start_core(
    recovered: &Recovered,
    options: &Options,
    network: &Network,
    peer_table: Arc<PeerTable>,
) -> Result<Arc<Core>, Error> {
    let state_store = recovered.state_store(network.log.clone());
    let raft = engine::start(options.timing, network.clone(), state_store).await?;
    Ok(Arc::new(Core {
        me: recovered.identity.node,
        raft,
        machine: Arc::clone(&recovered.machine),
        peers: Arc::clone(&network.peers),
        peer_table,
        followers: Arc::clone(&network.followers),
        election_timer: ElectionTimer::new(options.timing.election),
        disk: DiskMonitor::default(),
        disk_space: Arc::new(DiskSpace::new(options.limits.disk_free_bytes)),
        clock: options.clock.clone(),
        timing: options.timing,
        ticks: Ticks::starting_now(),
        history: Mutex::default(),
        is_stopping: false.into(),
    }))
}

impl Running {
    pub(in crate::raft) async fn start(
        recovered: Recovered,
        options: Options,
        route: Route,
        peer_table: Arc<PeerTable>,
    ) -> Result<Running, Error> {
        let read_window = || DowngradeWindow::read(&recovered, options.downgrade_window);
        let window = blocking::in_place(read_window)?;
        let store = recovered.log_store();
        let peers = PeerPool::new(Arc::clone(&options.transport), route);
        let network = Network::new(peers, store.clone(), options.timing);
        let core = start_core(&recovered, &options, &network, peer_table).await?;
        let Recovered { identity, log, logged, snapshots, writer, data_dir, .. } = recovered;
        let formats = Arc::new(FormatSelector::new(core.clone(), window, identity.cluster));
        let committer = Arc::new(Committer {
            core: core.clone(),
            formats: formats.clone(),
            limits: options.limits,
            quotas: options.job_limits,
            admission: Admission::new(),
            log: Arc::downgrade(&log),
            metrics: options.metrics,
            lacks_time_since: Mutex::default(),
        });
        let proposer = Proposer::start(committer.clone());
        let stall = StallMonitor::default();
        let exits = ExitDetector::new(core.clone());
        let votes = store.votes.clone();
        let members = Arc::new(Members::new(
            core.clone(),
            proposer.clone(),
            options.voters,
            options.fault_hook,
        ));
        let tasks = [
            spawn(core.disk.clone().run(log.clone(), core.disk_space.clone(), core.ticks)),
            spawn(link_monitor::run(core.clone())),
            spawn(autopilot::run(members.clone(), options.clean_up)),
            spawn(step_down::run(members.clone())),
            spawn(heartbeat::run(core.clone(), votes.clone())),
            spawn(Campaign { core: core.clone(), exits: exits.clone(), network }.run()),
            spawn(stall.clone().run(core.clone())),
            spawn(expiry::run(core.clone(), proposer.clone())),
            spawn(upkeep::run(committer, proposer.clone())),
        ];
        let policy = options.snapshots;
        let housekeeper =
            Housekeeper { core: core.clone(), store, logged, snapshots: snapshots.clone(), policy };
        Ok(Running {
            identity,
            reader: Reader::start(core.clone()),
            core,
            proposer,
            members,
            contact: ContactHistory::default(),
            incarnations: Incarnations::default(),
            exits,
            votes,
            stall,
            log,
            snapshots,
            writer,
            formats,
            leader_changes: AtomicU64::new(0),
            last_failover: Mutex::default(),
            started_at: Instant::now(),
            housekeeping: Mutex::new(Some(spawn(housekeeper.run()))),
            tasks,
            join_error: Mutex::default(),
            data_dir,
        })
    }

    /// Initializes a new cluster with these members, unless Raft is already initialized.
    pub(in crate::raft) async fn form(&self, members: BTreeMap<u64, Member>) -> Result<(), Error> {
        if self.raft.is_initialized().await.map_err(raft_error)? {
            return Ok(());
        }
        fault_injection::at(FailPoint::InitializeBefore).map_err(raft_error)?;
        let members = members_with_target(&members, self.members.policy.expect);
        self.raft.initialize(members).await.map_err(raft_error)?;
        fault_injection::at(FailPoint::InitializeAfter).map_err(raft_error)
    }

    pub(in crate::raft) fn is_only_voter(&self) -> bool {
        self.metrics().membership_config.membership().voter_ids().eq([self.identity.node])
    }

    /// Starts an election at once. The only voter need not wait for another leader's heartbeat.
    pub(in crate::raft) async fn lead_alone(&self) -> Result<(), Error> {
        self.raft.trigger().elect(false).await.map_err(raft_error)
    }

    /// Whether part of the cluster's log is durable here. Entries in memory do not count: after a
    /// power failure, peers would have joined a cluster that no replica holds.
    pub(in crate::raft) fn is_initialized(&self) -> bool {
        self.log.durable_index().is_some() || self.machine.last_applied().log_id.is_some()
    }

    /// The index of the last entry in the log or the applied state.
    pub(in crate::raft) fn last_index(&self) -> u64 {
        let applied = self.machine.last_applied().index();
        self.log.last_index().max(applied).unwrap_or(0)
    }

    /// The highest index that is both durable here and known to be committed. Later entries may still
    /// be lost or overwritten, so peers must not take their absence for an outdated disk.
    pub(in crate::raft) fn durable_index(&self) -> u64 {
        let committed = self.metrics().local_committed.map_or(0, |id| id.index);
        self.log.durable_index().unwrap_or(0).min(committed)
    }

    /// The highest index known to be committed and durable on a peer.
    pub(in crate::raft) fn known_index(&self, node: u64) -> u64 {
        let metrics = self.metrics();
        let committed = metrics.local_committed.map_or(0, |id| id.index);
        let matched = matched(&metrics, node).map_or(0, |id| id.index.min(committed));
        matched.max(self.peer_table.known_index(node))
    }

    /// Whether another voter is ready and has enough free disk space.
    pub(in crate::raft) fn other_voter_can_accept_pushes(&self) -> bool {
        let metrics = self.metrics();
        let others = metrics.membership_config.membership().voter_ids();
        let mut others = others.filter(|id| *id != self.identity.node);
        others.any(|id| self.peer_table.can_accept_pushes(id))
    }

    /// Describes why this replica cannot accept entries from a leader; empty if it can.
    pub(in crate::raft) fn follow_error(&self, metrics: &Metrics) -> String {
        let faults: Vec<_> =
            self.own_faults(metrics).filter(|it| !it.is_latent()).map(Fault::text).collect();
        metrics.running_state.as_ref().map_or_else(ToString::to_string, |()| faults.join("; "))
    }

    /// Whether this replica is a voter, and the others are known to replicate no pushes without it.
    pub(in crate::raft) fn is_needed_for_quorum(&self) -> bool {
        let others = self.quorum(&self.metrics()).without(|it| it.id == self.me);
        others.voters().any(|voter| voter.id == self.me)
            && self.started_at.elapsed() > PROBE_INTERVAL
            && others.leader.is_none_or(|leader| others.support(leader) < Ability::AcceptPushes)
    }

    /// An upper bound on the age of the applied state; `None` if unknown.
    pub(in crate::raft) fn staleness(&self) -> Option<Duration> {
        let vote = self.metrics().vote;
        let applied = self.machine.last_applied();
        // Entries that earlier leaders acknowledged precede a new leader's first entry. Until that is
        // applied, the leader is only as fresh as it was as a follower.
        let known_commit = contact::commit_known_to(&vote, applied.log_id);
        let quorum_age = self.quorum_age().filter(|_| known_commit.is_some());
        quorum_age.or_else(|| self.contact.fresh_at(applied.index()).map(|at| at.elapsed()))
    }

    /// Time since a quorum last acknowledged any leader; `None` if not since the start.
    pub(in crate::raft) fn leaderless_for(&self) -> Option<Duration> {
        self.quorum_age().or_else(|| self.contact.newest().map(|last| last.at.elapsed()))
    }

    /// Time since a quorum last acknowledged this replica as the leader; `None` if it is no leader.
    fn quorum_age(&self) -> Option<Duration> {
        let metrics = self.metrics();
        if metrics.current_leader != Some(self.identity.node) {
            return None;
        }
        if self.is_only_voter() {
            return Some(Duration::ZERO);
        }
        let at = Instant::now().checked_sub(quorum_age(&metrics)?)?;
        // Record this as the last leader contact, in case leadership is lost. Peers and load balancers
        // call this often enough to keep the record fresh.
        let commit = contact::commit_known_to(&metrics.vote, metrics.local_committed);
        self.contact.record_as_leader(LeaderContact { at, commit });
        Some(at.elapsed())
    }

    /// Waits until everything up to `index` is applied.
    pub(in crate::raft) async fn wait_for_applied(
        &self,
        index: u64,
        deadline: Instant,
    ) -> Result<(), Unavailable> {
        let mut applied = self.machine.applied();
        let reached = applied.wait_for(|applied| *applied >= Some(index));
        match tokio::time::timeout_at(deadline, reached).await {
            Ok(Ok(_)) => Ok(()),
            Ok(Err(_)) => Err(Unavailable::ShuttingDown),
            Err(_) => {
                let text = "this replica did not catch up with the leader in time";
                Err(Unavailable::NoQuorum(text.to_owned()))
            }
        }
    }

    /// Stops Raft, then flushes the state and closes the log. Fails if the disk hangs on the log.
    pub(in crate::raft) async fn shutdown(&self) -> Result<(), Error> {
        self.tasks.iter().for_each(JoinHandle::abort);
        let housekeeping = self.housekeeping.lock().take();
        if let Some(task) = housekeeping {
            task.abort();
            // Wait until it has released the log and the snapshots.
            let _cancelled = task.await;
        }
        let stopped = tokio::time::timeout(RAFT_STOP_TIMEOUT, self.raft.shutdown()).await;
        if !matches!(stopped, Ok(Ok(()))) {
            tracing::warn!("timed out stopping Raft; all acknowledged changes are on disk");
        }
        let writer = self.writer.clone();
        let flushed = blocking::spawn_blocking(move || writer.stop());
        if !matches!(tokio::time::timeout(STATE_STOP_TIMEOUT, flushed).await, Ok(Ok(()))) {
            tracing::warn!("timed out flushing the state database; the next start replays the log");
        }
        // Close here, with a timeout. The last `Arc`'s drop would wait for a hung disk forever.
        let log = Arc::clone(&self.log);
        let closing = blocking::spawn_blocking(move || log.close());
        let closed = tokio::time::timeout(LOG_STOP_TIMEOUT, closing).await;
        closed.map_or(Err(Error::CloseTimeout(LOG_STOP_TIMEOUT)), |_| Ok(()))
    }
}

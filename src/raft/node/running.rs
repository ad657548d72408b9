//! A running cluster member: Raft and the components built on it.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::Duration;

use openraft::async_runtime::WatchReceiver;
use parking_lot::Mutex;
use tokio::sync::RwLock;
use tokio::task::{JoinHandle, spawn};
use tokio::time::Instant;

use crate::instrument::fault_injection::{self, FailPoint};
use crate::limits::Limits;
use crate::raft::error::{Error, Unavailable};
use crate::raft::fault::Fault;
use crate::raft::leader::campaign::Campaign;
use crate::raft::leader::contact::{self, ContactHistory, LeaderContact};
use crate::raft::leader::election_timer::ElectionTimer;
use crate::raft::leader::exit::ExitDetector;
use crate::raft::leader::format::FormatSelector;
use crate::raft::leader::heartbeat;
use crate::raft::leader::stall::StallMonitor;
use crate::raft::leader::view::LeaderView;
use crate::raft::leader::window::{self, DowngradeWindow};
use crate::raft::log::disk_monitor::DiskMonitor;
use crate::raft::log::disk_space::DiskSpace;
use crate::raft::log::store::LogStore;
use crate::raft::log::tail::LogTail;
use crate::raft::log::votes::Votes;
use crate::raft::members::autopilot::{self, CleanUp};
use crate::raft::members::changes::Members;
use crate::raft::members::target::members_with_target;
use crate::raft::members::transfer::LeaderTransfer;
use crate::raft::members::{slots, step_down};
use crate::raft::peers::connections::PeerPool;
use crate::raft::peers::followers::{matched, quorum_age};
use crate::raft::peers::incarnations::Incarnations;
use crate::raft::peers::link_monitor;
use crate::raft::peers::network::Network;
use crate::raft::peers::table::PeerTable;
use crate::raft::peers::time::AgreedTime;
use crate::raft::recovery::recovered::Recovered;
use crate::raft::requests::committer::Committer;
use crate::raft::requests::job_limits::{JobLimiter, QuotaLookup};
use crate::raft::requests::proposer::Proposer;
use crate::raft::requests::reader::Reader;
use crate::raft::requests::{expiry, upkeep};
use crate::raft::runtime::{blocking, ticks::Ticks};
use crate::raft::state::machine::Machine;
use crate::raft::state::snapshots::Snapshots;
use crate::raft::state::store::Raft;
use crate::raft::state::writer::StateWriter;
use crate::raft::transport::{Route, Transport};
use crate::raft::types::{Member, Metrics, is_majority};
use crate::storage::{DataDir, Identity, RaftLog};
use crate::telemetry;
use crate::time::clock::Clock;

use super::engine::{self, Timing, raft_error};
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
    pub(crate) clock: Clock,
    pub(crate) metrics: telemetry::Metrics,
}

/// One run of Raft, with its components and background tasks. Recreated when Raft restarts.
pub(in crate::raft) struct Running {
    pub(in crate::raft) identity: Identity,
    pub(in crate::raft) raft: Raft,
    pub(in crate::raft) peers: Arc<PeerPool>,
    pub(in crate::raft) proposer: Proposer,
    pub(in crate::raft) reader: Reader,
    pub(in crate::raft) members: Arc<Members>,
    pub(in crate::raft) transfer: LeaderTransfer,
    pub(in crate::raft) peer_table: Arc<PeerTable>,
    pub(in crate::raft) contact: ContactHistory,
    pub(in crate::raft) incarnations: Incarnations,
    leader: LeaderView,
    pub(in crate::raft) election_timer: ElectionTimer,
    pub(in crate::raft) exits: ExitDetector,
    pub(in crate::raft) votes: Votes,
    pub(in crate::raft) disk: DiskMonitor,
    pub(in crate::raft) stall: StallMonitor,
    pub(in crate::raft) machine: Arc<Machine>,
    pub(in crate::raft) log: Arc<RaftLog>,
    pub(in crate::raft) snapshots: Arc<Snapshots>,
    pub(in crate::raft) writer: StateWriter,
    pub(in crate::raft) time: AgreedTime,
    pub(in crate::raft) formats: Arc<FormatSelector>,
    /// The number of leader changes observed.
    pub(in crate::raft) leader_changes: AtomicU64,
    pub(in crate::raft) started_at: Instant,
    pub(in crate::raft) timing: Timing,
    pub(in crate::raft) ticks: Ticks,
    pub(in crate::raft) disk_space: Arc<DiskSpace>,
    housekeeping: Mutex<Option<JoinHandle<()>>>,
    tasks: [JoinHandle<()>; 9],
    /// Why the last request to join was rejected; empty if it was not.
    join_error: Mutex<String>,
    pub(in crate::raft) data_dir: Arc<DataDir>,
}

/// Starts Raft on a loaded disk. Also returns the in-memory log tail, and what elections need.
async fn start_raft(
    recovered: &Recovered,
    options: &Options,
    route: Route,
    table: Arc<PeerTable>,
) -> Result<(Campaign, Arc<LogTail>), Error> {
    let (Recovered { identity, log, data_dir, .. }, timing) = (recovered, options.timing);
    let log_store = LogStore::new(Arc::clone(log), Arc::clone(data_dir), identity.clone());
    let LogStore { tail, votes, .. } = log_store.clone();
    let network = Network::new(
        PeerPool::new(Arc::clone(&options.transport), route),
        log_store.clone(),
        timing.lease(),
    );
    let state_store = recovered.state_store(log_store.clone());
    let raft = engine::start(timing, network.clone(), log_store, state_store).await?;
    let timer = ElectionTimer::new(timing.election);
    let disk = DiskMonitor::default();
    let exits = ExitDetector::new(raft.clone(), Arc::clone(&network.peers), timing.election / 2);
    Ok((Campaign { raft, timer, exits, votes, disk, table, network }, tail))
}

/// Creates the committer, which writes batches to this Raft's log.
fn new_committer(
    recovered: &Recovered,
    options: &Options,
    Campaign { raft, timer, table, network, .. }: &Campaign,
    stored: window::StoredWindow,
) -> Arc<Committer> {
    let Recovered { identity, machine, .. } = recovered;
    let time = AgreedTime {
        raft: raft.clone(),
        me: identity.node,
        peer_table: Arc::clone(table),
        clock: options.clock.clone(),
    };
    let window = DowngradeWindow::new(options.downgrade_window, &time, stored);
    Arc::new(Committer {
        leader: LeaderView {
            raft: raft.clone(),
            peers: Arc::clone(&network.peers),
            timer: timer.clone(),
            lease: options.timing.lease(),
        },
        formats: Arc::new(FormatSelector::new(machine, &time, window, identity.cluster)),
        machine: Arc::clone(machine),
        time,
        limits: options.limits.clone(),
        job_limiter: JobLimiter::new(options.job_limits.clone()),
        log: Arc::downgrade(&recovered.log),
        disk_space: Arc::new(DiskSpace::new(options.limits.disk_free_bytes)),
        metrics: options.metrics.clone(),
        log_access: RwLock::default(),
        lacks_time_since: Mutex::default(),
    })
}

impl Running {
    pub(in crate::raft) async fn start(
        recovered: Recovered,
        options: Options,
        route: Route,
        peer_table: Arc<PeerTable>,
    ) -> Result<Running, Error> {
        let Options { timing: Timing { heartbeat, election }, voters, clean_up, .. } = options;
        let stored = blocking::in_place(|| window::StoredWindow::read(&recovered))?;
        let (campaign, tail) = start_raft(&recovered, &options, route, peer_table).await?;
        let committer = new_committer(&recovered, &options, &campaign, stored);
        let Campaign { raft, timer, exits, votes, disk, table, network } = campaign.clone();
        let Recovered { identity, machine, log, logged, snapshots, writer, data_dir } = recovered;
        let Committer { leader, formats, time, disk_space, .. } = &*committer;
        let proposer = Proposer::start(Arc::clone(&committer));
        let ticks = Ticks::starting_now();
        let stall = StallMonitor::default();
        let transfer = LeaderTransfer::new(leader.clone(), disk.clone(), Arc::clone(&table));
        let members = Arc::new(Members::new(transfer.clone(), proposer.clone(), voters));
        let tasks = [
            spawn(disk.clone().run(Arc::clone(&log), Arc::clone(disk_space), ticks)),
            spawn(link_monitor::run(raft.clone(), network, table.clone(), disk.clone(), ticks)),
            spawn(autopilot::run(Arc::clone(&members), clean_up, ticks)),
            spawn(step_down::run(transfer.clone(), Arc::clone(disk_space), ticks)),
            spawn(heartbeat::run(campaign.clone(), formats.clone(), ticks, heartbeat, election)),
            spawn(campaign.clone().run()),
            spawn(stall.clone().run(raft.clone(), ticks)),
            spawn(expiry::run(Arc::clone(&committer), proposer.clone(), ticks)),
            spawn(upkeep::run(Arc::clone(&committer), proposer.clone(), ticks)),
        ];
        let housekeeper = Housekeeper {
            raft: raft.clone(),
            log: Arc::clone(&log),
            votes: votes.clone(),
            logged,
            tail,
            snapshots: Arc::clone(&snapshots),
            machine: Arc::clone(&machine),
            disk_space: Arc::clone(disk_space),
            policy: options.snapshots,
            followers: campaign.network.followers,
        };
        Ok(Running {
            identity,
            reader: Reader::start(leader.clone()),
            raft,
            peers: campaign.network.peers,
            proposer,
            members,
            transfer,
            peer_table: table,
            contact: ContactHistory::default(),
            incarnations: Incarnations::default(),
            leader: leader.clone(),
            election_timer: timer,
            exits,
            votes,
            disk,
            stall,
            machine,
            log,
            snapshots,
            writer,
            time: time.clone(),
            formats: Arc::clone(formats),
            leader_changes: AtomicU64::new(0),
            started_at: Instant::now(),
            timing: options.timing,
            ticks,
            disk_space: Arc::clone(disk_space),
            housekeeping: Mutex::new(Some(spawn(housekeeper.run(ticks)))),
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

    pub(in crate::raft) fn join_error(&self) -> String {
        self.join_error.lock().clone()
    }

    pub(in crate::raft) fn set_join_error(&self, error: String) {
        *self.join_error.lock() = error;
    }

    pub(in crate::raft) fn is_only_voter(&self) -> bool {
        self.metrics().membership_config.membership().voter_ids().eq([self.identity.node])
    }

    /// Starts an election at once. The only voter need not wait for another leader's heartbeat.
    pub(in crate::raft) async fn lead_alone(&self) -> Result<(), Error> {
        self.raft.trigger().elect(false).await.map_err(raft_error)
    }

    pub(in crate::raft) fn metrics(&self) -> Metrics {
        self.leader.metrics()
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

    /// The term of the last entry in the log or the applied state.
    pub(in crate::raft) fn last_term(&self) -> Option<u64> {
        self.raft.data_metrics().borrow_watched().last_log.map(|id| id.leader_id.term)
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

    /// Why this replica cannot accept entries from a leader; `None` if it can.
    pub(in crate::raft) fn follow_error(&self) -> Option<String> {
        let stopped = self.metrics().running_state.err().map(|fatal| fatal.to_string());
        let full = self.disk_space.check_replicated(0).err().map(|_| Fault::Space);
        // The stall comes first, because a disk that is only full can still help with deletes.
        let faults: Vec<_> = self.disk.fault().into_iter().chain(full).map(Fault::text).collect();
        stopped.or_else(|| (!faults.is_empty()).then(|| faults.join("; ")))
    }

    /// Whether this replica is a voter, and so many others are known to be down that a quorum needs it.
    pub(in crate::raft) fn is_needed_for_quorum(&self) -> bool {
        let metrics = self.metrics();
        let me = self.identity.node;
        let table = &self.peer_table;
        let leader = metrics.current_leader.unwrap_or(me);
        let is_down =
            |id| table.failing_since(id).is_some() || table.links.between(leader, id).is_some();
        let members = metrics.membership_config.membership();
        members.voter_ids().any(|id| id == me)
            && !is_majority(members, |id| id != me && !is_down(id))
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

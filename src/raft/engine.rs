//! Configures, starts and stops openraft, with the tasks that it needs.

use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::Duration;

use openraft::async_runtime::WatchReceiver;
use openraft::{Config, SnapshotPolicy, StepDownPolicy};
use parking_lot::Mutex;
use tokio::task::JoinHandle;
use tokio::time::Instant;

use super::election::campaign::Campaign;
use super::election::exit::ExitDetector;
use super::election::heartbeat;
use super::election::voter::Voter;
use super::error::{Error, raft_error};
use super::follower::Follower;
use super::housekeeping::{Housekeeper, Policy};
use super::link_monitor;
use super::log::disk_monitor::DiskMonitor;
use super::log::disk_space::DiskSpace;
use super::log::guard::LogGuard;
use super::network::Network;
use super::node::Raft;
use super::node::contact::ContactHistory;
use super::node::election_timer::ElectionTimer;
use super::observer::Observer;
use super::reader::Reader;
use super::state::store::{Openraft, StateStore};
use super::state::writer::StateWriter;
use crate::limits::SNAPSHOT_TIMEOUT;
use crate::memory::EagerRelease;
use crate::peers::{DISK_TIMEOUT, Incarnations, PeerPool, PeerTable, Timing};
use crate::runtime::{Ticks, blocking, spawn};

/// Shutdown timeout for closing the log, which is the last step.
const LOG_STOP_TIMEOUT: Duration = Duration::from_secs(5);

/// Shutdown timeout for flushing the state database.
const STATE_STOP_TIMEOUT: Duration = Duration::from_secs(10);

/// Shutdown timeout for the Raft tasks.
const RAFT_STOP_TIMEOUT: Duration = Duration::from_secs(5);

/// One run of Raft. It owns the open log and state database.
pub(crate) struct Engine {
    pub(crate) raft: Arc<Raft>,
    pub(crate) reader: Reader,
    pub(crate) observer: Arc<Observer>,
    pub(crate) voter: Voter,
    pub(crate) follower: Arc<Follower>,
    pub(crate) writer: StateWriter,
    housekeeping: Mutex<Option<JoinHandle<()>>>,
    tasks: [JoinHandle<()>; 4],
}

impl Engine {
    /// `logged` counts the bytes written to the log, for the snapshot `policy`.
    pub(crate) async fn start(
        state: StateStore,
        (policy, logged): (Policy, Arc<AtomicU64>),
        (disk, space): (DiskMonitor, Arc<DiskSpace>),
        (peers, table): (Arc<PeerPool>, Arc<PeerTable>),
        timing: Timing,
    ) -> Result<Engine, Error> {
        let StateStore { machine, log: store, snapshots, writer, .. } = state.clone();
        let network = Network::new(peers.clone(), store.clone(), timing);
        let raft = Arc::new(Raft {
            inner: start_openraft(timing, network.clone(), state).await?,
            me: peers.me(),
            machine,
            timing,
            ticks: Ticks::starting_now(),
            peers: peers.clone(),
            followers: network.followers.clone(),
            election_timer: ElectionTimer::new(timing.election),
            contact: ContactHistory::default(),
        });
        let observer = Arc::new(Observer {
            peers,
            table,
            disk: disk.clone(),
            space: space.clone(),
            history: Mutex::default(),
            pending: Mutex::default(),
            is_stopping: false.into(),
            started_at: Instant::now(),
        });
        let (exits, votes) = (ExitDetector::new(raft.clone()), store.votes.clone());
        let campaign = Campaign {
            raft: raft.clone(),
            observer: observer.clone(),
            exits: exits.clone(),
            network,
        };
        let tasks = [
            spawn(disk.clone().run(store.clone(), space.clone(), raft.ticks)),
            spawn(link_monitor::run(raft.clone(), observer.clone())),
            spawn(heartbeat::run(raft.clone(), votes.clone())),
            spawn(campaign.run()),
        ];
        let follower = Arc::new(Follower {
            raft: raft.clone(),
            observer: observer.clone(),
            exits: exits.clone(),
            store: store.clone(),
            snapshots: snapshots.clone(),
            incarnations: Incarnations::default(),
            guard: LogGuard::default(),
        });
        let housekeeper =
            Housekeeper { raft: raft.clone(), space, store, logged, snapshots, policy };
        let housekeeping = Mutex::new(Some(spawn(housekeeper.run())));
        Ok(Engine {
            reader: Reader::start(raft.clone()),
            voter: Voter { raft: raft.clone(), votes, disk, exits },
            raft,
            observer,
            follower,
            writer,
            housekeeping,
            tasks,
        })
    }

    /// Stops Raft, then flushes the state and closes the log. Fails if the disk hangs on the log.
    pub(crate) async fn shutdown(&self) -> Result<(), Error> {
        self.tasks.iter().for_each(JoinHandle::abort);
        let housekeeping = self.housekeeping.lock().take();
        if let Some(task) = housekeeping {
            task.abort();
            // Wait until it has released the log and the snapshots.
            let _cancelled = task.await;
        }
        let stopped = tokio::time::timeout(RAFT_STOP_TIMEOUT, self.raft.inner.shutdown()).await;
        if !matches!(stopped, Ok(Ok(()))) {
            tracing::warn!("timed out stopping Raft; all acknowledged changes are on disk");
        }
        let writer = self.writer.clone();
        let flushed = blocking::spawn_blocking(move || writer.stop());
        if !matches!(tokio::time::timeout(STATE_STOP_TIMEOUT, flushed).await, Ok(Ok(()))) {
            tracing::warn!("timed out flushing the state database; the next start replays the log");
        }
        // Close here, with a timeout. The last `Arc`'s drop would wait for a hung disk forever.
        let log = Arc::clone(&self.follower.store.log);
        let closing = blocking::spawn_blocking(move || log.close());
        let closed = tokio::time::timeout(LOG_STOP_TIMEOUT, closing).await;
        let why = format!(
            "the raft log was not closed within {LOG_STOP_TIMEOUT:?}: the disk is unresponsive; acknowledged \
             pushes are durable: check the disk, then restart"
        );
        closed.map_or(Err(Error::Failed(why)), |_| Ok(()))
    }
}

async fn start_openraft(
    timing: Timing,
    network: Network,
    state_store: StateStore,
) -> Result<Openraft, Error> {
    let config = Arc::new(config(timing).validate().map_err(raft_error)?);
    let metrics = Arc::clone(&network.metrics);
    let log_store = network.log.clone();
    // `Raft::new` replays the log, faster than clients can push.
    let _eager = EagerRelease::begin();
    let raft = Openraft::new(network.peers.me(), config, network, log_store, state_store).await;
    let raft = raft.map_err(raft_error)?;
    // Until openraft first publishes its metrics, they show no vote and no log.
    raft.metrics().changed().await.map_err(raft_error)?;
    // This cannot fail, because nothing else sets the cell.
    let _first = metrics.set(raft.metrics());
    Ok(raft)
}

fn config(timing: Timing) -> Config {
    let millis = |duration: Duration| u64::try_from(duration.as_millis()).unwrap_or(u64::MAX);
    // A vote may wait for two fsyncs.
    let vote_timeout = millis(timing.lease() + 2 * DISK_TIMEOUT);
    Config {
        cluster_name: "quorumgate".to_owned(),
        // The tasks in `election` trigger heartbeats and elections. The three times below only
        // set when a heartbeat is late, the vote RPC timeout and openraft's leader lease. That lease
        // must exceed the vote timeout, which would delay failover, so `Timing::lease` replaces it.
        enable_elect: false,
        enable_heartbeat: false,
        heartbeat_interval: millis(timing.election) * 4 / 5,
        election_timeout_min: vote_timeout,
        election_timeout_max: vote_timeout + 1,
        // `housekeeping` triggers snapshots and purges.
        snapshot_policy: SnapshotPolicy::Never,
        max_in_snapshot_log_to_keep: u64::MAX,
        purge_batch_size: 1024,
        install_snapshot_timeout: millis(SNAPSHOT_TIMEOUT),
        api_channel_size: Some(8192),
        enable_pre_vote: Some(true),
        enable_leader_restore: Some(false),
        removed_leader_step_down: StepDownPolicy::After(0),
        ..Config::default()
    }
}

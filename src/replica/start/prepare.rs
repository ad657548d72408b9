//! The entry point of start-up, and the start of a standalone replica.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use super::monitor::Monitor;
use super::starting::{FirstAction, Starting, blocking};
use super::supervisor::Supervisor;
use crate::fencing::{ClusterOptions, Disk, NodeState, Phase};
use crate::raft::{Error, Member, Unavailable, raft_error, voters_of};
use crate::recovery::{PersistedMemberState, data_dir};
use crate::replica::Replica;
use crate::replica::read::Consistency;
use crate::runtime::random::random;
use crate::storage::NO_CLUSTER;
use crate::write::new_cluster_id;

/// How often a slow start logs its progress.
const REPORT_INTERVAL: Duration = Duration::from_secs(10);

/// The storage, cluster and runtime options of a replica.
pub(crate) struct Options {
    pub(crate) storage: data_dir::Options,
    /// `None` runs a standalone replica, which fails if the disk belongs to a larger cluster.
    pub(crate) cluster: Option<ClusterOptions>,
    pub(crate) run: crate::replica::running::Options,
}

impl Replica {
    /// Locks the data directory. Returns the replica, which can already serve peers, and a future
    /// that recovers the state and starts Raft. A standalone replica is ready when that future
    /// completes, unless it must wait for disk space; a cluster member starts in the background and
    /// may have to wait for peers.
    pub(crate) async fn prepare(
        options: Options,
    ) -> Result<(Replica, impl Future<Output = Result<(), Error>>), Error> {
        let Options { storage, cluster, run } = options;
        let to_lock = storage.clone();
        let (data_dir, identity) = blocking(move || data_dir::lock(&to_lock)).await?;
        let known = (identity.cluster != NO_CLUSTER).then(|| data_dir.peer_durable_indexes());
        let standalone = || ClusterOptions { expect: 1, ..Default::default() };
        let state = NodeState {
            options: cluster.clone().unwrap_or_else(standalone),
            path: storage.path.clone(),
            process: random::<u64>().max(1),
            metadata: data_dir.metadata(&identity)?,
            identity,
            disk: Disk::Unread(known.transpose()?.unwrap_or_default()),
            irreplaceable: 0,
            phase: Phase::Loading,
            since: Instant::now(),
        };
        let replica = Replica::new(state, Arc::clone(&data_dir));
        let starting = Starting { replica: replica.clone(), data_dir, storage, run };
        let start = async move {
            if cluster.is_none() {
                return start_standalone(starting).await;
            }
            // A separate task, because probes must be served while a large state loads.
            let replica = starting.replica.clone();
            replica.supervise(Supervisor::new(starting).run());
            Ok(())
        };
        Ok((replica, start))
    }
}

async fn start_standalone(starting: Starting) -> Result<(), Error> {
    let replica = starting.replica.clone();
    match start_only_voter(&starting).await {
        Ok(false) => wait_until_ready(&replica).await,
        Err(err) if !err.is_disk_full() => Err(err),
        started => {
            let is_running = started.is_ok();
            replica.supervise(supervise_standalone(starting, started));
            if is_running { wait_until_ready(&replica).await } else { Ok(()) }
        }
    }
}

/// Repeats a start until the disk has space, then probes the learners, if there are any.
async fn supervise_standalone(starting: Starting, mut started: Result<bool, Error>) -> Error {
    loop {
        match started {
            Ok(true) => return Monitor::new(&starting).run().await,
            Ok(false) => return std::future::pending().await,
            Err(err) if err.is_disk_full() => starting.wait_for_space(&err).await,
            Err(err) => return err,
        }
        started = start_only_voter(&starting).await;
    }
}

/// Starts Raft without a peer port. Returns whether the cluster has learners.
async fn start_only_voter(starting: &Starting) -> Result<bool, Error> {
    let mut identity = starting.stored_identity()?;
    if identity.cluster == NO_CLUSTER {
        identity = starting.store_cluster_id(new_cluster_id())?;
    }
    let recovered = starting.recover(&identity).await?;
    let persisted = PersistedMemberState::read(&recovered)?;
    let initialized = recovered.is_initialized();
    if !persisted.is_only_voter(identity.node) && initialized {
        let names: Vec<_> =
            voters_of(&persisted.membership, |_| None).iter().map(|it| it.name).collect();
        return Err(Error::Failed(format!(
            "this disk belongs to a cluster of {} ({}): start it with the --cluster.* flags that it had; if the \
             others are permanently lost, see `quorumgate recover --help`",
            names.len(),
            names.join(", ")
        )));
    }
    let me = Member { name: identity.name, ..Member::default() };
    let form = || FirstAction::Form([(identity.node, me)].into());
    let first = if initialized { FirstAction::LeadAlone } else { form() };
    starting.start_raft(recovered, first, true).await?;
    Ok(persisted.membership.nodes().count() > 1)
}

/// Waits until the standalone replica leads and has applied its entire log.
async fn wait_until_ready(replica: &Replica) -> Result<(), Error> {
    let raft = &replica.running().map_err(raft_error)?.raft;
    // No overall timeout: replaying a long log can be slow. A signal interrupts the wait.
    while let Err(err) =
        replica.read(Consistency::Linearizable, Instant::now() + REPORT_INTERVAL).await
    {
        if let Unavailable::Fatal(detail) = err {
            return Err(Error::Raft(detail));
        }
        let index = raft.machine.last_applied().index().unwrap_or(0);
        tracing::info!(index, detail = %err, "still applying the log");
    }
    // The status that the health endpoints use is updated slightly later.
    raft.wait_until(|leader, members| {
        leader == Some(raft.me) && members.get_node(&raft.me).is_some()
    })
    .await
}

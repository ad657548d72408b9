//! From a storage folder to a running replica: the first steps, and which way it takes then.

use std::sync::Arc;
use std::time::Duration;

use openraft::async_runtime::WatchReceiver;
use tokio::time::Instant;

use crate::raft::error::{Error, Unavailable};
use crate::raft::leader::format::new_cluster_id;
use crate::raft::node::state::{ClusterOptions, Disk, NodeState, Phase};
use crate::raft::recovery::folder;
use crate::raft::recovery::standing::Standing;
use crate::raft::replica::{Consistency, Replica};
use crate::raft::runtime::random::random;
use crate::raft::types::Member;
use crate::storage::{Known, NO_CLUSTER};

use super::monitor::Monitor;
use super::options::Options;
use super::starting::{First, Starting, blocking};
use super::supervisor::Supervisor;

/// How often a start that takes long says how far it is.
const REPORT_INTERVAL: Duration = Duration::from_secs(10);

impl Replica {
    /// Takes the storage folder, and returns what answers peers from now on and what remains to be
    /// done: recovering the state from disk and starting Raft. A cluster of one is ready after that;
    /// with others it may take until they are there.
    pub(crate) async fn prepare(
        options: Options,
    ) -> Result<(Replica, impl Future<Output = Result<(), Error>>), Error> {
        let Options { storage, cluster, run } = options;
        let (folder, identity) = {
            let storage = storage.clone();
            blocking(move || folder::lock(&storage)).await?
        };
        let has_cluster = identity.cluster != NO_CLUSTER;
        let state = NodeState {
            options: cluster
                .clone()
                .unwrap_or_else(|| ClusterOptions { expect: 1, ..Default::default() }),
            path: storage.path.clone(),
            process: random::<u64>().max(1),
            notes: folder.notes(&identity)?,
            identity,
            disk: Disk::Unread(if has_cluster { folder.known()? } else { Known::new() }),
            irreplaceable: 0,
            phase: Phase::Loading,
            since: Instant::now(),
        };
        let replica = Replica::new(state, Arc::clone(&folder));
        let starting = Starting { replica: replica.clone(), folder, storage, run };
        let rest = async move {
            if cluster.is_none() {
                return start_alone(starting).await;
            }
            // In a task of its own: reading a large state takes long, and probes need a response meanwhile.
            let replica = starting.replica.clone();
            replica.supervise(Supervisor::new(starting).run());
            Ok(())
        };
        Ok((replica, rest))
    }
}

async fn start_alone(starting: Starting) -> Result<(), Error> {
    let Starting { replica, folder, .. } = &starting;
    let mut identity = replica.state().identity.clone();
    if identity.cluster == NO_CLUSTER {
        identity.cluster = new_cluster_id();
        replica.replace_identity(identity.clone(), || folder.identify(&identity))?;
    }
    let recovered = starting.recover(&identity).await?;
    let (standing, initialized) = (Standing::of(&recovered, folder)?, recovered.initialized());
    if !standing.is_alone(identity.node) && initialized {
        return Err(Error::Member(members_of(&standing)));
    }
    let me = Member { name: identity.name, ..Member::default() };
    let first =
        if initialized { First::LeadAlone } else { First::Form([(identity.node, me)].into()) };
    starting.begin(recovered, first, true).await?;
    if standing.membership.nodes().count() > 1 {
        // It was the only voter of a cluster, and its learners are still probed.
        replica.supervise(Monitor::new(&starting).run());
    }
    until_ready(replica).await
}

/// How many voters there are, and who.
fn members_of(standing: &Standing) -> String {
    let membership = &standing.membership;
    let voters: Vec<&str> = membership
        .voter_ids()
        .filter_map(|id| membership.get_node(&id))
        .map(|member| member.name.as_str())
        .collect();
    format!("{} ({})", voters.len(), voters.join(", "))
}

async fn until_ready(replica: &Replica) -> Result<(), Error> {
    // Applying the rest of a long log takes as long as it takes; a signal ends the wait.
    loop {
        match replica.read(Consistency::Linearizable, Instant::now() + REPORT_INTERVAL).await {
            // What the health endpoints look at comes a moment later.
            Ok(_) => return until_known(replica).await,
            Err(Unavailable::Fatal(detail)) => return Err(Error::Raft(detail)),
            Err(err) => {
                let running = replica.running().map_err(|err| Error::Raft(err.to_string()))?;
                let index = running.machine.last_applied().index().unwrap_or(0);
                tracing::info!(index, detail = %err, "still applying the log");
            }
        }
    }
}

/// Waits until Raft's metrics show what a read has just proven.
async fn until_known(replica: &Replica) -> Result<(), Error> {
    let running = replica.running().map_err(|err| Error::Raft(err.to_string()))?;
    let mut metrics = running.raft.server_metrics();
    let me = running.identity.node;
    loop {
        let known = {
            let metrics = metrics.borrow_watched();
            metrics.current_leader == Some(me)
                && metrics.membership_config.membership().get_node(&me).is_some()
        };
        if known {
            return Ok(());
        }
        metrics.changed().await.map_err(|err| Error::Raft(err.to_string()))?;
    }
}

//! From a storage folder to a running replica: the first steps, and which way it takes then.

use std::collections::BTreeMap;
use std::time::Duration;

use openraft::async_runtime::WatchReceiver;
use tokio::time::Instant;

use crate::raft::error::{Error, Unavailable};
use crate::raft::leader::format::new_cluster_id;
use crate::raft::peers::discovery::Seen;
use crate::raft::recovery::folder;
use crate::raft::recovery::standing::Standing;
use crate::raft::replica::{Consistency, Replica};
use crate::raft::runtime::random::random;
use crate::raft::types::Member;
use crate::storage::{Identity, NO_CLUSTER};

use super::options::{ClusterOptions, Options};
use super::place;
use super::starting::{First, Starting, blocking};
use super::stay::{ForGood, Left, stay};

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
        let address = cluster.as_ref().map(|cluster| cluster.address.clone()).unwrap_or_default();
        let member = Member { name: identity.name.clone(), address, ..Member::default() };
        let expect = cluster.as_ref().map_or(1, |cluster| cluster.expect);
        let replica = Replica::new(Seen {
            adopted: identity.cluster != NO_CLUSTER,
            process: random::<u64>().max(1),
            label: cluster.as_ref().map(|cluster| cluster.label.clone()).unwrap_or_default(),
            ..Seen::blank(identity.node, member, expect)
        });
        if identity.cluster != NO_CLUSTER {
            let known = folder.known()?;
            replica.change_lobby(|lobby| lobby.witness = Some((identity.cluster, known)));
        }
        let starting = Starting { replica: replica.clone(), folder, storage, run };
        let rest = async move {
            match cluster {
                None => start_alone(starting, identity).await,
                Some(cluster) => {
                    start_among_others(starting, identity, cluster);
                    Ok(())
                }
            }
        };
        Ok((replica, rest))
    }
}

async fn start_alone(starting: Starting, mut identity: Identity) -> Result<(), Error> {
    if identity.cluster == NO_CLUSTER {
        identity.cluster = new_cluster_id();
        starting.folder.identify(&identity)?;
    }
    let recovered = starting.recover(&identity).await?;
    let standing = Standing::of(&recovered, &starting.folder)?;
    if !standing.is_alone(identity.node) && recovered.initialized() {
        return Err(Error::Member(members_of(&standing)));
    }
    let initialized = recovered.initialized();
    let first = if initialized {
        First::LeadAlone
    } else {
        let me = starting.replica.lobby().me;
        First::Form(BTreeMap::from([(me.node, me.member)]))
    };
    starting.begin(recovered, first).await?;
    until_ready(&starting.replica).await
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

/// Goes on in a task of its own: reading a large state takes long, and whoever asks for this replica's
/// health meanwhile must have an answer.
fn start_among_others(starting: Starting, identity: Identity, cluster: ClusterOptions) {
    let replica = starting.replica.clone();
    let life = tokio::spawn(async move {
        let replica = starting.replica.clone();
        if let Err(err) = live(starting, identity, cluster).await {
            replica.fail(&err);
        }
    });
    replica.set_life(life.abort_handle());
}

/// Finds a place, and another one each time that this one is lost.
async fn live(
    starting: Starting,
    mut identity: Identity,
    cluster: ClusterOptions,
) -> Result<(), Error> {
    loop {
        let was_member = place::find(&starting, &mut identity, &cluster).await?;
        let Left { why, for_good } = stay(&starting, &identity, &cluster, was_member).await;
        tracing::warn!(reason = why, "this replica does not go on as it is");
        if let Some(for_good) = for_good {
            starting.folder.change_notes(&identity, |notes| match for_good {
                ForGood::Distrusted => notes.distrusted.clone_from(&why),
                ForGood::Replaced => notes.replaced.clone_from(&why),
            })?;
        }
        starting.wait_for(why);
        starting.replica.withdraw().await?;
    }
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

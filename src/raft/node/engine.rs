//! Configures and starts openraft.

use std::fmt::Display;
use std::sync::Arc;
use std::time::Duration;

use openraft::async_runtime::WatchReceiver;
use openraft::{Config, SnapshotPolicy, StepDownPolicy};

use crate::limits::SNAPSHOT_TIMEOUT;
use crate::memory::EagerRelease;
use crate::raft::error::Error;
use crate::raft::peers::network::Network;
use crate::raft::state::store::{Raft, StateStore};
use crate::raft::timings::{DISK_TIMEOUT, Timing};

/// Starts openraft on this log and state.
pub(super) async fn start(
    timing: Timing,
    network: Network,
    state_store: StateStore,
) -> Result<Raft, Error> {
    let config = Arc::new(config(timing).validate().map_err(raft_error)?);
    let metrics = Arc::clone(&network.metrics);
    let log_store = network.log.clone();
    // `Raft::new` replays the log, faster than clients can push.
    let _eager = EagerRelease::begin();
    let raft = Raft::new(network.peers.me(), config, network, log_store, state_store).await;
    let raft = raft.map_err(raft_error)?;
    // Until openraft first publishes its metrics, they show no vote and no log.
    raft.metrics().changed().await.map_err(raft_error)?;
    // This cannot fail, because nothing else sets the cell.
    let _first = metrics.set(raft.metrics());
    Ok(raft)
}

/// Wraps an error that stops Raft, or keeps it from starting.
pub(in crate::raft) fn raft_error(err: impl Display) -> Error {
    Error::Raft(err.to_string())
}

fn config(timing: Timing) -> Config {
    let millis = |duration: Duration| u64::try_from(duration.as_millis()).unwrap_or(u64::MAX);
    // A vote may wait for two fsyncs.
    let vote_timeout = millis(timing.lease() + 2 * DISK_TIMEOUT);
    Config {
        cluster_name: "quorumgate".to_owned(),
        // `leader::{heartbeat, campaign}` trigger heartbeats and elections. The three times below only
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

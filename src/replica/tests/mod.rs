//! Tests of replicas in one process, standalone and in clusters with network and disk faults.

mod cluster;
mod disagreement;
mod disk;
mod formats;
mod leader;
mod long_work;
mod members;
mod messages;
mod net;
mod peers;
mod requests;
mod routes;
pub(crate) mod sim;
mod staleness;
mod start;
mod stores;
mod traps;
mod voters;

use std::sync::Arc;
use std::time::Duration;

use net::Net;
use tempfile::TempDir;
use tokio::time::Instant;

use super::read::{Consistency, ReadResult};
use super::start::Options;
use super::{Replica, running};
use crate::group::change::Change;
use crate::group::sanitize::prepare_push;
use crate::group::{GroupingKey, PushMode, PushRules, RequestId};
use crate::limits::Limits;
use crate::pb::client::{Gauge, Metric, MetricFamily, MetricType};
use crate::peers::{Timing, Transport};
use crate::quorum::slots::Policy as VoterPolicy;
use crate::raft::housekeeping::Policy;
use crate::recovery::data_dir;
use crate::storage::DataDir;
use crate::telemetry::Metrics;
use crate::time::clock::Clock;

fn storage_in(folder: &TempDir) -> data_dir::Options {
    let (path, name) = (folder.path().join("data"), "a".to_owned());
    data_dir::Options { path, name, disk_free_min: 0, log_driver: None }
}

pub(crate) async fn start(folder: &TempDir, snapshot_entries: u64) -> Replica {
    let run = run_options(Net::default().at("a"), snapshot_entries);
    let options = Options { storage: storage_in(folder), cluster: None, run };
    let (replica, ready) = Replica::prepare(options).await.unwrap();
    ready.await.unwrap();
    replica
}

const TIMING: Timing =
    Timing { heartbeat: Duration::from_millis(50), election: Duration::from_millis(400) };

fn run_options(transport: Arc<dyn Transport>, snapshot_entries: u64) -> running::Options {
    running::Options {
        transport,
        timing: TIMING,
        voters: VoterPolicy::default(),
        clean_up: None,
        snapshots: Policy { entries: snapshot_entries, bytes: u64::MAX },
        downgrade_window: Duration::ZERO,
        limits: Limits::default(),
        job_limits: None,
        fault_hook: None,
        clock: Clock::System,
        metrics: Metrics::new(),
    }
}

pub(crate) async fn read_latest(replica: &Replica) -> ReadResult {
    replica.read(Consistency::Linearizable, soon()).await.unwrap()
}

/// Shuts the replica down and waits until its tasks have unlocked the data directory.
pub(crate) async fn shut_down(replica: Replica, folder: &TempDir) {
    replica.shutdown().await.unwrap();
    drop(replica);
    while DataDir::lock(&folder.path().join("data")).is_err() {
        tokio::task::yield_now().await;
    }
}

/// A deadline that no healthy request reaches.
pub(crate) fn soon() -> Instant {
    Instant::now() + Duration::from_secs(30)
}

pub(crate) fn push(job: &str, value: f64) -> Change {
    let labels = [("job".to_owned(), job.to_owned())];
    let metric = Metric { gauge: Some(Gauge { value: Some(value) }), ..Metric::default() };
    let family = MetricFamily {
        name: Some("m".to_owned()),
        help: None,
        r#type: Some(MetricType::Gauge.into()),
        metric: vec![metric],
    };
    let key = GroupingKey::new(labels);
    let rules = PushRules { labels_max: 10, own: &[] };
    prepare_push(key, PushMode::Replace, vec![family], &rules)
}

pub(crate) fn id(n: u64) -> RequestId {
    let mut id = [0; 16];
    id[..8].copy_from_slice(&n.to_be_bytes());
    RequestId(id)
}

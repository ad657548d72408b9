//! Monitors the cluster during a fault: which replicas go down, and which health signals fire.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use http::Method;
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use super::cluster::{HealthyCluster, check_healthy};
use super::health::{HealthSignal, SignalEvent, from_metrics, from_readiness, from_status};
use super::record::Ledger;
use crate::api::cluster::{CLUSTER_PATH, ClusterInfo};
use crate::ctl::remote::client::{Client, RequestError, Response};
use crate::ctl::remote::endpoint::Endpoint;

/// The pause between two probes of a replica. Each probe makes three requests.
const PROBE_INTERVAL: Duration = Duration::from_millis(400);
/// A replica that takes longer to respond counts as down.
const PROBE_TIMEOUT: Duration = Duration::from_secs(2);

/// Probes each endpoint in its own task, so a hung one does not delay the others. Stops on drop.
pub(super) struct HealthMonitor {
    shared: Arc<Shared>,
    _tasks: JoinSet<()>,
}

/// The state that the probe tasks share.
struct Shared {
    /// The cluster before the fault.
    before: HealthyCluster,
    fault_detected: Notify,
    inner: Mutex<Inner>,
}

struct Inner {
    /// The latest cluster status, or error, from each endpoint.
    statuses: Vec<Result<ClusterInfo, String>>,
    /// When the latest probe of each endpoint started.
    probed_at: Vec<Instant>,
    /// When the last probe started that found the cluster healthy and unchanged.
    last_healthy: Instant,
    has_changed: bool,
    down: BTreeSet<usize>,
    signals: Vec<(usize, Instant, HealthSignal)>,
}

/// The result of probing one replica.
struct Probe {
    start: Instant,
    status: Result<ClusterInfo, String>,
    signals: Vec<(Instant, HealthSignal)>,
}

impl HealthMonitor {
    /// Starts monitoring after one baseline probe per replica, whose signals are not recorded.
    pub(super) async fn start(endpoints: &[Endpoint], before: &HealthyCluster) -> HealthMonitor {
        let mut clients: Vec<Client> = endpoints.iter().cloned().map(Client::new).collect();
        let first = join_all(clients.iter_mut().map(probe)).await;
        let inner = Inner {
            statuses: first.iter().map(|probe| probe.status.clone()).collect(),
            probed_at: first.iter().map(|probe| probe.start).collect(),
            last_healthy: Instant::now(),
            has_changed: false,
            down: BTreeSet::new(),
            signals: Vec::new(),
        };
        let (before, inner) = (before.clone(), Mutex::new(inner));
        let shared = Arc::new(Shared { before, fault_detected: Notify::new(), inner });
        let mut tasks = JoinSet::new();
        for (at, (client, first)) in clients.into_iter().zip(first).enumerate() {
            tasks.spawn(Arc::clone(&shared).probe_loop(at, client, first));
        }
        HealthMonitor { shared, _tasks: tasks }
    }

    /// Waits until the cluster is unhealthy or in a new term, and then until every endpoint was
    /// probed again, so that a replica is recorded as down even if it is healed right away.
    pub(super) async fn wait_for_fault(&self) {
        self.shared.fault_detected.notified().await;
        let now = Instant::now();
        while self.shared.inner.lock().probed_at.iter().any(|time| *time < now) {
            sleep(PROBE_INTERVAL / 8).await;
        }
    }

    /// The last time at which the cluster was seen healthy and unchanged.
    pub(super) fn last_healthy(&self) -> Instant {
        self.shared.inner.lock().last_healthy
    }

    /// The endpoint indexes of the replicas that were down at any time.
    pub(super) fn down(&self) -> Vec<usize> {
        self.shared.inner.lock().down.iter().copied().collect()
    }

    /// The health signals that fired, in chronological order.
    pub(super) fn signals(&self, ledger: &Ledger) -> Vec<SignalEvent> {
        let inner = self.shared.inner.lock();
        let to_event = |(endpoint, at, signal): &(usize, Instant, HealthSignal)| SignalEvent {
            endpoint: *endpoint,
            at: ledger.elapsed_at(*at),
            signal: signal.clone(),
        };
        let mut signals: Vec<SignalEvent> = inner.signals.iter().map(to_event).collect();
        signals.sort_by_key(|event| event.at);
        signals
    }
}

impl Shared {
    async fn probe_loop(self: Arc<Self>, at: usize, mut client: Client, mut before: Probe) {
        loop {
            sleep(PROBE_INTERVAL).await;
            let now = probe(&mut client).await;
            self.record(at, &now, &before);
            before = now;
        }
    }

    fn record(&self, at: usize, now: &Probe, before: &Probe) {
        let mut inner = self.inner.lock();
        let is_new = |(_, signal): &&(Instant, HealthSignal)| {
            !before.signals.iter().any(|(_, s)| s == signal)
        };
        let new = now.signals.iter().filter(is_new);
        inner.signals.extend(new.map(|(when, signal)| (at, *when, signal.clone())));
        let Inner { statuses, probed_at, .. } = &mut *inner;
        if let (Some(status), Some(time)) = (statuses.get_mut(at), probed_at.get_mut(at)) {
            status.clone_from(&now.status);
            *time = now.start;
        }
        // A single endpoint may be a load balancer, so it does not identify a replica.
        if inner.statuses.len() > 1 {
            let down = down_endpoints(&inner.statuses, &self.before.names);
            inner.down.extend(down);
        }
        if check_healthy(&inner.statuses).is_ok_and(|now| now.term == self.before.term) {
            if !inner.has_changed {
                inner.last_healthy = now.start;
            }
        } else {
            inner.has_changed = true;
            self.fault_detected.notify_one();
        }
    }
}

/// Reads a replica's readiness, self-metrics and cluster status.
async fn probe(client: &mut Client) -> Probe {
    let start = Instant::now();
    let mut signals = Vec::new();
    let status = read(client, &mut signals).await.map_err(|err| err.to_string());
    Probe { start, status, signals }
}

async fn read(
    client: &mut Client,
    signals: &mut Vec<(Instant, HealthSignal)>,
) -> Result<ClusterInfo, RequestError> {
    let mut add = |found: Vec<HealthSignal>| {
        let now = Instant::now();
        signals.extend(found.into_iter().map(|signal| (now, signal)));
    };
    let ready = get(client, "/-/ready").await;
    let status = ready.as_ref().ok().map(|response| response.status);
    add(from_readiness(status).into_iter().collect());
    ready?;
    let metrics = get(client, "/-/metrics").await?;
    add(from_metrics(&String::from_utf8_lossy(&metrics.body)));
    let cluster = get(client, CLUSTER_PATH).await?.data().unwrap_or_default();
    add(from_status(&cluster));
    Ok(cluster)
}

async fn get(client: &mut Client, path: &str) -> Result<Response, RequestError> {
    client.exchange(Method::GET, path, &[], "", Instant::now() + PROBE_TIMEOUT).await
}

/// The endpoint indexes of replicas that do not respond, or that a healthy replica cannot reach.
fn down_endpoints(statuses: &[Result<ClusterInfo, String>], names: &[String]) -> Vec<usize> {
    let members =
        statuses.iter().flatten().filter(|info| info.healthy).flat_map(|info| &info.members);
    let unreached: Vec<_> = members.filter(|m| !m.reachable).map(|m| &m.name).collect();
    let is_down = |at: &usize| {
        let silent = statuses.get(*at).is_some_and(Result::is_err);
        silent || names.get(*at).is_some_and(|name| unreached.contains(&name))
    };
    (0..statuses.len()).filter(is_down).collect()
}

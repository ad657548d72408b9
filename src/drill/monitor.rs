//! Monitors the cluster during a fault: which replicas go down, and which health signals fire.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use http::Method;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::sleep;

use super::client::send;
use super::cluster::{HealthyCluster, check_healthy};
use super::health::{HealthSignal, SignalEvent, from_metrics, from_readiness, from_status};
use super::record::Ledger;
use crate::api::cluster::{CLUSTER_PATH, ClusterInfo};
use crate::client::{Client, Endpoint};

/// The pause between two probes of a replica. Each probe makes three requests.
const PROBE_INTERVAL: Duration = Duration::from_millis(400);
/// A replica that takes longer to respond counts as down.
const PROBE_TIMEOUT: Duration = Duration::from_secs(2);

/// Probes each endpoint in its own task, so a hung one does not delay the others. Stops on drop.
pub(super) struct HealthMonitor {
    pub(super) observed: watch::Sender<Observed>,
    /// The source of all times, which are relative to the start of the round.
    ledger: Arc<Ledger>,
    _tasks: JoinSet<()>,
}

/// What the probes have found so far.
#[derive(Default)]
pub(super) struct Observed {
    /// The latest probe of each endpoint.
    probes: Vec<Probe>,
    /// When the last probe started that found the cluster healthy and unchanged.
    pub(super) last_healthy: Duration,
    has_changed: bool,
    /// The endpoint indexes of the replicas that were down at any time.
    pub(super) down: BTreeSet<usize>,
    /// The health signals that fired, in chronological order.
    pub(super) signals: Vec<SignalEvent>,
}

/// The result of probing one replica.
struct Probe {
    start: Duration,
    /// `None` if the replica did not respond.
    status: Option<ClusterInfo>,
    signals: Vec<(Duration, HealthSignal)>,
}

impl HealthMonitor {
    /// Starts monitoring after one baseline probe per replica, whose signals are not recorded.
    pub(super) async fn start(
        endpoints: &[Endpoint],
        before: &HealthyCluster,
        ledger: &Arc<Ledger>,
    ) -> HealthMonitor {
        let mut clients: Vec<Client> = endpoints.iter().cloned().map(Client::new).collect();
        let probes = join_all(clients.iter_mut().map(|client| probe(client, ledger))).await;
        let baseline = Observed { probes, last_healthy: ledger.now(), ..Observed::default() };
        let observed = watch::Sender::new(baseline);
        let mut tasks = JoinSet::new();
        for (endpoint, mut client) in clients.into_iter().enumerate() {
            let observed = observed.clone();
            let before = before.clone();
            let ledger = Arc::clone(ledger);
            tasks.spawn(async move {
                loop {
                    sleep(PROBE_INTERVAL).await;
                    let probe = probe(&mut client, &ledger).await;
                    observed.send_modify(|observed| observed.record(endpoint, probe, &before));
                }
            });
        }
        HealthMonitor { observed, ledger: Arc::clone(ledger), _tasks: tasks }
    }

    /// Waits until the cluster is unhealthy or in a new term, and then until every endpoint was
    /// probed again, so that a replica is recorded as down even if it is healed right away.
    pub(super) async fn wait_for_fault(&self) {
        let mut observed = self.observed.subscribe();
        drop(observed.wait_for(|it| it.has_changed).await);
        let now = self.ledger.now();
        drop(observed.wait_for(|it| it.probes.iter().all(|probe| probe.start >= now)).await);
    }
}

impl Observed {
    /// `before` is the cluster before the fault.
    fn record(&mut self, endpoint: usize, probe: Probe, before: &HealthyCluster) {
        let Some(latest) = self.probes.get_mut(endpoint) else { return };
        for (at, signal) in &probe.signals {
            if latest.signals.iter().all(|(_, known)| known != signal) {
                self.signals.push(SignalEvent { endpoint, at: *at, signal: signal.clone() });
            }
        }
        self.signals.sort_by_key(|event| event.at);
        let start = probe.start;
        *latest = probe;
        // A single endpoint may be a load balancer, so it does not identify a replica.
        if self.probes.len() > 1 {
            self.down.extend(down_endpoints(&self.probes, &before.names));
        }
        let statuses: Option<Vec<_>> =
            self.probes.iter().map(|probe| probe.status.clone()).collect();
        let cluster = statuses.and_then(|statuses| check_healthy(&statuses).ok());
        if cluster.is_none_or(|cluster| cluster.term != before.term) {
            self.has_changed = true;
        } else if !self.has_changed {
            self.last_healthy = start;
        }
    }
}

/// Reads a replica's readiness, self-metrics and cluster status.
async fn probe(client: &mut Client, ledger: &Ledger) -> Probe {
    let start = ledger.now();
    let mut signals = Vec::new();
    let status = read(client, |found| {
        let now = ledger.now();
        signals.extend(found.into_iter().map(|signal| (now, signal)));
    });
    Probe { start, status: status.await, signals }
}

/// Passes the signals in each response to `add`. Stops at the first request without a response.
async fn read(client: &mut Client, mut add: impl FnMut(Vec<HealthSignal>)) -> Option<ClusterInfo> {
    let ready =
        send(client, Method::GET, "/-/ready", PROBE_TIMEOUT).await.ok().map(|ready| ready.status);
    add(from_readiness(ready).into_iter().collect());
    ready?;
    let metrics = send(client, Method::GET, "/-/metrics", PROBE_TIMEOUT).await.ok()?;
    add(from_metrics(&String::from_utf8_lossy(&metrics.body)));
    let response = send(client, Method::GET, CLUSTER_PATH, PROBE_TIMEOUT).await.ok()?;
    // A replica that responds with an error is unhealthy, but not down.
    let cluster = response.data().unwrap_or_default();
    add(from_status(&cluster));
    Some(cluster)
}

/// The endpoint indexes of replicas that do not respond, or that a healthy replica cannot reach.
fn down_endpoints(probes: &[Probe], names: &[String]) -> Vec<usize> {
    let healthy =
        probes.iter().filter_map(|probe| probe.status.as_ref()).filter(|info| info.healthy);
    let members = healthy.flat_map(|info| &info.members);
    let unreached: Vec<_> = members.filter(|m| !m.reachable).map(|m| &m.name).collect();
    let replicas = probes.iter().zip(names).enumerate();
    let down =
        replicas.filter(|(_, (probe, name))| probe.status.is_none() || unreached.contains(name));
    down.map(|(endpoint, _)| endpoint).collect()
}

//! Monitors the cluster during a fault: which replicas go down, and which health signals fire.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use http::Method;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use super::cluster::{Cluster, STATUS_TIMEOUT, check_healthy};
use super::health::{HealthSignal, SignalEvent, from_metrics, from_readiness, from_status};
use super::record::Ledger;
use crate::api::cluster::{CLUSTER_PATH, ClusterInfo, FailoverCause};
use crate::client::{Client, Endpoint, Response};

/// The pause between two probes of a replica. Each probe makes three requests.
const PROBE_INTERVAL: Duration = Duration::from_millis(400);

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
    pub(super) has_changed: bool,
    /// The term before the fault.
    pub(super) term: u64,
    pub(super) had_election: bool,
    pub(super) cause: Option<FailoverCause>,
    /// The replica at each endpoint; `None` if several have responded there.
    pub(super) names: Vec<Option<String>>,
    incarnations: BTreeMap<String, u64>,
    /// The replicas that were down at any time.
    pub(super) down: BTreeSet<String>,
    /// Those that have restarted, which a late probe cannot feign.
    pub(super) restarted: BTreeSet<String>,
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
        cluster: &Cluster,
        mut baseline: Observed,
        ledger: &Arc<Ledger>,
    ) -> HealthMonitor {
        baseline.probes =
            join_all(cluster.endpoints.iter().map(|it| probe(it, cluster, ledger))).await;
        let observed = watch::Sender::new(Observed { last_healthy: ledger.now(), ..baseline });
        let mut tasks = JoinSet::new();
        for (index, endpoint) in cluster.endpoints.iter().cloned().enumerate() {
            let (observed, cluster, ledger) =
                (observed.clone(), cluster.clone(), Arc::clone(ledger));
            tasks.spawn(async move {
                loop {
                    sleep(PROBE_INTERVAL).await;
                    let probe = probe(&endpoint, &cluster, &ledger).await;
                    observed.send_modify(|observed| observed.record(index, probe));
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
    /// The state before a fault, from the `names` that are known and from a survey.
    pub(super) fn new(names: Vec<Option<String>>, survey: &[(usize, ClusterInfo)]) -> Observed {
        let mut all = Observed { names, ..Observed::default() };
        for (endpoint, info) in survey {
            all.learn(*endpoint, info);
        }
        Observed { names: all.names, incarnations: all.incarnations, ..Observed::default() }
    }

    pub(super) fn learn(&mut self, endpoint: usize, info: &ClusterInfo) {
        if !info.healthy {
            return;
        }
        if let Some(name) = self.names.get_mut(endpoint) {
            name.take_if(|name| *name != info.replica);
        }
        // A restart may be over before any probe fails.
        let known = self.incarnations.entry(info.replica.clone()).or_insert(info.incarnation);
        let has_restarted = *known != info.incarnation;
        self.restarted.extend(has_restarted.then(|| info.replica.clone()));
        self.down.extend(self.restarted.clone());
        // A replica that was cut off or frozen blames the others.
        let unreached = info.members.iter().filter(|member| !member.reachable);
        if !self.down.contains(&info.replica) && 2 * unreached.clone().count() < info.members.len()
        {
            self.down.extend(unreached.map(|member| member.name.clone()));
        }
        self.had_election |= info.term > self.term;
        let failover = info.failover.filter(|it| it.term == self.term).map(|it| it.cause);
        // After a restart, a replica times out however the leader has ended.
        let is_known = |cause: &_| !has_restarted || *cause != FailoverCause::SilentLoss;
        self.cause = self.cause.max(failover.filter(is_known));
    }

    fn record(&mut self, endpoint: usize, probe: Probe) {
        match &probe.status {
            Some(info) => self.learn(endpoint, info),
            // A single endpoint may be a load balancer that keeps each client with one replica.
            None if self.names.len() == 1 => {}
            None => self.down.extend(self.names.get(endpoint).cloned().flatten()),
        }
        let Some(latest) = self.probes.get_mut(endpoint) else { return };
        for (at, signal) in &probe.signals {
            if latest.signals.iter().all(|(_, known)| known != signal) {
                self.signals.push(SignalEvent { endpoint, at: *at, signal: signal.clone() });
            }
        }
        self.signals.sort_by_key(|event| event.at);
        let start = probe.start;
        *latest = probe;
        let statuses: Option<Vec<_>> =
            self.probes.iter().map(|probe| probe.status.clone()).collect();
        let term = statuses.and_then(|statuses| Some(check_healthy(&statuses).ok()?.term));
        if term != Some(self.term) || !self.down.is_empty() {
            self.has_changed = true;
        } else if !self.has_changed {
            self.last_healthy = start;
        }
    }
}

/// Reads a replica's readiness, self-metrics and cluster status, until a request gets no response.
async fn probe(endpoint: &Endpoint, cluster: &Cluster, ledger: &Ledger) -> Probe {
    let (start, mut signals, mut client) =
        (ledger.now(), Vec::new(), Client::new(endpoint.clone()));
    let mut add = |found: Vec<_>| signals.extend(found.into_iter().map(|it| (ledger.now(), it)));
    let status = async {
        let ready = get(&mut client, "/-/ready").await.map(|ready| ready.status);
        add(from_readiness(ready).into_iter().collect());
        ready?;
        add(from_metrics(&String::from_utf8_lossy(&get(&mut client, "/-/metrics").await?.body)));
        // A replica that responds with an error is unhealthy, but not down.
        let info = get(&mut client, CLUSTER_PATH).await?.data().unwrap_or_default();
        add(from_status(&info));
        Some(cluster.excuse(info))
    };
    Probe { start, status: status.await, signals }
}

async fn get(client: &mut Client, path: &str) -> Option<Response> {
    client.exchange(Method::GET, path, &[], "", Instant::now() + STATUS_TIMEOUT).await.ok()
}

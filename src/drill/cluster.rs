//! Queries the cluster under test: is it healthy, which replica leads, are all replicas identical?

use std::time::Duration;

use futures_util::future::join_all;
use tokio::time::{Instant, sleep};

use crate::api::ServerStatus;
use crate::api::cluster::{CLUSTER_PATH, ClusterInfo};
use crate::ctl::remote::client::{Client, Response, fetch};
use crate::ctl::remote::endpoint::Endpoint;
use crate::ctl::status::digest::{Samples, Verdict};
use crate::ctl::table::or_dash;
use crate::time::go_duration::parse_duration;

const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// Timeout of one status or readiness request.
const STATUS_TIMEOUT: Duration = Duration::from_secs(2);
/// How long to retry when comparing the digests or scrapes of replicas.
const COMPARE_TIMEOUT: Duration = Duration::from_secs(20);

/// A healthy cluster: all members are reachable, and all endpoints agree on leader and term.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct HealthyCluster {
    pub(super) cluster_id: String,
    pub(super) leader: String,
    /// The leader's peer address.
    pub(super) leader_address: String,
    pub(super) term: u64,
    pub(super) voters: usize,
    /// The name of the replica behind each endpoint.
    pub(super) names: Vec<String>,
    pub(super) version: String,
}

/// Fetches the cluster status from each endpoint.
pub(super) async fn fetch_statuses(endpoints: &[Endpoint]) -> Vec<Result<ClusterInfo, String>> {
    let requests = endpoints.iter().map(|endpoint| async {
        let response = fetch(endpoint, CLUSTER_PATH, STATUS_TIMEOUT).await?;
        response.data().map_err(|failure| failure.to_string())
    });
    join_all(requests).await
}

/// The highest `--read.max-staleness` of the endpoints that report `--read.consistency=stale`.
pub(super) async fn max_staleness(endpoints: &[Endpoint], timeout: Duration) -> Option<Duration> {
    let limits = endpoints.iter().map(|endpoint| async {
        let response = fetch(endpoint, "/api/v1/status", timeout).await.ok()?;
        let ServerStatus { flags, .. } = response.data().ok()?;
        flags.get("read.consistency").filter(|value| *value == "stale")?;
        let nanos = parse_duration(flags.get("read.max-staleness")?).ok()?.0;
        Some(Duration::from_nanos(nanos.try_into().ok()?))
    });
    join_all(limits).await.into_iter().flatten().max()
}

/// Checks that these statuses describe one healthy cluster; the error is the first problem found.
pub(super) fn check_healthy(
    statuses: &[Result<ClusterInfo, String>],
) -> Result<HealthyCluster, String> {
    let mut found: Option<HealthyCluster> = None;
    for info in statuses {
        let info = info.as_ref().map_err(Clone::clone)?;
        let name = or_dash(&info.replica);
        if !info.healthy || info.leader.is_empty() {
            let why = info.waits_for.as_ref().map(|why| format!(": {why}")).unwrap_or_default();
            return Err(format!("{name} reports an unhealthy status{why}"));
        }
        if let Some(down) = info.members.iter().find(|member| !member.reachable) {
            return Err(format!("{} is unreachable from {name}; start or reconnect it", down.name));
        }
        let leader = info.members.iter().find(|member| member.name == info.leader);
        let current = HealthyCluster {
            cluster_id: info.cluster_id.clone(),
            leader_address: leader.map_or_else(String::new, |member| or_dash(&member.address)),
            version: leader.map_or_else(String::new, |member| or_dash(&member.version)),
            leader: info.leader.clone(),
            term: info.term,
            voters: info.voter_count(),
            names: Vec::new(),
        };
        let first = found.get_or_insert_with(|| current.clone());
        if first.cluster_id != current.cluster_id {
            return Err(format!(
                "the endpoints belong to different clusters; check the URL of {name}"
            ));
        }
        if (&first.leader, &first.term) != (&current.leader, &current.term) {
            let (leader, other) = (&current.leader, &first.leader);
            return Err(format!(
                "{name} follows leader {leader}, but others follow {other} (terms {} and {})",
                current.term, first.term
            ));
        }
        first.names.push(name);
    }
    found.ok_or_else(|| "there are no endpoints".to_owned())
}

async fn check_ready(endpoints: &[Endpoint]) -> Result<(), String> {
    for result in join_all(endpoints.iter().map(|e| fetch(e, "/-/ready", STATUS_TIMEOUT))).await {
        let response = result?;
        if !response.status.is_success() {
            return Err(format!("{} is not ready: {}", response.endpoint, response.first_line()));
        }
    }
    Ok(())
}

/// Waits until the cluster is ready and healthy, with the same leader, in two consecutive polls.
pub(super) async fn wait_until_healthy(
    endpoints: &[Endpoint],
    limit: Duration,
) -> Result<HealthyCluster, String> {
    let deadline = Instant::now() + limit;
    let mut before = None;
    loop {
        let now = match check_ready(endpoints).await {
            Ok(()) => check_healthy(&fetch_statuses(endpoints).await),
            Err(why) => Err(why),
        };
        match (&now, &before) {
            (Ok(now), Some(before)) if now.leader == *before => return Ok(now.clone()),
            (Err(why), _) if Instant::now() > deadline => {
                return Err(format!("the cluster is not healthy: {why}"));
            }
            _ => before = now.ok().map(|now| now.leader),
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// Waits until an endpoint other than `victim` reports a leader other than `leader`.
pub(super) async fn wait_for_new_leader(
    endpoints: &[Endpoint],
    victim: usize,
    leader: &str,
    limit: Duration,
) -> Result<(), String> {
    let survivors = endpoints.iter().enumerate().filter(|(index, _)| *index != victim);
    let survivors: Vec<Endpoint> = survivors.map(|(_, endpoint)| endpoint.clone()).collect();
    let deadline = Instant::now() + limit;
    loop {
        let statuses = fetch_statuses(&survivors).await;
        let mut healthy = statuses.iter().flatten().filter(|info| info.healthy);
        if healthy.any(|info| !info.leader.is_empty() && info.leader != leader) {
            return Ok(());
        }
        if Instant::now() > deadline {
            return Err(format!("no new leader replaced {leader} within {limit:?} (--wait)"));
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// The result of comparing replicas: whether they are identical.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Comparison {
    Identical,
    /// They differ, as described.
    Different(String),
    /// They could not be compared, for this reason.
    Unknown(String),
}

impl Default for Comparison {
    fn default() -> Comparison {
        Comparison::Unknown(String::new())
    }
}

impl Comparison {
    /// The value shown in reports.
    pub(super) fn label(&self) -> &'static str {
        match self {
            Comparison::Identical => "yes",
            Comparison::Different(_) => "no",
            Comparison::Unknown(_) => "not compared",
        }
    }

    pub(super) fn detail(&self) -> &str {
        match self {
            Comparison::Identical => "",
            Comparison::Different(why) | Comparison::Unknown(why) => why,
        }
    }
}

/// Compares the state digests of all members at a common log index, and returns that index too.
pub(super) async fn compare_digests(endpoints: &[Endpoint]) -> (Comparison, u64) {
    let deadline = Instant::now() + COMPARE_TIMEOUT;
    let mut samples = Samples::default();
    loop {
        for info in fetch_statuses(endpoints).await.into_iter().flatten() {
            if let Err(why) = samples.add(&info) {
                return (Comparison::Different(why), 0);
            }
        }
        let index = samples.best().map_or(0, |(index, _)| index);
        match samples.verdict() {
            Verdict::Agree => return (Comparison::Identical, index),
            Verdict::Disagree(index) => {
                let why = format!(
                    "digests differ at index {index}: keep all data directories for analysis"
                );
                return (Comparison::Different(why), index);
            }
            Verdict::Incomplete(missing) if Instant::now() > deadline => {
                let why = format!("no common log index with {}", missing.join(", "));
                return (Comparison::Unknown(why), index);
            }
            Verdict::Incomplete(_) => sleep(POLL_INTERVAL).await,
        }
    }
}

/// Scrapes all endpoints, retrying each for up to `COMPARE_TIMEOUT`.
pub(super) async fn scrape_all(
    endpoints: &[Endpoint],
    timeout: Duration,
) -> Vec<Result<Response, String>> {
    let scraping = endpoints.iter().map(|endpoint| async move {
        let deadline = Instant::now() + COMPARE_TIMEOUT;
        loop {
            let mut client = Client::new(endpoint.clone());
            match client.scrape(Instant::now() + timeout).await {
                Err(_) if Instant::now() < deadline => sleep(POLL_INTERVAL).await,
                done => return done.map_err(|why| format!("{}: {why}", endpoint.url)),
            }
        }
    });
    join_all(scraping).await
}

/// Checks that these scrapes were taken at the same log index and are byte-identical.
pub(super) fn compare_scrapes(scrapes: &[Result<Response, String>]) -> Comparison {
    let mut first: Option<&Response> = None;
    for scrape in scrapes {
        let response = match scrape {
            Ok(response) => response,
            Err(why) => return Comparison::Unknown(why.clone()),
        };
        let first = *first.get_or_insert(response);
        if response.index().is_none() || first.index() != response.index() {
            return Comparison::Unknown("the scrapes were taken at different log indexes".into());
        }
        if first.body != response.body {
            let index = response.index().unwrap_or_default();
            return Comparison::Different(format!("scrapes differ at index {index}"));
        }
    }
    if scrapes.len() > 1 {
        Comparison::Identical
    } else {
        Comparison::Unknown("only one endpoint was given".to_owned())
    }
}

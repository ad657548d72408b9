//! Queries the cluster under test: is it healthy, which replica leads, are all replicas identical?

use std::time::Duration;

use futures_util::future::join_all;
use tokio::time::{Instant, sleep};

use super::client::{LINEARIZABLE_SCRAPE, fetch_data, scrape};
use super::error::Error;
use crate::api::ServerStatus;
use crate::api::cluster::{CLUSTER_PATH, ClusterInfo};
use crate::client::{Client, Endpoint, Response, fetch};
use crate::ctl::status::digest::{Samples, Verdict};
use crate::ctl::table::or_dash;
use crate::time::go_duration::parse_duration;

const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// Timeout of one status or readiness request.
const STATUS_TIMEOUT: Duration = Duration::from_secs(2);
/// How long to retry when comparing the digests or scrapes of replicas.
const COMPARE_TIMEOUT: Duration = Duration::from_secs(20);

/// A healthy cluster: all members are reachable, and all endpoints agree on leader and term.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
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
pub(super) async fn fetch_statuses(endpoints: &[Endpoint]) -> Vec<Result<ClusterInfo, Error>> {
    join_all(endpoints.iter().map(|endpoint| fetch_data(endpoint, CLUSTER_PATH, STATUS_TIMEOUT)))
        .await
}

/// The highest `--read.max-staleness` of the endpoints that report `--read.consistency=stale`.
pub(super) async fn max_staleness(endpoints: &[Endpoint], timeout: Duration) -> Option<Duration> {
    let limits = endpoints.iter().map(|endpoint| async {
        let ServerStatus { flags, .. } =
            fetch_data(endpoint, "/api/v1/status", timeout).await.ok()?;
        flags.get("read.consistency").filter(|value| *value == "stale")?;
        let nanos = parse_duration(flags.get("read.max-staleness")?).ok()?.0;
        Some(Duration::from_nanos(nanos.try_into().ok()?))
    });
    join_all(limits).await.into_iter().flatten().max()
}

/// Checks that these statuses describe one healthy cluster; the error is the first problem found.
pub(super) fn check_healthy(statuses: &[ClusterInfo]) -> Result<HealthyCluster, Error> {
    let first = statuses.first().ok_or(Error::NoEndpoints)?;
    for info in statuses {
        let name = or_dash(&info.replica);
        if !info.healthy || info.leader.is_empty() {
            return Err(Error::UnhealthyStatus { name, why: info.waits_for.clone() });
        }
        if let Some(down) = info.members.iter().find(|member| !member.reachable) {
            return Err(Error::Unreachable { name, member: down.name.clone() });
        }
        if let Some(down) = info.voters_down().next() {
            let why = down.detail.as_ref().map(|detail| format!("{}: {detail}", down.name));
            return Err(Error::UnhealthyStatus { name, why });
        }
        if info.cluster_id != first.cluster_id {
            return Err(Error::OtherCluster(name));
        }
        if info.leader != first.leader || info.term != first.term {
            let leader = info.leader.clone();
            let other = first.leader.clone();
            return Err(Error::OtherLeader { name, leader, other, terms: (info.term, first.term) });
        }
    }
    let leader = first.members.iter().find(|member| member.name == first.leader);
    Ok(HealthyCluster {
        cluster_id: first.cluster_id.clone(),
        leader: first.leader.clone(),
        leader_address: leader.map_or_else(String::new, |member| or_dash(&member.address)),
        term: first.term,
        voters: first.voter_count(),
        names: statuses.iter().map(|info| or_dash(&info.replica)).collect(),
        version: leader.map_or_else(String::new, |member| or_dash(&member.version)),
    })
}

/// Checks once that all endpoints are ready, and that the cluster is healthy.
async fn poll_health(endpoints: &[Endpoint]) -> Result<HealthyCluster, Error> {
    for result in join_all(endpoints.iter().map(|e| fetch(e, "/-/ready", STATUS_TIMEOUT))).await {
        let response = result.map_err(Error::Client)?;
        if !response.status.is_success() {
            return Err(Error::NotReady { why: response.first_line(), url: response.endpoint });
        }
    }
    let statuses: Result<Vec<_>, _> = fetch_statuses(endpoints).await.into_iter().collect();
    check_healthy(&statuses?)
}

/// Waits until the cluster is ready and healthy, with the same leader, in two consecutive polls.
pub(super) async fn wait_until_healthy(
    endpoints: &[Endpoint],
    limit: Duration,
) -> Result<HealthyCluster, Error> {
    let deadline = Instant::now() + limit;
    let mut before = None;
    loop {
        match poll_health(endpoints).await {
            Ok(now) if before.as_ref() == Some(&now.leader) => return Ok(now),
            Err(why) if Instant::now() > deadline => return Err(Error::NotHealthy(why.into())),
            now => before = now.ok().map(|now| now.leader),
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
) -> Result<(), Error> {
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
            return Err(Error::NoNewLeader(leader.to_owned(), limit));
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// The result of comparing replicas, from the best to the worst.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Comparison {
    Identical,
    /// They could not be compared, for this reason.
    Unknown(String),
    /// They differ, as described.
    Different(String),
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
) -> Vec<Result<Response, Error>> {
    let scraping = endpoints.iter().map(|endpoint| async move {
        let deadline = Instant::now() + COMPARE_TIMEOUT;
        loop {
            let mut client = Client::new(endpoint.clone());
            match scrape(&mut client, LINEARIZABLE_SCRAPE, timeout).await {
                Err(_) if Instant::now() < deadline => sleep(POLL_INTERVAL).await,
                Err(err) => {
                    return Err(Error::Scrape { url: endpoint.url.clone(), source: err.into() });
                }
                Ok(response) => return Ok(response),
            }
        }
    });
    join_all(scraping).await
}

/// Checks that these scrapes were taken at the same log index and are byte-identical.
pub(super) fn compare_scrapes(scrapes: &[Result<Response, Error>]) -> Comparison {
    let mut first: Option<&Response> = None;
    for scrape in scrapes {
        let response = match scrape {
            Ok(response) => response,
            Err(why) => return Comparison::Unknown(why.to_string()),
        };
        let first = *first.get_or_insert(response);
        let Some(index) = response.index().filter(|index| first.index() == Some(*index)) else {
            return Comparison::Unknown("the scrapes were taken at different log indexes".into());
        };
        if first.body != response.body {
            return Comparison::Different(format!("scrapes differ at index {index}"));
        }
    }
    if scrapes.len() > 1 {
        Comparison::Identical
    } else {
        Comparison::Unknown("only one endpoint was given".to_owned())
    }
}

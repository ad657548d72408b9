//! Queries the cluster under test: its flags, its health and its leader.

use std::collections::BTreeSet;
use std::time::Duration;

use futures_util::future::{join_all, try_join_all};
use serde::de::DeserializeOwned;
use tokio::time::{Instant, sleep};

use super::error::Error;
use crate::api::ServerStatus;
use crate::api::cluster::{CLUSTER_PATH, ClusterInfo, Member};
use crate::client::{Endpoint, fetch};
use crate::ctl::table::or_dash;
use crate::time::go_duration::parse_duration;

pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// A replica that takes longer to report its status counts as down.
pub(super) const STATUS_TIMEOUT: Duration = Duration::from_secs(2);

#[derive(Debug, Clone, Default)]
pub(super) struct Cluster {
    pub(super) endpoints: Vec<Endpoint>,
    /// The members that were down before the drill.
    pub(super) excused: BTreeSet<String>,
}

/// The flags of the replicas that a drill adapts to.
#[derive(Debug, Default)]
pub(super) struct ServerFlags {
    pub(super) telemetry_path: String,
    /// With `--read.consistency=stale`.
    pub(super) max_staleness: Option<Duration>,
    pub(super) election_timeout: Duration,
}

fn members_down(info: &ClusterInfo) -> impl Iterator<Item = &Member> {
    info.members.iter().filter(|member| !member.reachable).chain(info.voters_down())
}

pub(super) fn leader(info: &ClusterInfo) -> Member {
    info.members.iter().find(|member| member.name == info.leader).cloned().unwrap_or_default()
}

/// Checks that these statuses describe one healthy cluster; the error is the first problem found.
pub(super) fn check_healthy(statuses: &[ClusterInfo]) -> Result<&ClusterInfo, Error> {
    let first = statuses.first().ok_or(Error::NoEndpoints)?;
    for info in statuses {
        let name = or_dash(&info.replica);
        if !info.healthy || info.leader.is_empty() {
            return Err(Error::UnhealthyStatus { name, why: info.waits_for.clone() });
        }
        if let Some(down) = members_down(info).next() {
            let why = down.detail.clone().unwrap_or_else(|| format!("unreachable from {name}"));
            return Err(Error::MemberDown { member: down.name.clone(), why });
        }
        if info.cluster_id != first.cluster_id {
            return Err(Error::OtherCluster(name));
        }
        if info.leader != first.leader || info.term != first.term {
            let (leader, other) = (info.leader.clone(), first.leader.clone());
            return Err(Error::OtherLeader { name, leader, other, terms: (info.term, first.term) });
        }
    }
    Ok(first)
}

impl Cluster {
    /// Removes the excused members from a status.
    pub(super) fn excuse(&self, mut info: ClusterInfo) -> ClusterInfo {
        info.members.retain(|it| !self.excused.contains(&it.name) || it.name == info.leader);
        info
    }

    /// Fetches the cluster status from each endpoint, on a new connection.
    pub(super) async fn statuses(&self) -> Vec<Result<ClusterInfo, Error>> {
        let statuses = join_all(self.endpoints.iter().map(|it| fetch_data(it, CLUSTER_PATH))).await;
        statuses.into_iter().map(|info| Ok(self.excuse(info?))).collect()
    }

    /// Enough statuses to hear from all replicas behind a load balancer, with their endpoints' indexes.
    pub(super) async fn survey(&self) -> Vec<(usize, ClusterInfo)> {
        let statuses = join_all((0..16).map(|_| self.statuses())).await;
        let statuses = statuses.into_iter().flat_map(|it| it.into_iter().enumerate());
        statuses.filter_map(|(endpoint, info)| Some((endpoint, info.ok()?))).collect()
    }

    pub(super) async fn flags(&self) -> ServerFlags {
        let all = self.endpoints.iter().map(|it| fetch_data::<ServerStatus>(it, "/api/v1/status"));
        let all = join_all(all).await;
        let values =
            |flag: &'static str| all.iter().flatten().filter_map(move |it| it.flags.get(flag));
        let nanos = |value: &String| parse_duration(value).ok()?.0.try_into().ok();
        let longest = |flag| values(flag).filter_map(nanos).max().map(Duration::from_nanos);
        let is_stale = values("read.consistency").any(|value| value == "stale");
        let path = values("web.telemetry-path").next();
        ServerFlags {
            telemetry_path: path.map_or("/metrics", |it| it).to_owned(),
            max_staleness: longest("read.max-staleness").filter(|_| is_stale),
            election_timeout: longest("cluster.election-timeout").unwrap_or_default(),
        }
    }

    /// Checks once that all endpoints are ready, and that the cluster is healthy.
    async fn poll_health(&self, needs_spare: bool) -> Result<ClusterInfo, Error> {
        try_join_all(self.endpoints.iter().map(check_ready)).await?;
        let statuses: Vec<_> = self.statuses().await.into_iter().collect::<Result<_, _>>()?;
        let healthy = check_healthy(&statuses)?;
        // A drill of a single replica rehearses its restart.
        let lacks_spare = |it: &ClusterInfo| {
            it.voter_count() < it.voters_wanted || it.voter_count() > 1 && it.failure_tolerance == 0
        };
        if needs_spare && statuses.iter().any(lacks_spare) {
            Err(Error::NoSpare)
        } else {
            Ok(healthy.clone())
        }
    }

    /// Waits until the cluster is ready and healthy, with the same leader, in two consecutive polls.
    pub(super) async fn wait_until_healthy(
        &self,
        limit: Duration,
        needs_spare: bool,
    ) -> Result<ClusterInfo, Error> {
        let deadline = Instant::now() + limit;
        let mut before = None;
        loop {
            match self.poll_health(needs_spare).await {
                Ok(now) if before.as_ref() == Some(&now.leader) => return Ok(now),
                Err(why) if Instant::now() > deadline => return Err(Error::NotHealthy(why.into())),
                now => before = now.ok().map(|now| now.leader),
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Ignores the members that are down from now on, and the endpoints that are not ready.
    pub(super) async fn accept_degraded(&mut self) {
        let mut ready = join_all(self.endpoints.iter().map(check_ready)).await.into_iter();
        if ready.as_slice().iter().any(Result::is_ok) {
            self.endpoints.retain(|_| ready.next().is_some_and(|it| it.is_ok()));
        }
        for info in self.statuses().await.iter().flatten().filter(|info| info.healthy) {
            self.excused.extend(members_down(info).map(|member| member.name.clone()));
        }
    }
}

async fn check_ready(endpoint: &Endpoint) -> Result<(), Error> {
    let response = fetch(endpoint, "/-/ready", STATUS_TIMEOUT).await.map_err(Error::Client)?;
    let error = Error::NotReady { why: response.first_line(), url: response.endpoint };
    if response.status.is_success() { Ok(()) } else { Err(error) }
}

async fn fetch_data<T: DeserializeOwned + Default>(at: &Endpoint, path: &str) -> Result<T, Error> {
    fetch(at, path, STATUS_TIMEOUT).await.map_err(Error::Client)?.data().map_err(Error::client)
}

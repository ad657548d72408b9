//! Asks all endpoints for the cluster status, because any one may be partitioned from the leader.

use std::time::Duration;

use futures_util::stream::{FuturesUnordered, StreamExt as _};
use tokio::time::timeout;

use crate::api::cluster::{CLUSTER_PATH, ClusterInfo};
use crate::client::{self, Endpoint, Response};
use crate::ctl::Failure;
use crate::ctl::remote::flags::Remote;

/// How long the other endpoints may take once one has reported its view.
pub(in crate::ctl) const STRAGGLER_WAIT: Duration = Duration::from_secs(2);

/// The cluster status according to one endpoint.
pub(in crate::ctl) struct View {
    pub(in crate::ctl) info: ClusterInfo,
    pub(in crate::ctl) response: Response,
}

pub(in crate::ctl) struct Survey<'a> {
    /// The view of the newest leader, else of one of its followers, else of the first endpoint.
    pub(in crate::ctl) best: View,
    pub(in crate::ctl) others: Vec<View>,
    /// The endpoints without a view.
    pub(in crate::ctl) silent: Vec<&'a Endpoint>,
}

/// Collects views until a healthy leader has reported its own. Fails if there is no view at all.
pub(in crate::ctl) async fn survey(remote: &Remote) -> Result<Survey<'_>, Failure> {
    let fetches = remote.endpoints.iter().enumerate();
    let mut pending: FuturesUnordered<_> =
        fetches.map(|(at, it)| async move { (at, fetch(it, remote.timeout).await) }).collect();
    let mut views = Vec::new();
    let mut failures = Vec::new();
    let mut wait = Duration::MAX;
    while let Ok(Some((at, result))) = timeout(wait, pending.next()).await {
        match result {
            Ok(view) => {
                let is_final = view.info.healthy && is_from_leader(&view.info);
                wait = wait.min(if is_final { Duration::ZERO } else { STRAGGLER_WAIT });
                views.push((at, view));
            }
            Err(failure) => failures.push((at, failure)),
        }
    }
    let is_silent = |it: &&Endpoint| views.iter().all(|(_, view)| view.response.endpoint != it.url);
    let silent = remote.endpoints.iter().filter(is_silent).collect();
    views.sort_by_key(|(at, View { info, .. })| {
        let leads = is_from_leader(info);
        let term = (leads || !info.leader.is_empty()).then_some(info.term);
        (term, leads, info.healthy, !info.known_members().is_empty(), std::cmp::Reverse(*at))
    });
    let (_, best) = views.pop().ok_or_else(|| combine(failures))?;
    Ok(Survey { best, others: views.into_iter().map(|(_, view)| view).collect(), silent })
}

async fn fetch(endpoint: &Endpoint, wait: Duration) -> Result<View, Failure> {
    let response =
        client::fetch(endpoint, CLUSTER_PATH, wait).await.map_err(Failure::NoResponse)?;
    Ok(View { info: response.data()?, response })
}

/// Whether the reporting replica considers itself the leader, with or without a quorum.
fn is_from_leader(info: &ClusterInfo) -> bool {
    info.members.iter().any(|member| member.name == info.replica && member.role == "leader")
}

/// The first rejection, or else why each endpoint did not respond.
fn combine(mut failures: Vec<(usize, Failure)>) -> Failure {
    failures.sort_by_key(|(at, _)| *at);
    let mut errors = Vec::new();
    for (_, failure) in failures {
        let Failure::NoResponse(why) = failure else { return failure };
        errors.push(why);
    }
    Failure::NoResponse(errors.join("; "))
}

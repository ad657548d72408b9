//! Changing who belongs to the cluster, and who leads it.

use std::io::Write;
use std::time::Duration;

use http::Method;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::json;
use tokio::time::{Instant, sleep};

use super::endpoint::Endpoint;
use super::invocation::Invocation;
use super::peers::{Cluster, Shut};
use super::removal::Removal;
use super::verbs::{Change, LEAD, REMOVE, What};
use super::{Done, Failure, client, table};
use crate::pb::v1;
use crate::pb::v1::change_members_request::Change as Asked;
use crate::raft::{Lane, Peer as _};

/// Pause before a change is asked for again that could not be made at that moment.
pub(super) const RETRY_PAUSE: Duration = Duration::from_millis(200);

/// Has the membership changed.
pub(super) async fn change(asked: &Invocation, change: &Change) -> Result<Done, Failure> {
    let operand = asked.operand.as_str();
    let cluster = Cluster::find(&asked.endpoints, asked.timeout).await?;
    let before = cluster.info.leader.clone();
    let endpoint = make(cluster, &asked.endpoints, asked.timeout, change, operand).await?;
    let successor = if operand.is_empty() { successor(asked, &before).await } else { None };
    let text = match successor.as_deref().unwrap_or(operand) {
        "" => change.done_bare.to_owned(),
        operand => change.done.replace("{}", operand),
    };
    if asked.json {
        return Ok(Done::well(table::json(&json!({ "done": text, "endpoint": endpoint }))));
    }
    Ok(Done::well(format!("{text}\n")))
}

/// Prints the plan, checks it, and removes one member.
pub(super) async fn remove(asked: &Invocation, out: &mut dyn Write) -> Result<Done, Failure> {
    let cluster = Cluster::find(&asked.endpoints, asked.timeout).await?;
    let plan = Removal::of_member(&cluster, cluster.member(&asked.operand)?.id);
    plan.print(asked, out);
    if asked.dry_run {
        // A real run leaves this check to the leader, whose view is newer.
        plan.check_quorum()?;
    }
    if !asked.force {
        plan.check_not_the_wrong_voter()?;
    }
    if asked.dry_run {
        return Ok(plan.dry_run(asked));
    }
    let endpoint = make(cluster, &asked.endpoints, asked.timeout, &REMOVE, &asked.operand).await?;
    let text = REMOVE.done.replace("{}", &asked.operand);
    Ok(plan.done(asked, &text, json!({ "done": text, "endpoint": endpoint })))
}

/// Who leads in the place of `before`; an endpoint may hear of it a moment later than the leader.
async fn successor(asked: &Invocation, before: &str) -> Option<String> {
    let heard = async {
        loop {
            let info = Cluster::find(&asked.endpoints, asked.timeout).await.ok()?.info;
            if info.leader != before && info.members.iter().any(|member| member.name == info.leader)
            {
                return Some(info.leader);
            }
            sleep(RETRY_PAUSE).await;
        }
    };
    tokio::time::timeout(asked.timeout, heard).await.ok().flatten()
}

/// Has another voter lead.
pub(crate) async fn transfer_lead(
    endpoints: &[Endpoint],
    timeout: Duration,
) -> Result<(), Failure> {
    let cluster = Cluster::find(endpoints, timeout).await?;
    make(cluster, endpoints, timeout, &LEAD, "").await.map(drop)
}

/// Has a change made. Who told where.
pub(super) async fn make(
    cluster: Cluster,
    endpoints: &[Endpoint],
    timeout: Duration,
    change: &Change,
    operand: &str,
) -> Result<String, Failure> {
    let changed = match wanted(&cluster, change.what, operand).await {
        Ok(wanted) => submit(&cluster, &wanted).await,
        Err(shut) => Err(shut),
    };
    match changed {
        Ok(()) => Ok(cluster.endpoint),
        Err(Shut::Failed(failure)) => Err(failure),
        // For who cannot reach the port between replicas.
        Err(Shut::Unreachable(why)) => {
            let path = path(change, operand);
            let stream = client::send_once(endpoints, Method::PUT, &path, timeout).await?;
            let response = stream.read().await.map_err(Failure::Unknown)?;
            if response.status.is_success() {
                return Ok(response.endpoint);
            }
            Err(response.to_admin_failure(&why))
        }
    }
}

/// The request of the admin API that stands for a change.
fn path(change: &Change, operand: &str) -> String {
    if operand.is_empty() {
        return change.path.to_owned();
    }
    let operand = utf8_percent_encode(operand, NON_ALPHANUMERIC);
    format!("{}?{}={operand}", change.path, change.parameter)
}

/// The change in the words of the replicas.
async fn wanted(cluster: &Cluster, what: What, operand: &str) -> Result<Asked, Shut> {
    let member = || cluster.member(operand).map(|member| member.id).map_err(Shut::Failed);
    Ok(match what {
        What::Add => Asked::Join(invited(cluster, operand).await?),
        What::Remove => Asked::Remove(member()?),
        What::Promote => Asked::Promote(member()?),
        What::FinishUpgrade => Asked::FinishUpgrade(true),
        What::Unfence => Asked::Unfence(cluster.info.fence.as_ref().map_or(0, |fence| fence.id)),
        What::Lead if operand.is_empty() => Asked::TransferLeader(0),
        What::Lead => Asked::TransferLeader(member()?),
    })
}

/// Who waits at an address to become a member.
async fn invited(cluster: &Cluster, address: &str) -> Result<v1::Member, Shut> {
    let there = cluster.connect(Lane::Control, address);
    let who = there.identify(cluster.call(), v1::IdentifyRequest::default()).await;
    let who = who.map_err(|err| {
        Shut::Unreachable(format!("no replica answers at {address} ({})", err.at_first_call()))
    })?;
    if who.initialized {
        let text = format!("{} at {address} belongs to a cluster already", who.name);
        return Err(Shut::Failed(Failure::Here(text)));
    }
    let v1::IdentifyResponse { node_id, name, address, .. } = who;
    Ok(v1::Member { node_id, name, address, ..v1::Member::default() })
}

/// Asks for a change until it is made, refused for good, or out of time.
pub(super) async fn submit(cluster: &Cluster, change: &Asked) -> Result<(), Shut> {
    let request = v1::ChangeMembersRequest { change: Some(change.clone()), ..Default::default() };
    submit_request(cluster, &request).await
}

/// The same for a request with more than the change.
pub(super) async fn submit_request(
    cluster: &Cluster,
    request: &v1::ChangeMembersRequest,
) -> Result<(), Shut> {
    // Each question may take all of that time: whoever gives up too early cannot know whether it was
    // done.
    let call = cluster.call();
    let deadline = Instant::now() + call.timeout;
    loop {
        let answer =
            cluster.ask(Lane::Control, |door| door.change_members(call, request.clone())).await?;
        if answer.refused.is_empty() {
            return Ok(());
        }
        if !answer.retry || Instant::now() + RETRY_PAUSE >= deadline {
            let (endpoint, text) = (cluster.endpoint.clone(), answer.refused);
            return Err(Shut::Failed(Failure::Refused { endpoint, text }));
        }
        sleep(RETRY_PAUSE).await;
    }
}

//! Changing who belongs to the cluster, and who leads it.

use std::collections::BTreeSet;
use std::time::Duration;

use futures_util::future::join_all;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::json;
use tokio::time::{Instant, sleep};

use super::endpoint::Endpoint;
use super::invocation::Invocation;
use super::peers::{Cluster, Member, Shut};
use super::table::field;
use super::verbs::{Change, LEAD, What};
use super::{Done, Failure, client, one_line, table};
use crate::pb::v1;
use crate::pb::v1::change_members_request::Change as Asked;
use crate::raft::{Lane, Peer as _};

/// Pause before a change is asked for again that could not be made at that moment.
const RETRY_PAUSE: Duration = Duration::from_millis(200);
/// How much longer than its clients need a replica stays out of service that is about to be removed.
const LEAVE_MARGIN: Duration = Duration::from_secs(30);

/// Has the membership changed.
pub(super) async fn change(asked: &Invocation, change: &Change) -> Result<Done, Failure> {
    let operand = asked.operand.as_str();
    let cluster = Cluster::find(&asked.endpoints, asked.timeout).await?;
    let before = field(&cluster.told, "leader");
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

/// Who leads in the place of `before`; an endpoint may hear of it a moment later than the leader.
async fn successor(asked: &Invocation, before: &str) -> Option<String> {
    let heard = async {
        loop {
            let cluster = Cluster::find(&asked.endpoints, asked.timeout).await.ok()?;
            let leader = field(&cluster.told, "leader");
            if leader != before && cluster.members().iter().any(|member| member.name == leader) {
                return Some(leader);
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
async fn make(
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
            let told = client::put(endpoints, &path, timeout).await?;
            if told.status.is_success() {
                return Ok(told.endpoint.shown);
            }
            Err(told.refused_beside(&why))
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
    Ok(v1::Member { node_id: who.node_id, name: who.name, address: who.address, voters_wanted: 0 })
}

/// Asks for a change until it is made, refused for good, or out of time.
async fn submit(cluster: &Cluster, change: &Asked) -> Result<(), Shut> {
    // Each question may take all of that time: whoever gives up too early cannot know whether it was
    // done.
    let call = cluster.call();
    let deadline = Instant::now() + call.timeout;
    loop {
        let request =
            v1::ChangeMembersRequest { change: Some(change.clone()), label: String::new() };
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

/// Has the cluster want as many voters as are named, and takes out every other member, once its clients
/// have gone elsewhere.
pub(super) async fn keep(asked: &Invocation) -> Result<Done, Failure> {
    let mut cluster = match patiently_found(asked).await {
        Err(Failure::NoAnswer(why) | Failure::NoCluster(why)) if asked.allow_absent => {
            return Ok(removed(asked, &[], &format!("nobody is there ({why})")));
        }
        found => found?,
    };
    let kept = asked.operand.split(',').map(str::trim).filter(|name| !name.is_empty());
    let kept: BTreeSet<&str> = kept.collect();
    let (stay, mut go): (Vec<Member>, Vec<Member>) =
        cluster.members().into_iter().partition(|member| kept.contains(member.name.as_str()));
    if go.is_empty() {
        let remark = want(&cluster, kept.len()).await;
        return Ok(Done { remark, ..removed(asked, &[], "nobody to remove") });
    }
    can_do_alone(&stay)
        .map_err(|text| Failure::Refused { endpoint: cluster.endpoint.clone(), text })?;
    // Whoever was removed would look for a leader in vain.
    cluster.ask_only(&stay);
    // Before anybody goes, or a learner would take the place.
    let remark = want(&cluster, kept.len()).await;
    lead_among(&cluster, &stay, &go).await;
    if leave(&cluster, &go, asked.drain + LEAVE_MARGIN).await {
        sleep(asked.drain).await;
    }
    // First those that are gone and those that do not vote: each makes the next one safer.
    go.sort_by_key(|member| (member.reachable, member.voter));
    for member in &go {
        let failure = match submit(&cluster, &Asked::Remove(member.id)).await {
            Ok(()) => continue,
            Err(Shut::Failed(failure)) => failure,
            Err(Shut::Unreachable(why)) => Failure::NoAnswer(why),
        };
        // Whoever is a member still is to serve.
        leave(&cluster, &go, Duration::ZERO).await;
        return Err(failure);
    }
    let names: Vec<String> = go.into_iter().map(|member| member.name).collect();
    Ok(Done { remark, ..removed(asked, &names, "") })
}

/// Has the cluster want so many voters. What there is to say if it does not is no failure: an older
/// version knows no such number, and nothing must keep a cluster that is down from being mended.
async fn want(cluster: &Cluster, voters: usize) -> Option<(u8, String)> {
    let voters = u32::try_from(voters).unwrap_or(u32::MAX);
    let why = match submit(cluster, &Asked::WantVoters(voters)).await {
        Ok(()) => return None,
        Err(Shut::Failed(failure)) => failure.to_string(),
        Err(Shut::Unreachable(why)) => why,
    };
    Some((
        0,
        one_line(&format!("the cluster was not told that it is to have {voters} voters: {why}")),
    ))
}

/// Whether these members could go on without others, before any of those is taken out of service.
fn can_do_alone(stay: &[Member]) -> Result<(), String> {
    let voters = stay.iter().filter(|member| member.voter);
    let (up, all) = (voters.clone().filter(|member| member.reachable).count(), voters.count());
    match (up, all) {
        (_, 0) => {
            Err("none of the members that are to stay votes: nobody would be left".to_owned())
        }
        (up, all) if up > all / 2 => Ok(()),
        (up, all) => Err(format!(
            "{up} of the {all} voters that are to stay answer: nothing would be accepted any more"
        )),
    }
}

/// The cluster, also when all endpoints are just being restarted.
async fn patiently_found(asked: &Invocation) -> Result<Cluster, Failure> {
    let deadline = Instant::now() + asked.timeout;
    loop {
        match Cluster::find(&asked.endpoints, asked.timeout).await {
            Err(Failure::NoAnswer(_) | Failure::NoCluster(_)) if Instant::now() < deadline => {
                sleep(RETRY_PAUSE).await;
            }
            found => return found,
        }
    }
}

fn removed(asked: &Invocation, names: &[String], nobody: &str) -> Done {
    if asked.json {
        return Done::well(table::json(&json!({ "removed": names })));
    }
    let text = match names {
        [] => nobody.to_owned(),
        names => format!("removed {}", names.join(", ")),
    };
    Done::well(format!("{text}\n"))
}

/// Gives the lead to a member that stays, if one that goes has it: it would pass from one to the next.
/// Where nobody takes it, each that leads gives it away when it is removed.
async fn lead_among(cluster: &Cluster, stay: &[Member], go: &[Member]) {
    let leader = field(&cluster.told, "leader");
    if go.iter().all(|member| member.name != leader) {
        return;
    }
    for member in stay.iter().filter(|member| member.reachable && member.voter) {
        if submit(cluster, &Asked::TransferLeader(member.id)).await.is_ok() {
            return;
        }
    }
}

/// Has members send their clients elsewhere for this time; none: no more. Whether any does: an older
/// version cannot.
async fn leave(cluster: &Cluster, members: &[Member], time: Duration) -> bool {
    let for_ms = u32::try_from(time.as_millis()).unwrap_or(u32::MAX);
    let asked = members.iter().filter(|member| member.reachable).map(|member| async move {
        let mut call = cluster.call();
        call.route.to = member.id;
        let there = cluster.connect(Lane::Control, &member.address);
        there.leave(call, v1::LeaveRequest { for_ms }).await.is_ok()
    });
    join_all(asked).await.contains(&true)
}

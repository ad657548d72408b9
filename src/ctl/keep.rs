//! `ctl member keep`: sets the wanted number of voters, and drains and removes all other members.

use std::collections::BTreeSet;
use std::io::Write;
use std::time::Duration;

use futures_util::future::join_all;
use serde_json::json;
use tokio::time::{Instant, sleep};

use super::invocation::Invocation;
use super::members::{RETRY_PAUSE, submit, submit_request};
use super::peers::{Cluster, Shut};
use super::removal::Removal;
use super::{Done, Failure, one_line, table};
use crate::api::cluster::Member;
use crate::pb::v1;
use crate::pb::v1::change_members_request::Change as Asked;
use crate::raft::Lane;

/// How much longer than its clients need a replica stays out of service that is about to be removed.
const LEAVE_MARGIN: Duration = Duration::from_secs(30);

/// Prints the plan, checks it, and carries it out.
pub(super) async fn keep(asked: &Invocation, out: &mut dyn Write) -> Result<Done, Failure> {
    let mut cluster = match patiently_found(asked).await {
        Err(Failure::NoAnswer(why) | Failure::NoCluster(why)) if asked.allow_absent => {
            let text = format!("nobody is there ({why})\n");
            let document = json!({ "removed": [] });
            return Ok(Done::well(if asked.json { table::json(&document) } else { text }));
        }
        found => found?,
    };
    let names = asked.operand.split(',').map(str::trim).filter(|name| !name.is_empty());
    let names: BTreeSet<&str> = names.collect();
    let plan = Removal::of_all_but(&cluster, &names);
    plan.print(asked, out);
    plan.check_quorum()?;
    if !asked.force {
        plan.check_names()?;
    }
    if asked.dry_run {
        return Ok(plan.dry_run(asked));
    }
    if plan.remove.is_empty() {
        let remark = want(&cluster, &names).await;
        return Ok(Done {
            remark,
            ..plan.done(asked, "nobody to remove", json!({ "removed": [] }))
        });
    }
    // A removed member would not find the leader.
    cluster.ask_only(&plan.keep);
    // Before any removal, or a learner would be promoted to fill the gap.
    let remark = want(&cluster, &names).await;
    drain_and_remove(&cluster, &plan, asked.drain).await?;
    let removed = plan.removed_names();
    let text = format!("removed {}", removed.join(", "));
    Ok(Done { remark, ..plan.done(asked, &text, json!({ "removed": removed })) })
}

async fn drain_and_remove(
    cluster: &Cluster,
    plan: &Removal,
    drain: Duration,
) -> Result<(), Failure> {
    lead_among(cluster, &plan.keep, &plan.remove).await;
    if leave(cluster, &plan.remove, drain + LEAVE_MARGIN).await {
        sleep(drain).await;
    }
    for member in &plan.remove {
        let failure = match submit(cluster, &Asked::Remove(member.id)).await {
            Ok(()) => continue,
            Err(Shut::Failed(failure)) => failure,
            Err(Shut::Unreachable(why)) => Failure::NoAnswer(why),
        };
        // The members that were not removed must serve again.
        leave(cluster, &plan.remove, Duration::ZERO).await;
        return Err(failure);
    }
    Ok(())
}

/// Has the cluster want so many voters. What there is to say if it does not is no failure: an older
/// version knows no such number, and nothing must keep a cluster that is down from being mended.
async fn want(cluster: &Cluster, names: &BTreeSet<&str>) -> Option<(u8, String)> {
    let voters = u32::try_from(names.len()).unwrap_or(u32::MAX);
    let request = v1::ChangeMembersRequest {
        change: Some(Asked::WantVoters(voters)),
        label: String::new(),
        keep: names.iter().map(|name| (*name).to_owned()).collect(),
    };
    let why = match submit_request(cluster, &request).await {
        Ok(()) => return None,
        Err(Shut::Failed(failure)) => failure.to_string(),
        Err(Shut::Unreachable(why)) => why,
    };
    Some((
        0,
        one_line(&format!("the cluster was not told that it is to have {voters} voters: {why}")),
    ))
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

/// Gives the lead to a member that stays, if one that goes has it: it would pass from one to the next.
/// Where nobody takes it, each that leads gives it away when it is removed.
async fn lead_among(cluster: &Cluster, stay: &[Member], go: &[Member]) {
    if go.iter().all(|member| member.name != cluster.info.leader) {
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

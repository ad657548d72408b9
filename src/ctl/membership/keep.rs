//! `ctl member keep`: sets the target voter count, then drains and removes all other members.

use std::collections::BTreeSet;
use std::io::Write;
use std::time::Duration;

use futures_util::future::join_all;
use serde_json::json;
use tokio::time::{Instant, sleep};

use super::change::{remove, submit, submit_request};
use super::removal::RemovalPlan;
use crate::api::cluster::Member;
use crate::ctl::args::Keep;
use crate::ctl::progress::{CONNECTING, Progress};
use crate::ctl::remote::failover::RETRY_PAUSE;
use crate::ctl::remote::peers::Cluster;
use crate::ctl::{Answer, Failure};
use crate::pb::v1;
use crate::pb::v1::change_members_request::Change as MemberChange;
use crate::peers::Lane;

/// How long after `--drain` a member stays unready, which leaves time to remove it.
const DRAIN_MARGIN: Duration = Duration::from_secs(30);

/// Prints the plan, checks it, and executes it.
pub(in crate::ctl) async fn keep(args: &Keep, out: &mut dyn Write) -> Result<Answer, Failure> {
    let mut cluster = match find_with_retry(args).await {
        Err(Failure::NoResponse(why) | Failure::NoCluster(why)) if args.allow_absent => {
            let text = format!("no cluster found ({why}); nothing was removed");
            return Ok(Answer::formatted(args.output, &json!({ "removed": [] }), &text));
        }
        found => found?,
    };
    let names = args.names.split(',').map(str::trim).filter(|name| !name.is_empty());
    let names: BTreeSet<&str> = names.collect();
    let plan = |cluster: &Cluster| RemovalPlan::for_all_except(cluster, &names);
    let plan = RemovalPlan::settled(&mut cluster, plan, |it| it.check_quorum(args.force)).await;
    plan.print(args.output, out);
    plan.check_quorum(args.force)?;
    if !args.force {
        plan.check_names()?;
    }
    if args.dry_run {
        return Ok(plan.dry_run(args.output));
    }
    let progress = Progress::after_output(args.output);
    progress.step("Setting the target voter count");
    let removed = plan.removed_names();
    if !removed.is_empty() {
        // Call only members that stay: a removed member could not forward to the leader.
        cluster.restrict_to(&plan.keep);
    }
    // Before any removal, or a learner would be promoted to fill the gap.
    let warning = set_target_voters(&cluster, &names).await;
    let text = if removed.is_empty() {
        "no members to remove".to_owned()
    } else {
        drain_and_remove(&cluster, &plan, args, &progress).await?;
        format!("removed {}", removed.join(", "))
    };
    let answer = plan.done(args.output, &text, json!({ "removed": removed }));
    Ok(match warning {
        Some(why) => Answer::with_notice(answer.out, 0, &why),
        None => answer,
    })
}

async fn drain_and_remove(
    cluster: &Cluster,
    plan: &RemovalPlan,
    &Keep { drain, force, .. }: &Keep,
    progress: &Progress,
) -> Result<(), Failure> {
    progress.step(&format!("Draining for {drain:?}: {}", plan.removed_names().join(", ")));
    transfer_to_kept_member(cluster, &plan.keep, &plan.remove).await;
    if set_draining(cluster, &plan.remove, drain + DRAIN_MARGIN).await {
        sleep(drain).await;
    }
    for (member, number) in plan.remove.iter().zip(1..) {
        progress.step(&format!("Removing {} ({number} of {})", member.name, plan.remove.len()));
        if let Err(failure) = remove(cluster, member.id, force).await {
            // The members that were not removed must serve again.
            set_draining(cluster, &plan.remove, Duration::ZERO).await;
            return Err(failure);
        }
    }
    Ok(())
}

/// Sets the target voter count. A failure is only returned as a warning: a cluster that is down
/// must not block the rollout that repairs it.
async fn set_target_voters(cluster: &Cluster, names: &BTreeSet<&str>) -> Option<String> {
    let voters = u32::try_from(names.len()).unwrap_or(u32::MAX);
    let request = v1::ChangeMembersRequest {
        change: Some(MemberChange::WantVoters(voters)),
        keep: names.iter().map(|name| (*name).to_owned()).collect(),
        ..Default::default()
    };
    let why = match submit_request(cluster, &request).await {
        Ok(()) => return None,
        Err(Failure::NoResponse(why)) => why,
        Err(failure) => failure.to_string(),
    };
    Some(format!("failed to set the target voter count to {voters}: {why}"))
}

/// Finds the cluster, retrying until `--timeout` in case all endpoints are restarting.
async fn find_with_retry(args: &Keep) -> Result<Cluster, Failure> {
    let _progress = Progress::start(args.output, CONNECTING);
    let deadline = Instant::now() + args.remote.timeout;
    loop {
        match Cluster::find(&args.remote.endpoints, args.remote.timeout).await {
            Err(Failure::NoResponse(_) | Failure::NoCluster(_)) if Instant::now() < deadline => {
                sleep(RETRY_PAUSE).await;
            }
            found => return found,
        }
    }
}

/// Moves leadership to a member that stays, so that it does not pass between those being removed.
/// If no transfer succeeds, each leader transfers leadership when it is removed.
async fn transfer_to_kept_member(cluster: &Cluster, keep: &[Member], remove: &[Member]) {
    if remove.iter().all(|member| member.name != cluster.info.leader) {
        return;
    }
    for member in keep.iter().filter(|member| member.reachable && member.voter) {
        if submit(cluster, MemberChange::TransferLeader(member.id)).await.is_ok() {
            return;
        }
    }
}

/// Makes members report unready for `duration`; zero cancels that. Returns whether any member
/// accepted the request.
async fn set_draining(cluster: &Cluster, members: &[Member], duration: Duration) -> bool {
    let for_ms = u32::try_from(duration.as_millis()).unwrap_or(u32::MAX);
    let requests = members.iter().filter(|member| member.reachable).map(|member| async move {
        let mut call = cluster.call();
        call.route.to = member.id;
        let peer = cluster.connect(Lane::Control, &member.address);
        peer.leave(call, v1::LeaveRequest { for_ms }).await.is_ok()
    });
    join_all(requests).await.contains(&true)
}

//! `ctl member add`, `remove` and `promote`, and `ctl leader transfer`.

use std::io::Write;

use serde_json::json;
use tokio::time::sleep;

use super::change::Change;
use super::removal::RemovalPlan;
use crate::ctl::args::{Online, Remove};
use crate::ctl::progress::{CONNECTING, Progress};
use crate::ctl::remote::failover::RETRY_PAUSE;
use crate::ctl::remote::peers::Cluster;
use crate::ctl::{Answer, Failure};

/// Runs `ctl member add`, `ctl member promote` or `ctl leader transfer`.
pub(in crate::ctl) async fn change(args: &Online, change: Change<'_>) -> Result<Answer, Failure> {
    let progress = Progress::start(args.output, CONNECTING);
    let cluster = Cluster::find(&args.remote.endpoints, args.remote.timeout).await?;
    progress.step(&change.step());
    let endpoint = change.execute(&cluster).await?;
    let text = match change {
        Change::TransferLeader(None) => {
            Change::TransferLeader(next_leader(args, &cluster.info.leader).await.as_deref()).done()
        }
        _ => change.done(),
    };
    Ok(Answer::formatted(args.output, &json!({ "done": text, "endpoint": endpoint }), &text))
}

/// Prints the plan, checks it, and removes one member.
pub(in crate::ctl) async fn remove(args: &Remove, out: &mut dyn Write) -> Result<Answer, Failure> {
    let progress = Progress::start(args.output, CONNECTING);
    let mut cluster = Cluster::find(&args.remote.endpoints, args.remote.timeout).await?;
    let id = cluster.member(&args.member)?.id;
    let check = |plan: &RemovalPlan| {
        plan.check_quorum(args.force)?;
        if args.force { Ok(()) } else { plan.check_not_the_wrong_voter() }
    };
    let plan =
        RemovalPlan::settled(&mut cluster, |it| RemovalPlan::for_member(it, id), check).await;
    drop(progress);
    plan.print(args.output, out);
    check(&plan)?;
    if args.dry_run {
        return Ok(plan.dry_run(args.output));
    }
    let progress = Progress::after_output(args.output);
    let change = Change::Remove { member: &args.member, force: args.force };
    progress.step(&change.step());
    let endpoint = change.execute(&cluster).await?;
    let text = change.done();
    Ok(plan.done(args.output, &text, json!({ "done": text, "endpoint": endpoint })))
}

/// Waits for a leader other than `before`: an endpoint may learn of it shortly after the transfer.
async fn next_leader(args: &Online, before: &str) -> Option<String> {
    let new_leader = async {
        loop {
            let info = Cluster::find(&args.remote.endpoints, args.remote.timeout).await.ok()?.info;
            if info.leader != before && info.members.iter().any(|member| member.name == info.leader)
            {
                return Some(info.leader);
            }
            sleep(RETRY_PAUSE).await;
        }
    };
    tokio::time::timeout(args.remote.timeout, new_leader).await.ok().flatten()
}

//! Membership changes and leadership transfers, over the peer port or else the admin API.

use std::io::Write;
use std::time::Duration;

use http::Method;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::json;
use tokio::time::{Instant, sleep};

use super::change::{ChangeKind, ClusterChange, REMOVE, TRANSFER_LEADER};
use super::removal::RemovalPlan;
use crate::client::Endpoint;
use crate::ctl::args::{Online, Remove};
use crate::ctl::progress::Progress;
use crate::ctl::remote::failover::{admin_failure, send_once};
use crate::ctl::remote::peers::{Cluster, PeerError};
use crate::ctl::{Failure, Output, table};
use crate::pb::v1;
use crate::pb::v1::change_members_request::Change as MemberChange;
use crate::raft::{Lane, Peer as _};

/// The delay before retrying a change that was rejected temporarily.
pub(in crate::ctl) const RETRY_PAUSE: Duration = Duration::from_millis(200);
/// The progress text while [`Cluster::find`] runs.
pub(in crate::ctl) const CONNECTING: &str = "Connecting to the cluster";

/// Runs `ctl member add`, `ctl member promote` or `ctl leader transfer`.
pub(in crate::ctl) async fn change(
    args: &Online,
    change: &ClusterChange,
    operand: &str,
) -> Result<Output, Failure> {
    let progress = Progress::start(args.output, CONNECTING);
    let cluster = Cluster::find(&args.remote.endpoints, args.remote.timeout).await?;
    progress.step(&step(change.kind, operand));
    let before = cluster.info.leader.clone();
    let endpoint =
        execute(cluster, &args.remote.endpoints, args.remote.timeout, change, operand).await?;
    let next_leader = if operand.is_empty() { next_leader(args, &before).await } else { None };
    let text = match next_leader.as_deref().unwrap_or(operand) {
        "" => change.message_without_operand.to_owned(),
        operand => change.message.replace("{}", operand),
    };
    if args.output.json {
        return Ok(Output::ok(table::json(&json!({ "done": text, "endpoint": endpoint }))));
    }
    Ok(Output::ok(format!("{text}\n")))
}

/// Prints the plan, checks it, and removes one member.
pub(in crate::ctl) async fn remove(args: &Remove, out: &mut dyn Write) -> Result<Output, Failure> {
    let progress = Progress::start(args.output, CONNECTING);
    let cluster = Cluster::find(&args.remote.endpoints, args.remote.timeout).await?;
    drop(progress);
    let plan = RemovalPlan::for_member(&cluster, cluster.member(&args.member)?.id);
    plan.print(args.output, out);
    if args.dry_run {
        // A real run leaves this check to the leader, whose view is newer.
        plan.check_quorum()?;
    }
    if !args.force {
        plan.check_not_the_wrong_voter()?;
    }
    if args.dry_run {
        return Ok(plan.dry_run(args.output));
    }
    let progress = Progress::after_output(args.output);
    progress.step(&step(ChangeKind::Remove, &args.member));
    let endpoint =
        execute(cluster, &args.remote.endpoints, args.remote.timeout, &REMOVE, &args.member)
            .await?;
    let text = REMOVE.message.replace("{}", &args.member);
    Ok(plan.done(args.output, &text, json!({ "done": text, "endpoint": endpoint })))
}

/// The progress text of a change.
pub(in crate::ctl) fn step(kind: ChangeKind, operand: &str) -> String {
    match kind {
        ChangeKind::Add => format!("Adding {operand}"),
        ChangeKind::Remove => format!("Removing {operand}"),
        ChangeKind::Promote => format!("Promoting {operand}"),
        ChangeKind::TransferLeader if operand.is_empty() => "Transferring leadership".to_owned(),
        ChangeKind::TransferLeader => format!("Transferring leadership to {operand}"),
        ChangeKind::FinishUpgrade => "Finishing the upgrade".to_owned(),
        ChangeKind::Unfence => format!("Lifting the fence of {operand}"),
    }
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

/// Transfers leadership to any other voter.
pub(crate) async fn transfer_leadership(
    endpoints: &[Endpoint],
    timeout: Duration,
) -> Result<(), Failure> {
    let cluster = Cluster::find(endpoints, timeout).await?;
    execute(cluster, endpoints, timeout, &TRANSFER_LEADER, "").await.map(drop)
}

/// Executes a change. Returns the URL of the endpoint that was used.
pub(in crate::ctl) async fn execute(
    cluster: Cluster,
    endpoints: &[Endpoint],
    timeout: Duration,
    change: &ClusterChange,
    operand: &str,
) -> Result<String, Failure> {
    let changed = match peer_change(&cluster, change.kind, operand).await {
        Ok(peer_change) => submit(&cluster, &peer_change).await,
        Err(err) => Err(err),
    };
    match changed {
        Ok(()) => Ok(cluster.endpoint),
        Err(PeerError::Failed(failure)) => Err(failure),
        // The peer port is unreachable: fall back to the admin API.
        Err(PeerError::Unreachable(why)) => {
            let path = path(change, operand);
            let stream = send_once(endpoints, Method::PUT, &path, timeout).await?;
            let response =
                stream.read().await.map_err(|err| Failure::UnknownOutcome(err.to_string()))?;
            if response.status.is_success() {
                return Ok(response.endpoint);
            }
            Err(admin_failure(&response, &why))
        }
    }
}

/// The admin API path and query for a change.
fn path(change: &ClusterChange, operand: &str) -> String {
    if operand.is_empty() {
        return change.path.to_owned();
    }
    let operand = utf8_percent_encode(operand, NON_ALPHANUMERIC);
    format!("{}?{}={operand}", change.path, change.parameter)
}

/// Converts a change to its peer protocol form.
async fn peer_change(
    cluster: &Cluster,
    kind: ChangeKind,
    operand: &str,
) -> Result<MemberChange, PeerError> {
    let member = || cluster.member(operand).map(|member| member.id).map_err(PeerError::Failed);
    Ok(match kind {
        ChangeKind::Add => MemberChange::Join(identify_joiner(cluster, operand).await?),
        ChangeKind::Remove => MemberChange::Remove(member()?),
        ChangeKind::Promote => MemberChange::Promote(member()?),
        ChangeKind::FinishUpgrade => MemberChange::FinishUpgrade(true),
        ChangeKind::Unfence => {
            MemberChange::Unfence(cluster.info.waiting.as_ref().map_or(0, |waiting| waiting.id))
        }
        ChangeKind::TransferLeader if operand.is_empty() => MemberChange::TransferLeader(0),
        ChangeKind::TransferLeader => MemberChange::TransferLeader(member()?),
    })
}

/// Identifies the replica at `address`, which must not belong to a cluster yet.
async fn identify_joiner(cluster: &Cluster, address: &str) -> Result<v1::Member, PeerError> {
    let peer = cluster.connect(Lane::Control, address);
    let identity = peer.identify(cluster.call(), v1::IdentifyRequest::default()).await;
    let identity = identity.map_err(|err| {
        let why = err.describe_first_call();
        PeerError::Unreachable(format!("no replica responds at {address} ({why})"))
    })?;
    if identity.initialized {
        let text = format!(
            "{} at {address} already belongs to a cluster; only a replica with an empty data \
             directory can be added",
            identity.name
        );
        return Err(PeerError::Failed(Failure::Local(text)));
    }
    let v1::IdentifyResponse { node_id, name, address, .. } = identity;
    Ok(v1::Member { node_id, name, address, ..v1::Member::default() })
}

/// Submits a change, retrying temporary rejections until the timeout.
pub(in crate::ctl) async fn submit(
    cluster: &Cluster,
    change: &MemberChange,
) -> Result<(), PeerError> {
    let request = v1::ChangeMembersRequest { change: Some(change.clone()), ..Default::default() };
    submit_request(cluster, &request).await
}

/// Like [`submit`], but takes a complete request.
pub(super) async fn submit_request(
    cluster: &Cluster,
    request: &v1::ChangeMembersRequest,
) -> Result<(), PeerError> {
    // Each attempt gets the full timeout: giving up early would leave the outcome unknown.
    let call = cluster.call();
    let deadline = Instant::now() + call.timeout;
    loop {
        let response =
            cluster.send(Lane::Control, |peer| peer.change_members(call, request.clone())).await?;
        if response.refused.is_empty() {
            return Ok(());
        }
        if !response.retry || Instant::now() + RETRY_PAUSE >= deadline {
            return Err(PeerError::Failed(Failure::rejected(&cluster.endpoint, response.refused)));
        }
        sleep(RETRY_PAUSE).await;
    }
}

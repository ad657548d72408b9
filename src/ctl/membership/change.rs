//! The changes that `ctl` can request of a cluster, over the peer port or else the admin API.

use std::time::Duration;

use http::Method;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use tokio::time::{Instant, sleep};

use crate::client::Endpoint;
use crate::ctl::Failure;
use crate::ctl::remote::failover::{RETRY_PAUSE, admin_failure, send_once};
use crate::ctl::remote::peers::Cluster;
use crate::pb::v1;
use crate::pb::v1::change_members_request::Change as MemberChange;
use crate::peers::{Lane, Peer as _};

/// A change to the cluster. Its operand is an address for `Add`, and otherwise a member's name or id.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Change<'a> {
    Add(&'a str),
    Remove {
        member: &'a str,
        force: bool,
    },
    Promote(&'a str),
    /// Without a member, to any other voter.
    TransferLeader(Option<&'a str>),
    FinishUpgrade,
    /// Of the replica that has reported the cluster status.
    Unfence(&'a str),
    /// Makes a member silent for this many milliseconds, or else makes it exit.
    Fault(&'a str, Option<u64>),
}

impl Change<'_> {
    /// The progress text.
    pub(super) fn step(self) -> String {
        match self {
            Change::Add(address) => format!("Adding {address}"),
            Change::Remove { member, .. } => format!("Removing {member}"),
            Change::Promote(member) => format!("Promoting {member}"),
            Change::TransferLeader(None) => "Transferring leadership".to_owned(),
            Change::TransferLeader(Some(member)) => format!("Transferring leadership to {member}"),
            Change::FinishUpgrade => "Finishing the upgrade".to_owned(),
            Change::Fault(member, _) => format!("Stopping {member}"),
            Change::Unfence(replica) => format!("Lifting the fence of {replica}"),
        }
    }

    /// The success message.
    pub(super) fn done(self) -> String {
        match self {
            Change::Add(address) => {
                format!("added {address}: it becomes a voter once it has caught up")
            }
            Change::Remove { member, .. } => format!("removed {member}"),
            Change::Promote(member) => format!("{member} is a voter"),
            Change::TransferLeader(member) => {
                format!("{} leads", member.unwrap_or("another voter"))
            }
            Change::FinishUpgrade => "the upgrade has finished".to_owned(),
            Change::Fault(member, _) => format!("stopped {member}"),
            Change::Unfence(replica) => format!("lifted the fence of {replica}"),
        }
    }

    /// Executes the change in the cluster at these endpoints.
    pub(crate) async fn request(self, at: &[Endpoint], timeout: Duration) -> Result<(), Failure> {
        self.execute(&Cluster::find(at, timeout).await?).await.map(drop)
    }

    /// Executes the change. Returns the URL of the endpoint that was used.
    pub(super) async fn execute(self, cluster: &Cluster) -> Result<String, Failure> {
        let why = match self.over_peer_port(cluster).await {
            Err(Failure::NoResponse(why)) => why,
            result => return result.map(|()| cluster.endpoint.clone()),
        };
        let path = format!("/api/v1/admin/{}", self.admin_path());
        let stream = send_once(&cluster.endpoints, Method::PUT, &path, cluster.timeout).await?;
        let response =
            stream.read().await.map_err(|err| Failure::UnknownOutcome(err.to_string()))?;
        if response.status.is_success() {
            Ok(response.endpoint)
        } else {
            Err(admin_failure(&response, &why))
        }
    }

    async fn over_peer_port(self, cluster: &Cluster) -> Result<(), Failure> {
        let change = match self {
            Change::Add(address) => MemberChange::Join(identify_joiner(cluster, address).await?),
            Change::Remove { member, force } => {
                return remove(cluster, cluster.member(member)?.id, force).await;
            }
            Change::Promote(member) => MemberChange::Promote(cluster.member(member)?.id),
            Change::TransferLeader(None) => MemberChange::TransferLeader(0),
            Change::TransferLeader(Some(member)) => {
                MemberChange::TransferLeader(cluster.member(member)?.id)
            }
            Change::FinishUpgrade => MemberChange::FinishUpgrade(true),
            Change::Fault(member, silence_ms) => {
                MemberChange::Fault(v1::Fault { node_id: cluster.member(member)?.id, silence_ms })
            }
            Change::Unfence(_) => {
                MemberChange::Unfence(cluster.info.waiting.as_ref().map_or(0, |waiting| waiting.id))
            }
        };
        submit(cluster, change).await
    }

    fn admin_path(self) -> String {
        let encode = |operand| utf8_percent_encode(operand, NON_ALPHANUMERIC);
        match self {
            Change::Add(address) => format!("member/add?address={}", encode(address)),
            Change::Remove { member, force } => format!(
                "member/remove?member={}{}",
                encode(member),
                if force { "&force=true" } else { "" }
            ),
            Change::Promote(member) => format!("member/promote?member={}", encode(member)),
            Change::TransferLeader(None) => "leader/transfer".to_owned(),
            Change::TransferLeader(Some(member)) => {
                format!("leader/transfer?member={}", encode(member))
            }
            Change::FinishUpgrade => "upgrade/finish".to_owned(),
            Change::Fault(member, None) => format!("member/crash?member={}", encode(member)),
            Change::Fault(member, Some(ms)) => {
                format!("member/silence?member={}&duration={ms}ms", encode(member))
            }
            Change::Unfence(_) => "unfence".to_owned(),
        }
    }
}

/// Identifies the replica at `address`, which must not belong to a cluster yet.
async fn identify_joiner(cluster: &Cluster, address: &str) -> Result<v1::Member, Failure> {
    let peer = cluster.connect(Lane::Control, address);
    let identity = peer.identify(cluster.call(), v1::IdentifyRequest::default()).await;
    let identity = identity.map_err(|err| {
        let why = err.describe_first_call();
        Failure::NoResponse(format!("no replica responds at {address} ({why})"))
    })?;
    if identity.initialized {
        let text = format!(
            "{} at {address} already belongs to a cluster; only a replica with an empty data \
             directory can be added",
            identity.name
        );
        return Err(Failure::Local(text));
    }
    let v1::IdentifyResponse { node_id, name, address, .. } = identity;
    Ok(v1::Member { node_id, name, address, ..v1::Member::default() })
}

/// Submits a change, retrying temporary rejections until the timeout.
pub(in crate::ctl) async fn submit(cluster: &Cluster, change: MemberChange) -> Result<(), Failure> {
    let request = v1::ChangeMembersRequest { change: Some(change), ..Default::default() };
    submit_request(cluster, &request).await
}

pub(super) async fn remove(cluster: &Cluster, id: u64, force: bool) -> Result<(), Failure> {
    let change = Some(MemberChange::Remove(id));
    submit_request(cluster, &v1::ChangeMembersRequest { change, force, ..Default::default() }).await
}

/// Like [`submit`], but takes a complete request.
pub(super) async fn submit_request(
    cluster: &Cluster,
    request: &v1::ChangeMembersRequest,
) -> Result<(), Failure> {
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
            return Err(Failure::rejected(&cluster.endpoint, response.refused));
        }
        sleep(RETRY_PAUSE).await;
    }
}

//! The client of the peer port, which changes members and exports snapshots without the admin API.
//! Its addresses come from the cluster status of an HTTP endpoint.

use std::time::Duration;

use http::StatusCode;

use crate::api::cluster::{CLUSTER_PATH, ClusterInfo, Member};
use crate::client::{self, Endpoint};
use crate::ctl::Failure;
use crate::ctl::table::cell;
use crate::grpc::Connection;
use crate::pb::v1;
use crate::peers::{Call, CallError, Lane, Peer as _, ResponseFuture, Route};
use crate::tls::peers::PeerCredentials;

/// A cluster as reported by one replica, and a client of its peer ports.
pub(in crate::ctl) struct Cluster {
    pub(in crate::ctl) info: ClusterInfo,
    /// The URL of the reporting endpoint, for messages.
    pub(in crate::ctl) endpoint: String,
    /// The endpoints to call if the peer port is unreachable.
    pub(in crate::ctl) endpoints: Vec<Endpoint>,
    /// The peer addresses to try, the leader's first.
    peer_addrs: Vec<String>,
    credentials: Option<PeerCredentials>,
    /// The timeout of each call.
    pub(in crate::ctl) timeout: Duration,
}

impl Cluster {
    /// Fetches the cluster status from the first endpoint that responds and belongs to a cluster.
    pub(in crate::ctl) async fn find(
        endpoints: &[Endpoint],
        timeout: Duration,
    ) -> Result<Self, Failure> {
        let mut errors = Vec::new();
        let mut waiting = Vec::new();
        for endpoint in endpoints {
            match client::fetch(endpoint, CLUSTER_PATH, timeout).await {
                Ok(response) if response.status == StatusCode::SERVICE_UNAVAILABLE => {
                    errors.push(format!("{}: {}", endpoint.url, response.first_line()));
                }
                Ok(response) => {
                    let info: ClusterInfo = response.data()?;
                    info.check_version().map_err(|why| Failure::rejected(&endpoint.url, why))?;
                    if !info.members.is_empty() {
                        let cluster = Cluster::new(info, endpoint, timeout);
                        return Ok(Cluster { endpoints: endpoints.to_vec(), ..cluster });
                    }
                    waiting.push(format!("{}: {}", endpoint.url, cell(info.waits_for)));
                }
                Err(why) => errors.push(why),
            }
        }
        if waiting.is_empty() {
            return Err(Failure::NoResponse(errors.join("; ")));
        }
        waiting.append(&mut errors);
        Err(Failure::NoCluster(waiting.join("; ")))
    }

    pub(in crate::ctl) fn new(
        info: ClusterInfo,
        endpoint: &Endpoint,
        timeout: Duration,
    ) -> Cluster {
        let peer_addrs = match &info.socket {
            Some(socket) => vec![format!("unix:{socket}")],
            None => peer_addrs(&info),
        };
        let credentials = endpoint.access.peer_credentials.clone();
        let endpoints = vec![endpoint.clone()];
        let endpoint = endpoint.url.clone();
        Cluster { info, endpoint, endpoints, peer_addrs, credentials, timeout }
    }

    /// Returns a connection to the peer port at `address`.
    pub(in crate::ctl) fn connect(&self, lane: Lane, address: &str) -> Connection {
        Connection::for_tool(lane, address, self.credentials.as_ref())
    }

    /// Restricts later calls to the reachable ones of `members`.
    pub(in crate::ctl) fn restrict_to(&mut self, members: &[Member]) {
        let members = members.iter().filter(|member| member.reachable);
        self.peer_addrs = members.map(|member| member.address.clone()).collect();
    }

    /// Restricts later calls to the replica that reported the cluster status.
    pub(in crate::ctl) fn restrict_to_endpoint(&mut self) {
        let others = self.info.members.iter().filter(|member| member.name != self.info.replica);
        self.peer_addrs.retain(|address| others.clone().all(|other| other.address != *address));
    }

    /// Finds a member by name or id. Fails unless exactly one matches.
    pub(in crate::ctl) fn member(&self, name_or_id: &str) -> Result<&Member, Failure> {
        let rejected = |text: String| Failure::rejected(&self.endpoint, text);
        let members = self.info.members.iter();
        let names: Vec<_> = members.clone().map(|member| member.name.as_str()).collect();
        let is_match = |member: &&Member| {
            member.name == name_or_id || format!("{:016x}", member.id) == name_or_id
        };
        let mut matching = members.filter(is_match);
        match (matching.next(), matching.next()) {
            (Some(one), None) => Ok(one),
            (None, _) => Err(rejected(format!(
                "{name_or_id}: no member has this name or id; the members are: {}",
                names.join(", ")
            ))),
            _ => Err(rejected(format!("{name_or_id}: several members have this name; use an id"))),
        }
    }

    /// The route and timeout for a call to any replica of this cluster.
    pub(in crate::ctl) fn call(&self) -> Call {
        let cluster = u128::from_str_radix(&self.info.cluster_id, 16).unwrap_or(0).to_be_bytes();
        let route = Route { cluster, ..Route::default() };
        Call { route, timeout: self.timeout }
    }

    /// Sends a request to the first replica that can be reached. Only after [`Failure::NoResponse`],
    /// when no replica has accepted it, may the caller fall back to the admin API.
    pub(in crate::ctl) async fn send<T>(
        &self,
        lane: Lane,
        send: impl Fn(&Connection) -> ResponseFuture<T>,
    ) -> Result<T, Failure> {
        let mut errors = Vec::new();
        for address in &self.peer_addrs {
            let peer = self.connect(Lane::Control, address);
            // Probe first: if this fails, the request was not sent and can safely go to the next replica.
            if let Err(err) = peer.identify(self.call(), v1::IdentifyRequest::default()).await {
                errors.push(format!("{address}: {err}"));
                continue;
            }
            let peer = if lane == Lane::Control { peer } else { self.connect(lane, address) };
            match send(&peer).await {
                Ok(response) => return Ok(response),
                Err(
                    CallError::Unreachable(text)
                    | CallError::NotListening(text)
                    | CallError::Refused(text),
                ) => errors.push(format!("{address}: {text}")),
                Err(err @ CallError::OlderVersion) => errors.push(format!("{address}: {err}")),
                Err(err @ (CallError::Lost(_) | CallError::Timeout)) => {
                    return Err(Failure::UnknownOutcome(format!("{address}: {err}")));
                }
                Err(CallError::Failed(text)) => return Err(Failure::rejected(address, text)),
            }
        }
        if errors.is_empty() {
            errors.push("no replica reported a peer address".to_owned());
        }
        let why = errors.join("; ");
        Err(Failure::NoResponse(format!("the peer port is unreachable ({why})")))
    }
}

/// The peer addresses of the reachable members, the leader's first.
fn peer_addrs(info: &ClusterInfo) -> Vec<String> {
    let mut members: Vec<&Member> = info.members.iter().collect();
    members.retain(|member| member.reachable && !member.address.is_empty());
    members.sort_by_key(|member| member.name != info.leader);
    // A waiting replica lists no members.
    let waiting = info.waiting.as_ref().map(|waiting| &waiting.address);
    members.into_iter().map(|member| &member.address).chain(waiting).cloned().collect()
}

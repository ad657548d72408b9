//! The way to the port between replicas, which changes members and hands out what is stored without
//! the admin API: whoever serves clients says where it is.

use std::time::Duration;

use http::StatusCode;

use super::endpoint::Endpoint;
use super::table::cell;
use super::{Failure, client};
use crate::api::cluster::{CLUSTER_PATH, ClusterInfo, Member};
use crate::grpc::Connection;
use crate::pb::v1;
use crate::raft::{Answer, Call, CallError, Lane, Peer as _, Route};
use crate::tls::peers::Proof;

/// A cluster, as one of its replicas tells.
pub(super) struct Cluster {
    pub(super) info: ClusterInfo,
    /// Who told it, for people.
    pub(super) endpoint: String,
    id: [u8; 16],
    /// Where its replicas listen for each other, the leader first.
    doors: Vec<String>,
    /// What opens them.
    proof: Option<Proof>,
    /// How long each may take to answer.
    timeout: Duration,
}

/// Why nothing was done by this way.
pub(super) enum Shut {
    /// Nobody was asked, even, for this reason: there may be another way.
    Unreachable(String),
    /// Somebody was.
    Failed(Failure),
}

impl Cluster {
    /// Asks one endpoint after the other for its cluster. One that has none yet is passed over.
    pub(super) async fn find(
        endpoints: &[Endpoint],
        timeout: Duration,
    ) -> Result<Cluster, Failure> {
        let (mut silent, mut waiting) = (Vec::new(), Vec::new());
        for endpoint in endpoints {
            let answer = match client::fetch(endpoint, CLUSTER_PATH, timeout).await {
                Ok(answer) if answer.status == StatusCode::SERVICE_UNAVAILABLE => {
                    silent.push(format!("{}: {}", endpoint.shown, answer.first_line()));
                    continue;
                }
                Ok(answer) => answer,
                Err(why) => {
                    silent.push(why);
                    continue;
                }
            };
            let info: ClusterInfo = answer.data()?;
            if !info.members.is_empty() {
                return Ok(Cluster::of(info, endpoint, timeout));
            }
            waiting.push(format!("{}: {}", endpoint.shown, cell(info.waits_for)));
        }
        if waiting.is_empty() {
            return Err(Failure::NoAnswer(silent.join("; ")));
        }
        waiting.append(&mut silent);
        Err(Failure::NoCluster(waiting.join("; ")))
    }

    pub(super) fn of(info: ClusterInfo, endpoint: &Endpoint, timeout: Duration) -> Cluster {
        let id = u128::from_str_radix(&info.cluster_id, 16).unwrap_or(0).to_be_bytes();
        let doors = match &info.socket {
            Some(socket) => vec![format!("unix:{socket}")],
            None => doors(&info),
        };
        let proof = endpoint.access.proof.clone();
        Cluster { info, endpoint: endpoint.shown.clone(), id, doors, proof, timeout }
    }

    /// A connection to the port between replicas at this address.
    pub(super) fn connect(&self, lane: Lane, address: &str) -> Connection {
        Connection::of_tool(lane, address, self.proof.as_ref())
    }

    /// Asks these members only from now on.
    pub(super) fn ask_only(&mut self, members: &[Member]) {
        let members = members.iter().filter(|member| member.reachable);
        self.doors = members.map(|member| member.address.clone()).collect();
    }

    /// Asks only the replica that described the cluster from now on.
    pub(super) fn ask_only_the_endpoint(&mut self) {
        let others = self.info.members.iter().filter(|member| member.name != self.info.replica);
        self.doors.retain(|door| others.clone().all(|other| other.address != *door));
    }

    /// The one member of that name or id.
    pub(super) fn member(&self, wanted: &str) -> Result<&Member, Failure> {
        let refused = |text| Failure::Refused { endpoint: self.endpoint.clone(), text };
        let members = self.info.members.iter();
        let names: Vec<_> = members.clone().map(|member| member.name.as_str()).collect();
        let is_wanted =
            |member: &&Member| member.name == wanted || format!("{:016x}", member.id) == wanted;
        let mut matching = members.filter(is_wanted);
        match (matching.next(), matching.next()) {
            (Some(one), None) => Ok(one),
            (None, _) => Err(refused(format!(
                "{wanted}: no member has this name or id; there are: {}",
                names.join(", ")
            ))),
            _ => Err(refused(format!("{wanted}: several members have this name; use an id"))),
        }
    }

    /// How a call to whoever is there is made.
    pub(super) fn call(&self) -> Call {
        let route = Route { cluster: self.id, ..Route::default() };
        Call { route, timeout: self.timeout }
    }

    /// Asks one replica after the other, until one can be reached.
    pub(super) async fn ask<T>(
        &self,
        lane: Lane,
        question: impl Fn(&Connection) -> Answer<T>,
    ) -> Result<T, Shut> {
        let mut silent = Vec::new();
        for door in &self.doors {
            let there = self.connect(Lane::Control, door);
            // Whoever does not even say who it is has not done what it was asked for either.
            if let Err(err) = there.identify(self.call(), v1::IdentifyRequest::default()).await {
                silent.push(format!("{door}: {err}"));
                continue;
            }
            let there = if lane == Lane::Control { there } else { self.connect(lane, door) };
            let failure = match question(&there).await {
                Ok(answer) => return Ok(answer),
                Err(CallError::Unreachable(text) | CallError::Refused(text)) => {
                    silent.push(format!("{door}: {text}"));
                    continue;
                }
                Err(err @ (CallError::Lost(_) | CallError::Timeout)) => {
                    Failure::Unknown(format!("{door}: {err}"))
                }
                Err(CallError::Failed(text)) => Failure::Refused { endpoint: door.clone(), text },
            };
            return Err(Shut::Failed(failure));
        }
        if silent.is_empty() {
            silent.push("no replica says where it is".to_owned());
        }
        let why = silent.join("; ");
        Err(Shut::Unreachable(format!("the port between replicas is out of reach ({why})")))
    }
}

/// Where the replicas are that answer, the leader first.
fn doors(info: &ClusterInfo) -> Vec<String> {
    let mut members: Vec<&Member> = info.members.iter().collect();
    members.retain(|member| member.reachable && !member.address.is_empty());
    members.sort_by_key(|member| member.name != info.leader);
    // A fenced replica lists no members.
    let own = info.fence.as_ref().map(|fence| &fence.address);
    members.into_iter().map(|member| &member.address).chain(own).cloned().collect()
}

//! Probes the peers with `Identify`, and enters their responses into the peer table.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, OnceLock};

use futures_util::FutureExt as _;
use futures_util::future::{join, join_all};
use tokio::time::Instant;
use tokio_util::task::AbortOnDropHandle;

use crate::limits::PEER_CONNECTIONS_MAX;
use crate::pb::v1;
use crate::raft::state::machine::Machine;
use crate::raft::timings::{PROBE_TIMEOUT, ROUND_TRIP_TIMEOUT};
use crate::raft::transport::{Call, CallError, Lane, Route, Transport};
use crate::raft::types::{Membership, convert};
use crate::time::clock::Clock;

use super::connections::Peers;
use super::info::{Contact, Mismatch, PeerInfo};
use super::member::Asked;
use super::resolve::{Target, resolve, spare_addresses};
use super::round::{Cause, Round, Silent};
use super::table::PeerTable;

/// Addresses that are probed besides those of members; half of the connections stay for Raft.
const ADDRESSES_MAX: usize = PEER_CONNECTIONS_MAX / 2;

/// What a probe uses of a running Raft.
pub(in crate::raft) struct Live<'a> {
    pub(in crate::raft) connections: &'a Peers,
    pub(in crate::raft) machine: &'a Machine,
    pub(in crate::raft) clock: &'a Clock,
    pub(in crate::raft) committed: u64,
}

/// One probe of all peers.
pub(in crate::raft) struct Probe<'a> {
    /// This replica, as it is sent and as it is read.
    pub(in crate::raft) sender: v1::IdentifyResponse,
    pub(in crate::raft) me: PeerInfo,
    /// Whether to resolve names again and to compare logs.
    pub(in crate::raft) is_full: bool,
    pub(in crate::raft) live: Option<Live<'a>>,
}

/// What was heard at an address.
struct Heard {
    /// As it was configured.
    name: String,
    address: String,
    is_listed: bool,
    result: Result<PeerInfo, Cause>,
}

/// The only caller of `Identify` in a replica, apart from `member add`.
pub(in crate::raft) struct Prober {
    transport: Arc<dyn Transport>,
    table: Arc<PeerTable>,
    /// `--cluster.join`.
    join: Vec<String>,
    /// Where other members have the members: a copy of a disk may have announced another address.
    hearsay: BTreeSet<String>,
    /// The processes that answered the last probe.
    answered: Vec<u64>,
    resolved: Vec<Target>,
    /// A slow DNS server must not delay the probes of members.
    resolving: Option<AbortOnDropHandle<Vec<Target>>>,
}

impl Prober {
    pub(in crate::raft) fn new(
        transport: Arc<dyn Transport>,
        table: Arc<PeerTable>,
        join: Vec<String>,
    ) -> Prober {
        let (hearsay, answered, resolved) = (BTreeSet::new(), Vec::new(), Vec::new());
        Prober { transport, table, join, hearsay, answered, resolved, resolving: None }
    }

    /// Remembers where the replicas of a cluster are, and where they have its members.
    pub(in crate::raft) fn learn_addresses(&mut self, round: &Round, cluster: [u8; 16]) {
        let peers = round.of_cluster(cluster);
        let advertised = peers.clone().map(|peer| peer.member.address.clone());
        let known = peers.flat_map(|peer| addresses_in(&peer.membership));
        let known: BTreeSet<String> = known.chain(advertised).collect();
        if !known.is_empty() {
            self.hearsay = known;
        }
    }

    /// Probes the members, the addresses of `--cluster.join`, and where else members may be.
    pub(in crate::raft) async fn probe(&mut self, probe: Probe<'_>) -> Round {
        self.table.set_local(&probe.me);
        self.resolve(&probe).await;
        let sample = probe.me.committed.filter(|_| probe.is_full);
        let (applied_index, digest) =
            probe.live.as_ref().map(|live| live.machine.digest()).unwrap_or_default();
        let request = v1::IdentifyRequest {
            sees: probe.sender.sees.clone(),
            committed: sample.map(|sample| convert::log_id_to_pb(&sample.id)),
            committed_crc: sample.map_or(0, |sample| sample.crc),
            applied_index,
            digest,
            sender: Some(probe.sender.clone()),
            answered: self.answered.clone(),
        };
        let asked = Instant::now();
        let (members, others) =
            join(self.ask_members(&probe, &request), self.ask_others(&probe, &request)).await;
        let mut round = Round { is_full: probe.is_full, ..Round::new(probe.me, asked) };
        let heard: Vec<Heard> = members.into_iter().chain(others).collect();
        self.answered = responses(&heard).map(|peer| peer.process).collect();
        self.sort(heard, &mut round);
        self.table.complete(&mut round);
        round
    }

    async fn resolve(&mut self, probe: &Probe<'_>) {
        let mut names: BTreeSet<String> = self.hearsay.clone();
        if probe.live.is_none() {
            names.extend(addresses_in(&probe.me.membership));
        } else {
            names.retain(|name| addresses_in(&probe.me.membership).all(|known| known != *name));
        }
        names.retain(|name| *name != probe.me.member.address && !self.join.contains(name));
        let names: Vec<String> = self.join.iter().cloned().chain(names).collect();
        // The first probe of a replica that has just joined must reach the leader.
        if probe.live.is_none() || probe.me.membership.nodes().next().is_none() {
            self.resolving = None;
            self.resolved = resolve(names).await;
            return;
        }
        if let Some(task) = self.resolving.take_if(|task| task.is_finished()) {
            self.resolved = task.await.unwrap_or_default();
        }
        if probe.is_full && self.resolving.is_none() {
            self.resolving = Some(AbortOnDropHandle::new(tokio::spawn(resolve(names))));
        }
    }

    /// Probes the other members over the connections that Raft uses.
    async fn ask_members(&self, probe: &Probe<'_>, request: &v1::IdentifyRequest) -> Vec<Heard> {
        let Some(live) = &probe.live else { return Vec::new() };
        let others = probe.me.membership.nodes().filter(|(id, _)| **id != probe.me.node);
        self.table.retain_members(&probe.me.membership);
        let asked = Asked { at: Instant::now(), wall_clock: live.clock.now() };
        let me = Arc::new(probe.me.clone());
        let others: Vec<_> = others.collect();
        let calls = others.iter().map(|(id, it)| ask_member(live, &me, **id, &it.address, request));
        // Recorded together, so that the agreed time never rests on the faster half of the clocks.
        let results = others.iter().zip(join_all(calls).await);
        let heard = results.map(|((id, member), (peer, response))| {
            let failure = response.as_ref().err().cloned();
            self.table.record_member(**id, &member.name, asked, response, live.committed);
            let (name, address) = (member.address.clone(), member.address.clone());
            let result = peer.ok_or_else(|| Cause::Call(failure.unwrap_or(CallError::Timeout)));
            Heard { is_listed: self.join.contains(&name), name, address, result }
        });
        heard.collect()
    }

    async fn ask_others(&self, probe: &Probe<'_>, request: &v1::IdentifyRequest) -> Vec<Heard> {
        let (me, mut heard, mut sockets) = (&probe.me, Vec::new(), BTreeMap::new());
        let is_member = |name: &str| {
            let mut others = me.membership.nodes().filter(|(id, _)| **id != me.node);
            probe.live.is_some() && others.any(|(_, member)| member.address == name)
        };
        for Target { name, addresses } in self.resolved.iter().filter(|t| !is_member(&t.name)) {
            let is_listed = self.join.contains(name);
            match addresses {
                Ok(addresses) => addresses.iter().for_each(|(address, socket)| {
                    sockets.entry(address).or_insert_with(|| (name, is_listed, socket.to_string()));
                }),
                Err(err) => {
                    let (name, address) = (name.clone(), name.clone());
                    let result = Err(Cause::Lookup(err.clone()));
                    heard.push(Heard { name, address, is_listed, result });
                }
            }
        }
        let calls = sockets.into_iter().take(ADDRESSES_MAX).map(|(address, target)| async move {
            let (name, is_listed, socket) = target;
            let response = self.ask(probe, &socket, request.clone()).await;
            let result = response.and_then(|pb| PeerInfo::from_pb(&pb, me)).map_err(Cause::Call);
            Heard { name: name.clone(), address: address.clone(), is_listed, result }
        });
        heard.extend(join_all(calls).await);
        heard
    }

    /// Calls whichever replica is at a socket address.
    async fn ask(
        &self,
        probe: &Probe<'_>,
        socket: &str,
        request: v1::IdentifyRequest,
    ) -> Result<v1::IdentifyResponse, CallError> {
        let PeerInfo { node: from, incarnation, process, .. } = probe.me;
        let route = Route { from, incarnation, process, ..Route::default() };
        if let Some(live) = &probe.live {
            let call = Call { route, timeout: PROBE_TIMEOUT };
            let pool = live.connections;
            return pool.ask(socket, Lane::Control, |peer| peer.identify(call, request)).await;
        }
        let call = Call { route, timeout: ROUND_TRIP_TIMEOUT * self.transport.first_round_trips() };
        self.transport.connect(socket, Lane::Control).identify(call, request).await
    }

    /// Sorts what was heard into usable peers and silent addresses.
    fn sort(&self, mut heard: Vec<Heard>, round: &mut Round) {
        let source = live_member(&heard, &round.me).cloned();
        let mut peers = Vec::new();
        for Heard { address, is_listed, result, .. } in &mut heard {
            let Ok(peer) = result else { continue };
            peer.contact = if *is_listed { Contact::Listed } else { Contact::Answered };
            peer.reached_at.clone_from(address);
            self.table.record_peer(peer.clone());
            let by_source = || source.as_ref().and_then(|source| peer.mismatch(source));
            match peer
                .mismatch(&round.me)
                .or_else(|| by_source().filter(|it| *it == Mismatch::Cloned))
            {
                Some(mismatch @ (Mismatch::Label | Mismatch::Cloned)) => {
                    round.clones.extend((mismatch == Mismatch::Cloned).then(|| peer.clone()));
                    *result = Err(Cause::Foreign(peer.party(), mismatch));
                }
                Some(Mismatch::ClusterId) | None => peers.push(peer.clone()),
            }
        }
        let spare = spare_addresses(&self.resolved, &peers);
        for Heard { name, address, is_listed, result } in heard {
            if let Some(cause) = result.err().filter(|_| !spare.contains(&*address)) {
                round.silent.push(Silent { name, address, is_listed, cause });
            }
        }
        for peer in peers {
            round.add(peer);
        }
    }
}

/// Returns the replica that answered, and its response if it is the member that was meant. In that
/// response, `agrees` is set if either of the two could compare their states.
async fn ask_member(
    live: &Live<'_>,
    me: &Arc<PeerInfo>,
    id: u64,
    address: &str,
    request: &v1::IdentifyRequest,
) -> (Option<PeerInfo>, Result<v1::IdentifyResponse, CallError>) {
    let (call, found) = (live.connections.call(id, PROBE_TIMEOUT), Arc::new(OnceLock::new()));
    let asked = live.connections.ask_node(id, address, Lane::Control, |peer| {
        let response = peer.identify(call, request.clone());
        let (me, found) = (Arc::clone(me), Arc::clone(&found));
        // An error here closes the connection, so that the member's name is resolved again.
        let checked = async move {
            let response = response.await?;
            let peer = PeerInfo::from_pb(&response, &me)?;
            let peer = found.get_or_init(|| peer);
            if peer.node == id && peer.mismatch(&me).is_none() {
                return Ok(response);
            }
            Err(CallError::Refused(format!("another replica, {}, is there", response.name)))
        };
        checked.boxed()
    });
    let response = asked.await.map(|response| {
        let agrees = live.machine.agrees(response.applied_index, &response.digest);
        let agrees = agrees.or(response.agrees).filter(|_| *response.cluster_id == me.cluster);
        v1::IdentifyResponse { agrees, ..response }
    });
    (found.get().cloned(), response)
}

fn responses(heard: &[Heard]) -> impl Iterator<Item = &PeerInfo> {
    heard.iter().filter_map(|heard| heard.result.as_ref().ok())
}

/// A peer that has a leader and this replica's membership. A clone of its cluster is a clone of this
/// replica's, too, although a replica that has moved cannot always tell that from its own log.
fn live_member<'a>(heard: &'a [Heard], me: &PeerInfo) -> Option<&'a PeerInfo> {
    responses(heard).find(|peer| {
        peer.is_led() && peer.membership == me.membership && peer.mismatch(me).is_none()
    })
}

fn addresses_in(membership: &Membership) -> impl Iterator<Item = String> {
    membership.nodes().map(|(_, member)| member.address.clone()).filter(|at| !at.is_empty())
}

//! Probes peers with `Identify`, and records their responses in the peer table.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, OnceLock};

use futures_util::FutureExt as _;
use futures_util::future::{join_all, join3};
use tokio::time::Instant;
use tokio_util::task::AbortOnDropHandle;

use super::info::{Contact, Mismatch, PeerInfo};
use super::processes::ProcessTable;
use super::resolve::{Target, by_address, optional_addresses, resolve};
use super::round::{Cause, ProbeRound, SilentAddress};
use crate::limits::{PEER_CONNECTIONS_MAX, PEER_LOOKUP_OVERDUE, PEER_LOOKUP_TIMEOUT};
use crate::pb::v1;
use crate::peers::{
    Call, CallError, KnownAddresses, Lane, PROBE_TIMEOUT, PeerPool, PeerTable, ProbeTime,
    ROUND_TRIP_TIMEOUT, Resolver, Route, Transport,
};
use crate::raft::{Machine, Membership, convert};
use crate::time::clock::Clock;

/// Limit on probed non-member addresses. The other half of the connections is reserved for Raft.
const ADDRESSES_MAX: usize = PEER_CONNECTIONS_MAX / 2;

/// The input for one round of probes.
pub(crate) struct Probe<'a> {
    /// Its `sender` is `me` in wire form. The prober fills in the rest.
    pub(crate) request: v1::IdentifyRequest,
    pub(crate) me: PeerInfo,
    /// Whether to also resolve DNS names again and compare logs.
    pub(crate) is_full: bool,
    pub(crate) raft: Option<RaftPeers<'a>>,
}

/// What the probes use of a running Raft.
pub(crate) struct RaftPeers<'a> {
    pub(crate) peers: &'a PeerPool,
    pub(crate) table: &'a PeerTable,
    pub(crate) machine: &'a Machine,
    pub(crate) clock: &'a Clock,
    pub(crate) commit_index: u64,
}

/// The result of probing one address.
struct ProbeResult {
    /// The configured name that resolved to `address`.
    name: String,
    address: String,
    is_listed: bool,
    result: Result<PeerInfo, Cause>,
}

/// Probes all peers in rounds. The only caller of `Identify` in a replica, except `member add`.
pub(crate) struct Prober {
    transport: Arc<dyn Transport>,
    resolver: Resolver,
    processes: Arc<ProcessTable>,
    /// `--cluster.join`.
    join: Vec<String>,
    /// Member addresses reported by peers. A copy of a disk may have announced another address.
    learned: BTreeSet<String>,
    /// The ids of the processes that responded in the last round.
    responders: Vec<u64>,
    resolved: Vec<Target>,
    /// A background lookup, so that slow DNS does not delay the probes of members.
    resolving: Option<AbortOnDropHandle<Vec<Target>>>,
}

impl Prober {
    pub(crate) fn new(
        transport: Arc<dyn Transport>,
        processes: Arc<ProcessTable>,
        join: Vec<String>,
    ) -> Prober {
        Prober {
            resolver: transport.resolver(),
            transport,
            processes,
            join,
            learned: BTreeSet::new(),
            responders: Vec::new(),
            resolved: Vec::new(),
            resolving: None,
        }
    }

    /// Adds to later rounds the addresses that a cluster's replicas advertise or have for members.
    pub(crate) fn learn_addresses(&mut self, round: &ProbeRound, cluster: [u8; 16]) {
        let peers = round.in_cluster(cluster);
        let advertised = peers.clone().map(|peer| peer.member.address.clone());
        let known = peers.flat_map(|peer| addresses_in(&peer.membership));
        let known: BTreeSet<String> = known.chain(advertised).collect();
        if !known.is_empty() {
            self.learned = known;
        }
    }

    /// The last known addresses of the other members.
    pub(crate) fn known_addresses(&self, me: &PeerInfo) -> KnownAddresses {
        let names = addresses_in(&me.membership).chain(self.learned.iter().cloned());
        self.resolver.known(names.filter(|name| *name != me.member.address))
    }

    /// Probes the members, the addresses from `--cluster.join`, and the learned addresses.
    pub(crate) async fn probe(&mut self, mut probe: Probe<'_>) -> ProbeRound {
        self.processes.set_local(&probe.me);
        self.refresh_targets(&probe).await;
        let sample = probe.me.committed.filter(|_| probe.is_full);
        let (applied_index, digest) = probe.raft.as_ref().map(|raft| raft.machine.digest()).unzip();
        probe.request = v1::IdentifyRequest {
            committed: sample.map(|sample| convert::log_id_to_pb(&sample.id)),
            committed_crc: sample.map_or(0, |sample| sample.crc),
            applied_index: applied_index.unwrap_or(0),
            digest: digest.map(|it| it.to_be_bytes().to_vec().into()).unwrap_or_default(),
            sender: probe.request.sender.take(),
            answered: self.responders.clone(),
        };
        let started_at = Instant::now();
        let (members, others, unresolved) = join3(
            self.probe_members(&probe),
            self.probe_others(&probe),
            self.probe_unresolved(&probe),
        )
        .await;
        let mut round =
            ProbeRound { is_full: probe.is_full, ..ProbeRound::new(probe.me, started_at) };
        let results: Vec<ProbeResult> =
            members.into_iter().chain(others).chain(unresolved).collect();
        self.responders = responses(&results).map(|peer| peer.process).collect();
        self.classify(results, &mut round);
        self.processes.complete(&mut round);
        round
    }

    /// Refreshes the resolved non-member targets, in the background while Raft runs.
    async fn refresh_targets(&mut self, probe: &Probe<'_>) {
        let mut names: BTreeSet<String> = self.learned.clone();
        if probe.raft.is_none() {
            names.extend(addresses_in(&probe.me.membership));
        } else {
            names.retain(|name| addresses_in(&probe.me.membership).all(|known| known != *name));
        }
        names.retain(|name| *name != probe.me.member.address && !self.join.contains(name));
        let names: Vec<String> = self.join.iter().cloned().chain(names).collect();
        // The first probe of a replica that has just joined must reach the leader.
        if probe.raft.is_none() || probe.me.membership.nodes().next().is_none() {
            self.resolving = None;
            let is_member = probe.raft.is_some() || probe.me.initialized;
            let needs_dns = !is_member || self.known_addresses(&probe.me).is_empty();
            let patience = if needs_dns { PEER_LOOKUP_TIMEOUT } else { PEER_LOOKUP_OVERDUE };
            self.resolved = resolve(self.resolver.clone(), names, patience).await;
            return;
        }
        if let Some(task) = self.resolving.take_if(|task| task.is_finished()) {
            self.resolved = task.await.unwrap_or_default();
        }
        if probe.is_full && self.resolving.is_none() {
            let lookups = resolve(self.resolver.clone(), names, PEER_LOOKUP_TIMEOUT);
            self.resolving = Some(AbortOnDropHandle::new(tokio::spawn(lookups)));
        }
    }

    /// Probes the other members over the connections that Raft uses.
    async fn probe_members(&self, probe: &Probe<'_>) -> Vec<ProbeResult> {
        let Some(raft) = &probe.raft else { return Vec::new() };
        // An empty membership means that Raft has none yet.
        if probe.me.membership.nodes().next().is_some() {
            raft.table.retain_members(|id| probe.me.membership.get_node(&id).is_some());
        }
        let sent = ProbeTime { at: Instant::now(), wall_clock: raft.clock.now() };
        let me = Arc::new(probe.me.clone());
        let others: Vec<_> = me.membership.nodes().filter(|(id, _)| **id != me.node).collect();
        let calls = others
            .iter()
            .map(|(id, it)| probe_member(raft, &me, **id, &it.address, &probe.request));
        // Record all at once, so that the agreed time never rests on only the faster clocks.
        let responses = others.iter().zip(join_all(calls).await);
        let results = responses.map(|((id, member), (peer, response))| {
            // The last known address may belong to another replica by now.
            let response = match (response, self.resolver.failure(&member.address)) {
                (Err(CallError::Refused(why)), Some(dns)) => {
                    Err(CallError::Refused(format!("{why}; {dns}")))
                }
                (response, _) => response,
            };
            let failure = response.as_ref().err().cloned();
            raft.table.record_member(**id, &member.name, sent, response, raft.commit_index);
            let (name, address) = (member.address.clone(), member.address.clone());
            let result = peer.ok_or_else(|| Cause::Call(failure.unwrap_or(CallError::Timeout)));
            ProbeResult { is_listed: self.join.contains(&name), name, address, result }
        });
        results.collect()
    }

    /// Probes the resolved addresses that `probe_members` does not cover.
    async fn probe_others(&self, probe: &Probe<'_>) -> Vec<ProbeResult> {
        let me = &probe.me;
        let mut results = Vec::new();
        let mut sockets = BTreeMap::new();
        let is_member = |name: &str| {
            let mut others = me.membership.nodes().filter(|(id, _)| **id != me.node);
            probe.raft.is_some() && others.any(|(_, member)| member.address == name)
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
                    results.push(ProbeResult { name, address, is_listed, result });
                }
            }
        }
        let calls = sockets.into_iter().take(ADDRESSES_MAX).map(|(address, target)| async move {
            let (name, is_listed, socket) = target;
            let response = self.probe_socket(probe, &socket).await;
            let result = response.and_then(|pb| PeerInfo::from_pb(&pb, me)).map_err(Cause::Call);
            ProbeResult { name: name.clone(), address: address.clone(), is_listed, result }
        });
        results.extend(join_all(calls).await);
        results
    }

    /// For a member that starts, probes the last known addresses of the members that DNS cannot find.
    ///
    /// A response can confirm this replica's disk, but does not show where `--cluster.join` leads: the
    /// peer is not listed, and its name still counts as silent.
    async fn probe_unresolved(&self, probe: &Probe<'_>) -> Vec<ProbeResult> {
        let me = &probe.me;
        if probe.raft.is_some() || !me.initialized {
            return Vec::new();
        }
        let mut known = self.known_addresses(me);
        let mut sockets = Vec::new();
        for Target { name, .. } in self.resolved.iter().filter(|it| it.addresses.is_err()) {
            sockets.extend(by_address(name, known.remove(name).into_iter().flatten().collect()));
        }
        let calls = sockets.into_iter().take(ADDRESSES_MAX).map(|(address, socket)| async move {
            let response = self.probe_socket(probe, &socket.to_string()).await;
            let result = Ok(PeerInfo::from_pb(&response.ok()?, me).ok()?);
            Some(ProbeResult { name: address.clone(), address, is_listed: false, result })
        });
        let results: Vec<_> = join_all(calls).await.into_iter().flatten().collect();
        // Another cluster there may have replaced this one, and needs DNS to fence this replica.
        let is_outdated = responses(&results).any(|it| it.initialized && it.mismatch(me).is_some());
        if is_outdated { Vec::new() } else { results }
    }

    /// Probes a socket address, without expecting a particular node id.
    async fn probe_socket(
        &self,
        probe: &Probe<'_>,
        socket: &str,
    ) -> Result<v1::IdentifyResponse, CallError> {
        let PeerInfo { node: from, incarnation, process, .. } = probe.me;
        let route = Route { from, incarnation, process, ..Route::default() };
        let request = probe.request.clone();
        if let Some(raft) = &probe.raft {
            let call = Call { route, timeout: PROBE_TIMEOUT };
            let pool = raft.peers;
            return pool.request(socket, Lane::Control, |peer| peer.identify(call, request)).await;
        }
        let call = Call { route, timeout: ROUND_TRIP_TIMEOUT * self.transport.first_round_trips() };
        self.transport.connect(socket, Lane::Control).identify(call, request).await
    }

    /// Adds each result to `round` as a usable peer, a clone or a silent address.
    fn classify(&self, mut results: Vec<ProbeResult>, round: &mut ProbeRound) {
        let source = live_member(&results, &round.me).cloned();
        let mut peers = Vec::new();
        for ProbeResult { address, is_listed, result, .. } in &mut results {
            let Ok(peer) = result else { continue };
            peer.contact = if *is_listed { Contact::Listed } else { Contact::Responded };
            peer.reached_at.clone_from(address);
            self.processes.record_peer(peer.clone());
            let by_source = || source.as_ref().and_then(|source| peer.mismatch(source));
            let cloned = || by_source().filter(|it| *it == Mismatch::Cloned);
            match peer.mismatch(&round.me).or_else(cloned) {
                Some(mismatch @ (Mismatch::Label | Mismatch::Cloned)) => {
                    round.clones.extend((mismatch == Mismatch::Cloned).then(|| peer.clone()));
                    *result = Err(Cause::Foreign(peer.to_ref(), mismatch));
                }
                Some(Mismatch::ClusterId) | None => peers.push(peer.clone()),
            }
        }
        let optional = optional_addresses(&self.resolved, &peers);
        for ProbeResult { name, address, is_listed, result } in results {
            if let Some(cause) = result.err().filter(|_| !optional.contains(&*address)) {
                round.silent.push(SilentAddress { name, address, is_listed, cause });
            }
        }
        for peer in peers {
            round.add(peer);
        }
    }
}

/// Probes one member. Returns the replica that responded, and the response if that is the expected
/// member. The response's `agrees` is set if either side could compare the two states.
async fn probe_member(
    raft: &RaftPeers<'_>,
    me: &Arc<PeerInfo>,
    id: u64,
    address: &str,
    request: &v1::IdentifyRequest,
) -> (Option<PeerInfo>, Result<v1::IdentifyResponse, CallError>) {
    let call = raft.peers.call(id, PROBE_TIMEOUT);
    let found = Arc::new(OnceLock::new());
    let call_result = raft.peers.request_node(id, address, Lane::Control, |peer| {
        let response = peer.identify(call, request.clone());
        let me = Arc::clone(me);
        let found = Arc::clone(&found);
        // An error here closes the connection, so that the member's name is resolved again.
        let checked = async move {
            let response = response.await?;
            let peer = PeerInfo::from_pb(&response, &me)?;
            let peer = found.get_or_init(|| peer);
            if peer.node == id && peer.mismatch(&me).is_none() {
                return Ok(response);
            }
            Err(CallError::Refused(format!(
                "another replica, {}, has this address; check DNS and --cluster.advertise-address",
                response.name
            )))
        };
        checked.boxed()
    });
    let response = call_result.await.map(|response| {
        raft.table.record_uptime(id, &response);
        let agrees = raft.machine.agrees(response.applied_index, &response.digest);
        let agrees = agrees.or(response.agrees).filter(|_| *response.cluster_id == me.cluster);
        v1::IdentifyResponse { agrees, ..response }
    });
    match &response {
        Err(CallError::OlderVersion) => _ = raft.peers.older.lock().insert(id),
        Ok(_) => _ = raft.peers.older.lock().remove(&id),
        Err(_) => {}
    }
    (found.get().cloned(), response)
}

fn responses(results: &[ProbeResult]) -> impl Iterator<Item = &PeerInfo> {
    results.iter().filter_map(|it| it.result.as_ref().ok())
}

/// A peer with a live leader and this replica's membership. It serves to detect clones, which a
/// replica whose address has changed cannot always detect from its own log.
fn live_member<'a>(results: &'a [ProbeResult], me: &PeerInfo) -> Option<&'a PeerInfo> {
    responses(results).find(|peer| {
        peer.has_live_leader() && peer.membership == me.membership && peer.mismatch(me).is_none()
    })
}

fn addresses_in(membership: &Membership) -> impl Iterator<Item = String> {
    membership.nodes().map(|(_, member)| member.address.clone()).filter(|at| !at.is_empty())
}

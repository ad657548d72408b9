//! The openraft network implementation.

mod appends;
mod commit_notices;
mod election_spans;
pub(super) mod followers;
mod heartbeats;
mod rpc_errors;
pub(super) mod snapshot_transfer;

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use futures_util::future::BoxFuture;
use futures_util::stream::{self, BoxStream};
use futures_util::{Stream, StreamExt, TryStreamExt};
use openraft::alias::{SnapshotOf, VoteOf, WatchReceiverOf};
use openraft::async_runtime::WatchReceiver;
use openraft::errors::{ReplicationClosed, StreamingError};
use openraft::network::{RPCOption, RPCTypes};
use openraft::raft::{
    SnapshotResponse, TransferLeaderRequest, TransferLeaderResponse, VoteRequest, VoteResponse,
};
use openraft::{Instant as _, OptionalSend, RaftNetworkFactory, RaftNetworkV2};
use prost::Message as _;
use tokio::sync::Mutex;
use tokio::time::Instant;

use self::appends::{PendingAppends, decode_with_timeout, start_replication_spans};
use self::election_spans::ElectionTracer;
use self::followers::{Followers, QUORUM_AGE_UNKNOWN, quorum_age};
use self::heartbeats::{Heartbeats, Responses};
use self::rpc_errors::{RpcResult, protocol_error, rpc_error};
use super::log::store::{LogStore, read_bytes_max};
use super::state::snapshots::SnapshotData;
use super::types::{AppendRequest, AppendResult, Member, Membership, Metrics, TypeConfig, convert};
use crate::pb::v1;
use crate::peers::{Call, CallError, DISK_TIMEOUT, Lane, Peer, PeerPool, ResponseFuture, Timing};
use crate::telemetry::trace::{Span, key};

/// Timeout for opening an append stream, which takes one round trip, or two on a new connection.
const APPEND_OPEN_TIMEOUT: Duration = Duration::from_secs(1);

/// Creates openraft's connections to peers.
#[derive(Clone)]
pub(crate) struct Network {
    pub(crate) peers: Arc<PeerPool>,
    /// The metrics of the Raft instance that uses this network. Set once Raft has started.
    pub(super) metrics: Arc<OnceLock<WatchReceiverOf<TypeConfig, Metrics>>>,
    pub(crate) followers: Arc<Followers>,
    pub(crate) log: LogStore,
    timing: Timing,
    elections: ElectionTracer,
}

impl Network {
    pub(crate) fn new(peers: Arc<PeerPool>, log: LogStore, timing: Timing) -> Self {
        let (metrics, followers, elections) = Default::default();
        Self { peers, metrics, followers, log, timing, elections }
    }

    /// Sends a vote request to the other voters, and ignores their responses.
    pub(crate) fn announce_candidate(
        &self,
        members: &Membership,
        request: &VoteRequest<TypeConfig>,
    ) {
        let others = members.voter_ids().filter(|id| *id != self.peers.me());
        for (id, member) in others.filter_map(|id| Some((id, members.get_node(&id)?))) {
            let connection = self.connection(id, member, Lane::Control);
            let request = request.clone();
            tokio::spawn(
                async move { connection.request_vote(request, DISK_TIMEOUT, false).await },
            );
        }
    }

    fn connection(&self, target: u64, member: &Member, lane: Lane) -> Connection {
        let (network, member, created_at) =
            (self.clone(), Arc::new(member.clone()), Instant::now());
        Connection { network, target, member, lane, created_at, heartbeats: Mutex::default() }
    }
}

impl RaftNetworkFactory<TypeConfig> for Network {
    type Network = Connection;

    async fn new_client(&mut self, target: u64, member: &Member) -> Connection {
        self.connection(target, member, Lane::Log)
    }

    async fn new_heartbeat_client(&mut self, target: u64, member: &Member) -> Connection {
        self.connection(target, member, Lane::Control)
    }

    async fn new_snapshot_client(&mut self, target: u64, member: &Member) -> Connection {
        self.connection(target, member, Lane::Snapshot)
    }
}

/// One of openraft's connections to a peer.
pub(crate) struct Connection {
    network: Network,
    target: u64,
    /// openraft replaces the connection when this changes.
    member: Arc<Member>,
    lane: Lane,
    created_at: Instant,
    /// The lock only makes this `Sync`.
    heartbeats: Mutex<Heartbeats>,
}

impl Connection {
    async fn request<T>(
        &self,
        lane: Lane,
        send: impl FnOnce(&dyn Peer) -> ResponseFuture<T>,
    ) -> Result<T, CallError> {
        if self.network.peers.older.lock().contains(&self.target) {
            return Err(CallError::OlderVersion);
        }
        self.network.peers.request_node(self.target, &self.member.address, lane, send).await
    }

    fn call(&self, timeout: Duration) -> Call {
        self.network.peers.call(self.target, timeout)
    }

    async fn open_append_stream(
        &self,
        requests: BoxStream<'static, AppendRequest>,
    ) -> RpcResult<Responses> {
        let pending = Arc::new(PendingAppends::new(&self.network.followers));
        let tracker = Arc::clone(&pending);
        let metrics = Arc::clone(&self.network.metrics);
        let member = Arc::clone(&self.member);
        let requests = requests.map(move |request| {
            let age = metrics.get().and_then(|metrics| quorum_age(&metrics.borrow_watched()));
            let quorum_age_ms =
                age.and_then(|age| age.as_millis().try_into().ok()).unwrap_or(QUORUM_AGE_UNKNOWN);
            let (spans, traces) = start_replication_spans(&request.entries, &member);
            let request =
                v1::AppendRequest { quorum_age_ms, traces, ..convert::append_to_pb(&request) };
            let bytes = request.encoded_len();
            tracker.record_sent(bytes as u64, spans);
            (request, bytes)
        });
        // Both ends keep the buffers of a stream's largest request, so a large one ends it. openraft then
        // opens the next stream.
        let requests = stream::unfold(Some(requests), async |requests| {
            let mut requests = requests?;
            let (request, bytes) = requests.next().await?;
            Some((request, (bytes <= 2 * read_bytes_max()).then_some(requests)))
        });
        let call = self.call(APPEND_OPEN_TIMEOUT);
        let responses = self.request(self.lane, |peer| peer.append(call, requests.boxed())).await;
        let responses = responses.map_err(|err| rpc_error(err, RPCTypes::AppendEntries, call))?;
        Ok(decode_with_timeout(responses, pending, call.route).boxed())
    }

    /// A leader without a quorum alternates between sending its heartbeats and pausing them. The voters
    /// that it still reaches can then elect a leader that reaches a quorum. It sends first, because
    /// after a short delay only a heartbeat can renew its lease.
    fn is_pausing(&self) -> bool {
        let Network { metrics, timing, followers, .. } = &self.network;
        let lease = timing.lease();
        let Some(metrics) = metrics.get().map(WatchReceiver::borrow_watched) else { return false };
        let silence =
            metrics.last_quorum_acked.map_or_else(|| self.created_at.elapsed(), |at| at.elapsed());
        let phase = silence.as_micros() / (3 * lease.as_micros());
        !followers.has_quorum(&metrics, lease) && phase % 2 == 1
    }

    async fn send_heartbeat(&mut self, request: AppendRequest) -> RpcResult<AppendResult> {
        if self.is_pausing() {
            return Err(protocol_error(&"the leader has no quorum"));
        }
        let Network { timing, followers, .. } = &self.network;
        let open = |requests| {
            let connection = self.network.connection(self.target, &self.member, self.lane);
            stream::once(async move { connection.open_append_stream(requests).await })
                .try_flatten()
                .boxed()
        };
        let (start, timeout) = (Instant::now(), timing.heartbeat_timeout());
        let sending = self.heartbeats.get_mut().send(request, timing.heartbeat, open);
        let response = tokio::time::timeout(timeout, sending).await.map_err(|_| {
            rpc_error(CallError::Timeout, RPCTypes::AppendEntries, self.call(timeout))
        });
        response?.inspect(|_| followers.record_round_trip(self.target, start.elapsed()))
    }

    async fn request_vote(
        &self,
        request: VoteRequest<TypeConfig>,
        timeout: Duration,
        pre_vote: bool,
    ) -> RpcResult<VoteResponse<TypeConfig>> {
        let term = request.vote.leader_id.term;
        let Network { metrics, elections, .. } = &self.network;
        let election = metrics.get().map(|metrics| elections.context_for_term(term, metrics));
        let name = if pre_vote { "request pre-vote" } else { "request vote" };
        let span = election.unwrap_or_default().rpc_client(name, "Vote").fail_on_drop("timed out");
        self.member.describe(span.set_number(key::TERM, term));
        let call = self.call(timeout);
        let request = convert::vote_request_to_pb(&request, pre_vote);
        let response =
            span.scope(self.request(Lane::Control, |peer| peer.vote(call, request))).await;
        if let Ok(response) = &response {
            span.set_text(key::OUTCOME, if response.granted { "granted" } else { "denied" });
        }
        let response =
            span.disarm().end(response).map_err(|err| rpc_error(err, RPCTypes::Vote, call))?;
        convert::vote_reply_from_pb(&response).map_err(|err| protocol_error(&err))
    }
}

impl RaftNetworkV2<TypeConfig> for Connection {
    type SnapshotData = SnapshotData;

    async fn append_entries(
        &mut self,
        request: AppendRequest,
        option: RPCOption,
    ) -> RpcResult<AppendResult> {
        let mut responses = self.stream_append(stream::iter([request]), option).await?;
        responses.next().await.ok_or_else(|| protocol_error(&"the peer closed the stream"))?
    }

    fn stream_append<S>(
        &mut self,
        mut input: S,
        _option: RPCOption,
    ) -> BoxFuture<'_, RpcResult<BoxStream<'_, RpcResult<AppendResult>>>>
    where
        S: Stream<Item = AppendRequest> + OptionalSend + Unpin + 'static,
    {
        let responses = stream::once(async move {
            let Some(first) = input.next().await else {
                return RpcResult::Ok(stream::empty().boxed());
            };
            if self.lane == Lane::Control {
                // openraft passes each heartbeat as a stream of one request.
                let result = self.send_heartbeat(first).await;
                return Ok(stream::iter([result]).boxed());
            }
            let requests = commit_notices::coalesce(first, input).boxed();
            self.open_append_stream(requests).await
        });
        Box::pin(std::future::ready(Ok(responses.try_flatten().boxed())))
    }

    async fn vote(
        &mut self,
        request: VoteRequest<TypeConfig>,
        option: RPCOption,
    ) -> RpcResult<VoteResponse<TypeConfig>> {
        self.request_vote(request, option.hard_ttl(), false).await
    }

    async fn pre_vote(
        &mut self,
        request: VoteRequest<TypeConfig>,
        _option: RPCOption,
    ) -> RpcResult<VoteResponse<TypeConfig>> {
        // A pre-vote waits for no disk, and a late one may predate a new leader.
        self.request_vote(request, self.network.timing.lease(), true).await
    }

    async fn full_snapshot(
        &mut self,
        vote: VoteOf<TypeConfig>,
        snapshot: SnapshotOf<TypeConfig, SnapshotData>,
        cancel: impl Future<Output = ReplicationClosed> + OptionalSend + 'static,
        option: RPCOption,
    ) -> Result<SnapshotResponse<TypeConfig>, StreamingError<TypeConfig>> {
        let file = &snapshot.snapshot;
        let timeout = option.hard_ttl() + snapshot_transfer::transfer_time(file.bytes);
        let chunks = snapshot_transfer::chunks(vote, file);
        let call = self.call(timeout);
        let span = Span::always_sampled("send snapshot").fail_on_drop("cancelled");
        span.set_log_id(file.index, file.term).set_number(key::BYTES, file.bytes);
        self.member.describe(&span);
        let sending = self.request(Lane::Snapshot, |peer| peer.install_snapshot(call, chunks));
        let response = tokio::select! {
            biased;
            closed = cancel => return Err(StreamingError::Closed(closed)),
            response = span.scope(sending) => span.disarm().end(response),
        };
        let response = response.map_err(|err| rpc_error(err, RPCTypes::InstallSnapshot, call))?;
        let vote = response.vote.as_ref().map(convert::vote_from_pb);
        let vote = vote.ok_or_else(|| protocol_error(&"the snapshot response has no vote"))?;
        Ok(SnapshotResponse::new(vote))
    }

    async fn transfer_leader(
        &mut self,
        request: TransferLeaderRequest<TypeConfig>,
        option: RPCOption,
    ) -> RpcResult<TransferLeaderResponse<TypeConfig>> {
        let call = self.call(option.soft_ttl());
        let pb = convert::transfer_to_pb(&request);
        let response = self.request(Lane::Control, |peer| peer.transfer_leader(call, pb)).await;
        let response = response.map_err(|err| rpc_error(err, RPCTypes::TransferLeader, call))?;
        // openraft only logs the result.
        if response.refused.is_empty() {
            Ok(Ok(()))
        } else {
            Err(protocol_error(&response.refused))
        }
    }
}

//! openraft's way to the other replicas.

use std::future::Future;
use std::io;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use futures_util::future::BoxFuture;
use futures_util::stream::{self, BoxStream};
use futures_util::{Stream, StreamExt, TryStreamExt};
use openraft::alias::{SnapshotOf, VoteOf, WatchReceiverOf};
use openraft::async_runtime::WatchReceiver;
use openraft::errors::{RPCError, ReplicationClosed, StreamingError};
use openraft::network::{RPCOption, RPCTypes};
use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, SnapshotResponse, TransferLeaderRequest,
    TransferLeaderResponse, VoteRequest, VoteResponse,
};
use openraft::{OptionalSend, RaftNetworkFactory, RaftNetworkV2};
use prost::Message as _;

use crate::pb::v1;
use crate::raft::state::snapshots::SnapshotData;
use crate::raft::transport::{Answer, Call, CallError, Lane, Peer};
use crate::raft::types::{AppendResult, Member, Metrics, TypeConfig, convert};
use crate::telemetry::trace::{Span, key};

use super::appends::{Owed, replicating, watched};
use super::connections::Peers;
use super::elections::Elections;
use super::failures::{Failures, senseless};
use super::followers::Followers;
use super::snapshot_transfer;

/// How long it may take to open a stream of appends: a round trip, or two with a new connection.
/// openraft would wait for less than one heartbeat interval.
const APPEND_OPEN_TIMEOUT: Duration = Duration::from_secs(1);
/// The metrics of the Raft that the network belongs to; not there before Raft has started.
type QuorumMetrics = Arc<OnceLock<WatchReceiverOf<TypeConfig, Metrics>>>;

/// Makes openraft's connections.
pub(in crate::raft) struct Network {
    pub(in crate::raft) me: u64,
    peers: Arc<Peers>,
    pub(in crate::raft) quorum: QuorumMetrics,
    followers: Arc<Followers>,
    elections: Elections,
}

impl Network {
    pub(in crate::raft) fn new(me: u64, peers: &Arc<Peers>, followers: &Arc<Followers>) -> Network {
        let (peers, followers) = (Arc::clone(peers), Arc::clone(followers));
        Network { me, peers, quorum: Arc::default(), followers, elections: Elections::default() }
    }

    fn connection(&self, target: u64, member: &Member, lane: Lane) -> Connection {
        Connection {
            me: self.me,
            peers: Arc::clone(&self.peers),
            quorum: Arc::clone(&self.quorum),
            followers: Arc::clone(&self.followers),
            target,
            elections: self.elections.clone(),
            member: Arc::new(member.clone()),
            lane,
        }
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
pub(in crate::raft) struct Connection {
    me: u64,
    peers: Arc<Peers>,
    quorum: QuorumMetrics,
    followers: Arc<Followers>,
    elections: Elections,
    target: u64,
    /// Who and where the target was when openraft asked for the connection.
    member: Arc<Member>,
    lane: Lane,
}

impl Connection {
    /// Asks the target where it is by the membership of now: openraft keeps a connection for as long as
    /// its target is a member, also when that comes back at another address.
    async fn ask<T>(
        &self,
        lane: Lane,
        question: impl FnOnce(&dyn Peer) -> Answer<T>,
    ) -> Result<T, CallError> {
        let address = self.quorum.get().and_then(|metrics| {
            let metrics = metrics.borrow_watched();
            let member = metrics.membership_config.membership().get_node(&self.target)?;
            Some(member.address.clone())
        });
        let address = address.as_ref().unwrap_or(&self.member.address);
        self.peers.ask_node(self.target, address, lane, question).await
    }

    fn call(&self, timeout: Duration) -> Call {
        self.peers.call(self.target, timeout)
    }

    fn failures(&self, action: RPCTypes) -> Failures {
        Failures { me: self.me, target: self.target, action }
    }
}

impl Connection {
    async fn ask_for_vote(
        &self,
        request: VoteRequest<TypeConfig>,
        option: RPCOption,
        pre_vote: bool,
    ) -> Result<VoteResponse<TypeConfig>, RPCError<TypeConfig>> {
        let term = request.vote.leader_id.term;
        let election = self.quorum.get().map(|metrics| self.elections.of(term, metrics));
        let name = if pre_vote { "request pre-vote" } else { "request vote" };
        let span = election.unwrap_or_default().calling(name, "Vote").or_fail("no answer in time");
        self.member.describe(span.number(key::TERM, term));
        // Not the soft one, which is a quarter less: over slow links each answer counts.
        let timeout = option.hard_ttl();
        let (call, request) = (self.call(timeout), convert::vote_request_to_pb(&request, pre_vote));
        let answer = span.around(self.ask(Lane::Control, |peer| peer.vote(call, request))).await;
        if let Ok(answer) = &answer {
            span.text(key::OUTCOME, if answer.granted { "granted" } else { "denied" });
        }
        let answer = span.done().end(answer).map_err(self.failures(RPCTypes::Vote).of(timeout))?;
        convert::vote_reply_from_pb(&answer).map_err(|err| senseless(&err))
    }
}

impl RaftNetworkV2<TypeConfig> for Connection {
    type SnapshotData = SnapshotData;

    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<AppendEntriesResponse<TypeConfig>, RPCError<TypeConfig>> {
        let one = stream::iter([request]);
        let mut answers = self.stream_append(one, option).await?;
        match answers.next().await {
            Some(answer) => answer.map(AppendEntriesResponse::from),
            None => Err(senseless(&io::Error::from(io::ErrorKind::UnexpectedEof))),
        }
    }

    fn stream_append<S>(
        &mut self,
        mut input: S,
        _option: RPCOption,
    ) -> BoxFuture<
        '_,
        Result<BoxStream<'_, Result<AppendResult, RPCError<TypeConfig>>>, RPCError<TypeConfig>>,
    >
    where
        S: Stream<Item = AppendEntriesRequest<TypeConfig>> + OptionalSend + Unpin + 'static,
    {
        let answers = stream::once(async move {
            type Results = BoxStream<'static, Result<AppendResult, RPCError<TypeConfig>>>;
            // openraft sleeps its back-off in here: whoever calls before asking spins on a dead peer.
            let Some(first) = input.next().await else {
                return Ok::<Results, RPCError<TypeConfig>>(stream::empty().boxed());
            };
            let failures = self.failures(RPCTypes::AppendEntries);
            let owed = Arc::new(Owed::by(self.target, &self.followers));
            let (counted, metrics) = (Arc::clone(&owed), Arc::clone(&self.quorum));
            let member = Arc::clone(&self.member);
            let requests = stream::iter([first]).chain(input).map(move |request| {
                let quorum_age_ms = {
                    // Not borrowed while the entries are converted: Raft waits to write to it.
                    let metrics = metrics.get().map(|metrics| metrics.borrow_watched());
                    counted.followers.quorum_age_ms(metrics.as_deref())
                };
                let (spans, traces) = replicating(&request.entries, &member);
                let request =
                    v1::AppendRequest { quorum_age_ms, traces, ..convert::append_to_pb(&request) };
                counted.sent(request.encoded_len() as u64, spans);
                request
            });
            let (call, requests) = (self.call(APPEND_OPEN_TIMEOUT), requests.boxed());
            let answers = self.ask(self.lane, |peer| peer.append(call, requests)).await;
            let answers = answers.map_err(failures.of(APPEND_OPEN_TIMEOUT))?;
            Ok(watched(answers, owed, failures).boxed())
        });
        Box::pin(std::future::ready(Ok(answers.try_flatten().boxed())))
    }

    async fn vote(
        &mut self,
        request: VoteRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, RPCError<TypeConfig>> {
        self.ask_for_vote(request, option, false).await
    }

    async fn pre_vote(
        &mut self,
        request: VoteRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, RPCError<TypeConfig>> {
        self.ask_for_vote(request, option, true).await
    }

    async fn full_snapshot(
        &mut self,
        vote: VoteOf<TypeConfig>,
        snapshot: SnapshotOf<TypeConfig, SnapshotData>,
        cancel: impl Future<Output = ReplicationClosed> + OptionalSend + 'static,
        option: RPCOption,
    ) -> Result<SnapshotResponse<TypeConfig>, StreamingError<TypeConfig>> {
        // On top of that, a snapshot takes its time by its size.
        let timeout = option.hard_ttl() + snapshot_transfer::time_for(snapshot.snapshot.bytes);
        let chunks = snapshot_transfer::chunks(vote, &snapshot.snapshot);
        let call = self.call(timeout);
        let (span, file) =
            (Span::rare("send snapshot").or_fail("it was called off"), &snapshot.snapshot);
        self.member.describe(span.at(file.index, file.term).number(key::BYTES, file.bytes));
        let sending = self.ask(Lane::Snapshot, |peer| peer.install_snapshot(call, chunks));
        let answer = tokio::select! {
            biased;
            closed = cancel => return Err(StreamingError::Closed(closed)),
            answer = span.around(sending) => span.done().end(answer),
        };
        let answer = answer.map_err(self.failures(RPCTypes::InstallSnapshot).of(timeout))?;
        let vote = answer.vote.as_ref().map(convert::vote_from_pb);
        let vote = vote.ok_or_else(|| senseless(&"an answer without a vote"))?;
        Ok(SnapshotResponse::new(vote))
    }

    async fn transfer_leader(
        &mut self,
        request: TransferLeaderRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<TransferLeaderResponse<TypeConfig>, RPCError<TypeConfig>> {
        let timeout = option.soft_ttl();
        let (call, asked) = (self.call(timeout), convert::transfer_to_pb(&request));
        let answer = self.ask(Lane::Control, |peer| peer.transfer_leader(call, asked)).await;
        let answer = answer.map_err(self.failures(RPCTypes::TransferLeader).of(timeout))?;
        Ok(convert::transfer_reply_from_pb(&answer, &request))
    }
}

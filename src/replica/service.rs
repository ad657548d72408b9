//! The server side of the peer protocol.
//!
//! Except for `Identify` and the calls of `ctl`, a call is rejected unless it names this cluster, and its process
//! has identified itself as a replica of it. A delayed call may be outdated, so a running replica
//! accepts that identification only from a caller that it has responded to before.
//!
//! Replicas whose committed memberships conflict reject each other's calls. A majority of the newer
//! membership decides which side rejoins.

use std::sync::Arc;
use std::time::Duration;

use futures_util::{Stream, StreamExt, stream};
use tokio::time::Instant;

use super::Replica;
use super::running::Running;
use crate::fencing::{labels_differ, sample_from_pb};
use crate::group::decode_mutations;
use crate::members::transfer::Cause;
use crate::members::{MembershipError, MembershipRequest, error};
use crate::pb::links::{CheckRequest, CheckResponse};
use crate::pb::v1;
use crate::pb::v1::change_members_request::Change;
use crate::peers::links::View;
use crate::peers::{CallError, ResponseStream, Route};
use crate::raft::log::sample::Sample;
use crate::raft::{NodeId, ReadIndex, SnapshotExport, convert, entry_id};
use crate::runtime::blocking;
use crate::storage::LeaderMarks;
use crate::telemetry::trace::{Context, Span};
use crate::write::attempt;

/// Handles calls from peers and from `ctl`. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Service {
    replica: Replica,
}

impl Service {
    pub(crate) fn new(replica: Replica) -> Service {
        Service { replica }
    }

    /// Returns the running replica if the call is addressed to its node id.
    fn admit(&self, route: Route) -> Result<Arc<Running>, CallError> {
        let unaddressed = "this call needs a target node id; report this bug";
        if route.to == 0 {
            Err(CallError::Refused(unaddressed.into()))
        } else {
            self.admit_any(route)
        }
    }

    /// Like [`Service::admit`], but also accepts node id 0, which means any node at this address.
    fn admit_any(&self, route: Route) -> Result<Arc<Running>, CallError> {
        let table = self.replica.processes();
        if !table.admits(route.process) {
            let text = "the caller has not identified itself as a replica of this cluster, or its log conflicts";
            return Err(CallError::Refused(text.to_owned()));
        }
        let running = self.replica.running().map_err(|_| {
            table.record_invitation(route);
            let why = self.replica.state().wait_reason();
            CallError::Refused(format!("this replica has no cluster yet: {why}"))
        })?;
        let identity = &running.identity;
        if route.cluster != identity.cluster {
            return Err(CallError::Refused("this replica belongs to another cluster".to_owned()));
        }
        if ![0, identity.node].contains(&route.to) {
            let me = NodeId(identity.node);
            let to = NodeId(route.to);
            let text = format!("node {to} is not here, this is {} (node {me})", identity.name);
            return Err(CallError::Refused(text));
        }
        if !running.engine.follower.incarnations.admits(route.from, route.incarnation) {
            let text = "the caller was superseded by another process on a copy of its disk";
            return Err(CallError::Refused(text.to_owned()));
        }
        Ok(running)
    }

    /// Describes this replica. A caller from another cluster also gets a response.
    pub(crate) fn identify(
        &self,
        route: Route,
        request: &v1::IdentifyRequest,
    ) -> Result<v1::IdentifyResponse, CallError> {
        let description = self.replica.describe();
        let table = self.replica.processes();
        table.record_call(request, &description)?;
        let state = self.replica.state();
        let marks = &state.metadata.leader_marks;
        let remote = sample_from_pb(request.committed.as_ref(), request.committed_crc);
        let Ok(running) = self.replica.running() else {
            let last = state.persisted().and_then(|it| it.last_committed).map(entry_id);
            let contradicts = remote.is_some_and(|it| marks.contradict(last, entry_id(it.id)));
            let known_index = state.known_index(route.from);
            return Ok(v1::IdentifyResponse { known_index, contradicts, ..description });
        };
        // Until a round has stored a member's cold start, a crash would make this log look forked.
        let members = request.sender.iter().filter(|it| it.cluster_id == description.cluster_id);
        let mut starts = members.filter(|it| it.incarnation > 0).flat_map(|it| &it.cold_starts);
        if starts.any(|it| !description.cold_starts.contains(it)) && table.clones().is_empty() {
            self.replica.peer_table().request_probe();
        }
        // A lagging replica may have admitted a clone's calls before it could recognize the clone.
        for (node, incarnation) in table.clones() {
            running.engine.follower.incarnations.forget(node, incarnation);
        }
        let (newest, contradicts) = compare_logs(&running, marks, remote);
        Ok(v1::IdentifyResponse {
            agrees: running.raft.machine.agrees(request.applied_index, &request.digest),
            known_index: running.known_index(route.from),
            incarnation_met: running.engine.follower.incarnations.highest(route.from),
            committed: newest.map(|sample| convert::log_id_to_pb(&sample.id)),
            committed_crc: newest.map_or(0, |sample| sample.crc),
            contradicts,
            ..description
        })
    }

    pub(crate) async fn vote(
        &self,
        route: Route,
        request: v1::VoteRequest,
    ) -> Result<v1::VoteResponse, CallError> {
        let running = self.admit(route)?;
        if let Some(vote) =
            request.vote.filter(|_| request.leadership_transfer && !request.pre_vote)
        {
            // The successor's vote request may arrive before the old leader's transfer request.
            running.members.transfer.record(vote.term.saturating_sub(1), Cause::Remote);
        }
        running.engine.voter.vote(&request).await
    }

    pub(crate) fn check_link(
        &self,
        route: Route,
        request: &CheckRequest,
    ) -> Result<CheckResponse, CallError> {
        let running = self.admit(route)?;
        let links = &self.replica.peer_table().links;
        if running.raft.membership().get_node(&route.from).is_some() {
            links.record(route.from, View::from_pb(request));
        }
        Ok(CheckResponse { view: links.to_pb(running.raft.me) })
    }

    pub(crate) fn append(
        &self,
        route: Route,
        requests: impl Stream<Item = Result<v1::AppendRequest, CallError>> + Send + 'static,
    ) -> Result<ResponseStream<v1::AppendResponse>, CallError> {
        Ok(self.admit(route)?.engine.follower.append(route, requests))
    }

    pub(crate) async fn install_snapshot(
        &self,
        route: Route,
        chunks: impl Stream<Item = Result<v1::SnapshotChunk, CallError>> + Unpin + Send,
    ) -> Result<v1::InstallSnapshotResponse, CallError> {
        let running = self.admit(route)?;
        if self.replica.state().watchdog().is_some_and(|it| it.is_uncompared) {
            self.replica.peer_table().request_probe();
            return Err(CallError::failed("the replica has not compared its log yet"));
        }
        running.engine.follower.install_snapshot(chunks).await
    }

    pub(crate) async fn transfer_leader(
        &self,
        route: Route,
        request: v1::TransferLeaderRequest,
    ) -> Result<v1::TransferLeaderResponse, CallError> {
        let running = self.admit(route)?;
        if let Some(from) = request.from_leader {
            running.members.transfer.record(from.term, Cause::Remote);
        }
        running.engine.voter.transfer_leader(&request).await
    }

    pub(crate) async fn propose(
        &self,
        route: Route,
        request: v1::ProposeRequest,
    ) -> Result<v1::ProposeReply, CallError> {
        let running = self.admit(route)?;
        let deadline = Instant::now() + Duration::from_millis(request.timeout_ms.into());
        let mutations = decode_mutations(request.mutations).map_err(CallError::invalid)?;
        self.replica.local().mark_served(mutations.iter().map(|it| &it.change));
        let trace = |at| Context::from_pb(&request.traces, at);
        let process = self.replica.state().process;
        let sent = request.deadlines.iter().filter(|it| it.process == process);
        let uptime = &self.replica.peer_table().uptime;
        let each: Vec<_> =
            sent.flat_map(|it| &it.uptime_ms).map(|ms| uptime.instant(*ms, deadline)).collect();
        let results = running.proposer.propose_as_leader(mutations, deadline, &each, trace).await;
        Ok(attempt::results_to_pb(results))
    }

    pub(crate) async fn read_index(
        &self,
        route: Route,
        request: v1::ReadIndexRequest,
    ) -> Result<v1::ReadIndexResponse, CallError> {
        let running = self.admit(route)?;
        let deadline = Instant::now() + Duration::from_millis(request.timeout_ms.into());
        Ok(match running.engine.reader.read_index_as_leader(deadline).await {
            Ok(ReadIndex { index, term }) => {
                v1::ReadIndexResponse { index, term, unavailable: String::new() }
            }
            Err(err) => {
                Span::current().fail(&err);
                v1::ReadIndexResponse { index: 0, term: 0, unavailable: err.cause() }
            }
        })
    }

    pub(crate) async fn change_members(
        &self,
        route: Route,
        request: v1::ChangeMembersRequest,
    ) -> Result<v1::ChangeMembersResponse, CallError> {
        // These two concern only this replica, and work while Raft is not running.
        if let Some(Change::Unfence(node_id) | Change::Recover(v1::Recover { node_id, .. })) =
            request.change
        {
            let (local, state) = (self.replica.local(), self.replica.state());
            if node_id != state.identity.node {
                let text =
                    format!("this address belongs to another replica, {}", state.identity.name);
                return Err(CallError::Refused(text));
            }
            return Ok(error::response(match request.change {
                Some(Change::Recover(it)) => local.recover(it.dry_run).await,
                _ => local.unfence(),
            }));
        }
        // A joining replica does not know the node id of the member it calls.
        let running = self.admit_any(route)?;
        let change = request.change.ok_or_else(|| CallError::invalid("no change is specified"))?;
        if let (Change::Fault(fault), 1..) = (&change, route.from) {
            return Ok(error::response(running.members.obey(route.from, *fault)));
        }
        let label = self.replica.state().options.label.clone();
        // A forwarding member has already compared the labels, and operators may override them.
        let joins = matches!(change, Change::Join(_)) && (route.from, route.to) != (0, 0);
        if joins && route.to == 0 && labels_differ(&request.label, &label) {
            let text = format!("this cluster has the --cluster.label {label:?}");
            return Ok(error::response(Err(MembershipError::Permanent(text))));
        }
        // A member that returns at a new address may be needed to elect the leader that records it.
        if let Change::Join(v1::Member { node_id, address, .. }) = &change {
            running.members.peers.record_address(*node_id, address);
        }
        let change = MembershipRequest {
            change,
            by_operator: route.from == 0,
            keep: request.keep,
            force: request.force,
        };
        let timeout = if joins { JOIN_TIMEOUT } else { CHANGE_TIMEOUT };
        let changed = match route.to {
            0 => running.members.change(change, Instant::now() + timeout).await,
            _ => running.members.change_as_leader(change).await,
        };
        Ok(error::response(changed))
    }

    /// Makes the replica report not ready for the requested time, ahead of its removal.
    pub(crate) async fn leave(
        &self,
        route: Route,
        request: v1::LeaveRequest,
    ) -> Result<v1::LeaveResponse, CallError> {
        self.admit_any(route)?;
        self.replica.announce_removal(Duration::from_millis(request.for_ms.into())).await;
        Ok(v1::LeaveResponse {})
    }

    /// Streams a snapshot. Unless `stale` is set, it includes every change acknowledged before the call.
    pub(crate) async fn export_snapshot(
        &self,
        route: Route,
        request: v1::ExportSnapshotRequest,
        max_format: u32,
    ) -> Result<ResponseStream<v1::SnapshotChunk>, CallError> {
        self.admit_any(route)?;
        // The caller verifies the backup, and would report it as corrupt.
        if self.replica.view().newest_format().is_some_and(|it| it.number() > max_format) {
            let why = "this ctl cannot read the cluster's log format; use the ctl of the cluster's version";
            return Err(CallError::Failed(why.to_owned()));
        }
        let deadline = Instant::now() + Duration::from_millis(request.timeout_ms.into());
        let exported = if request.stale {
            self.replica.export_stale()
        } else {
            self.replica.export(deadline).await
        };
        let SnapshotExport { blocks, .. } = exported.map_err(CallError::failed)?;
        let chunks = stream::unfold(blocks, |mut blocks| async move {
            let data = blocks.recv().await?;
            let crc32 = crc32fast::hash(&data);
            Some((Ok(v1::SnapshotChunk { header: None, data, crc32 }), blocks))
        });
        Ok(chunks.boxed())
    }
}

/// Returns a sample of the local log for the caller to check, and whether the local log has
/// committed a different entry at the index of the caller's sample.
fn compare_logs(
    running: &Running,
    stored: &LeaderMarks,
    remote: Option<Sample>,
) -> (Option<Sample>, bool) {
    let Some(remote) = remote.filter(|_| running.disk.is_readable()) else {
        return (None, false);
    };
    let marks = running.raft.machine.leader_marks().merge(stored);
    let last = running.raft.machine.last_applied().log_id.map(entry_id);
    let has_other_leader = marks.contradict(last, entry_id(remote.id));
    // An unreadable entry does not count as a conflict.
    blocking::in_place(|| {
        let local = Sample::newest(&running.log).unwrap_or(None);
        (local, has_other_leader || remote.is_contradicted_by(&running.log).unwrap_or(false))
    })
}

/// How long a follower keeps trying to forward a membership change to the leader.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(5);
/// The limit for a join. It is short because the joining replica retries, and reports why it waits.
const JOIN_TIMEOUT: Duration = Duration::from_secs(1);

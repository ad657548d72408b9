//! A replica's responses to leaders and candidates.
//!
//! openraft responds to nothing while it saves a vote or truncates the log. A slow disk would then look
//! like a lost leader or a lost quorum. Heartbeats and pre-votes promise nothing about the disk, so they
//! get their responses here.
//!
//! The leader's lease that they check only prevents needless elections: openraft still grants and counts
//! every vote.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::{Either, ready};
use futures_util::stream::unfold;
use futures_util::{FutureExt as _, Stream, StreamExt as _};
use openraft::async_runtime::WatchReceiver;
use openraft::raft::{TransferLeaderRequest, VoteRequest, VoteResponse};

use tokio::task::coop::unconstrained;
use tokio::time::Instant;

use crate::instrument::fault_injection::{Bug, bug};
use crate::pb::v1;
use crate::quorum::Fault;
use crate::raft::leader::contact::{self, LeaderContact};
use crate::raft::log::backpressure::{
    Unacknowledged, WAITING_APPENDS_MAX, make_room, wait_for_capacity,
};
use crate::raft::members::transfer::Cause;
use crate::raft::node::running::Running;
use crate::raft::peers::followers::QUORUM_AGE_UNKNOWN;
use crate::raft::runtime::pipeline::pipelined;
use crate::raft::state::store::Raft;
use crate::raft::transport::{CallError, ResponseStream, Route};
use crate::raft::types::{AppendRequest, AppendResult, TypeConfig, convert};

/// Decides on a pre-vote, which is denied while this replica has a working leader.
pub(in crate::raft) async fn pre_vote(
    running: &Running,
    request: &VoteRequest<TypeConfig>,
) -> VoteResponse<TypeConfig> {
    let is_open = !has_leader(running).await && !running.votes.is_election_pending();
    let denied = denial(running);
    let vote_granted = is_open
        && request.last_log_id >= denied.last_log_id
        && request.vote >= denied.vote
        && (running.disk.latency().is_zero()
            || running.election_timer.try_support(request.vote.leader_id.node_id));
    VoteResponse { vote_granted, ..denied }
}

/// Decides on a vote. It is denied while this replica has a working leader, unless that leader is
/// transferring its leadership.
pub(in crate::raft) async fn vote(
    running: &Running,
    request: VoteRequest<TypeConfig>,
    is_transfer: bool,
) -> Result<VoteResponse<TypeConfig>, CallError> {
    let is_denied = !is_transfer && has_leader(running).await;
    running.election_timer.on_other_candidate();
    if is_denied {
        return Ok(denial(running));
    }
    if is_transfer {
        // The successor's vote request may arrive before the old leader's transfer request.
        running
            .members
            .transfer
            .record(request.vote.leader_id.term.saturating_sub(1), Cause::Remote);
    }
    // This only makes openraft skip its own lease, which is much longer: see `node::engine`.
    let request = VoteRequest { leadership_transfer_from: running.votes.newest(), ..request };
    running.raft.vote(request).await.map_err(|err| CallError::Failed(err.to_string()))
}

fn denial(running: &Running) -> VoteResponse<TypeConfig> {
    let last_log = running.last_log();
    VoteResponse::new(running.metrics().vote, last_log, false)
}

/// Whether this replica is a leader with a quorum, or has just heard one that has not exited since.
async fn has_leader(running: &Running) -> bool {
    let lease = running.timing.lease();
    let heard = || {
        let leader = running.election_timer.leader_within(lease);
        leader.filter(|it| Some(*it) >= running.votes.newest())
    };
    let exited = match heard() {
        Some(leader) => running.exits.has_exited(leader).await.then_some(leader),
        None => None,
    };
    heard().is_some_and(|it| Some(it) != exited) || running.has_quorum()
}

/// Lets a successor that has the leader's last entry campaign before that is durable. Its vote is
/// written after the entry, often with the same fsync.
pub(super) fn without_flush_wait(
    running: &Running,
    request: TransferLeaderRequest<TypeConfig>,
) -> TransferLeaderRequest<TypeConfig> {
    let last_log = running.last_log();
    if request.last_log_id() > last_log.as_ref() {
        return request;
    }
    TransferLeaderRequest::new(*request.from_leader(), *request.to_node_id(), None)
}

/// Responds to a leader's heartbeats and entries, in order. The first rejection ends the stream.
pub(in crate::raft) fn append(
    running: &Arc<Running>,
    route: Route,
    requests: impl Stream<Item = Result<v1::AppendRequest, CallError>> + Send + 'static,
) -> ResponseStream<v1::AppendResponse> {
    // An idle stream must not keep a stopped Raft in memory.
    let state = (Box::pin(requests), Arc::downgrade(running), None, Unacknowledged::new());
    let accepted = unfold(state, move |(mut requests, weak, guard, window)| async move {
        let request = requests.next().await?.ok()?;
        let bytes = request.entries.iter().flat_map(|it| &it.batch).map(Bytes::len).sum();
        let held = (window.admit(bytes).await?, make_room(bytes).await);
        let running = weak.upgrade()?;
        let request = accept(&running, route, request).await?;
        let guard = guard.or_else(|| running.exits.on_stream(request.vote, route.process));
        let result = if confirm_heartbeat(&running, &request) {
            Either::Left(ready(Ok(Ok(request.prev_log_id))))
        } else {
            // The first poll must submit the request, or a later one could overtake it.
            Either::Right(unconstrained(submit(running.raft.clone(), request, held)))
        };
        Some((result, (requests, weak, guard, window)))
    });
    // Entries are applied before they are durable, so reading ahead keeps scrapes off a slow disk.
    let results = Some(pipelined(accepted, WAITING_APPENDS_MAX).boxed());
    let responses = unfold(results, |mut results| async move {
        let result = results.as_mut()?.next().await?;
        let rest = results.filter(|_| matches!(result, Ok(Ok(_))));
        Some((result.map(|result| convert::append_result_to_pb(&result)), rest))
    });
    responses.boxed()
}

/// Decodes a request, and records the contact with its sender. `None` ends the stream: the leader
/// retries later, and commits with the other replicas.
async fn accept(running: &Running, route: Route, pb: v1::AppendRequest) -> Option<AppendRequest> {
    // A newer incarnation may have replaced a paused sender.
    running.incarnations.admits(route.from, route.incarnation).then_some(())?;
    // A leader that no quorum has acknowledged yet neither proves freshness nor revokes it.
    let quorum_age = Some(pb.quorum_age_ms).filter(|age| *age != QUORUM_AGE_UNKNOWN);
    let at =
        quorum_age.and_then(|age| Instant::now().checked_sub(Duration::from_millis(age.into())));
    let bytes = new_bytes(running, &pb);
    let request = convert::append_from_pb(pb).inspect_err(|err| {
        tracing::error!(
            err = %err,
            "cannot decode the log entries that a peer sent; if this repeats, compare the versions"
        );
    });
    let request = request.ok()?;
    if Some(request.vote) >= running.votes.newest() {
        running.election_timer.on_leader_contact(request.vote);
        if let Some(at) = at {
            let commit = contact::commit_known_to(&request.vote, request.leader_commit);
            running.contact.record(LeaderContact { at, commit });
        }
    }
    let is_needed = || running.is_needed_for_quorum();
    if running.disk.fault() == Some(Fault::DiskWrites)
        || bytes > 0 && !running.disk_space.accepts_replicated(bytes, is_needed)
    {
        return None;
    }
    if bytes > 0 {
        wait_for_capacity(&running.log).await;
    } else if bug(Bug::HeartbeatWaitsForDisk) {
        let last = running.last_log();
        let mut progress = running.raft.watch_log_progress();
        progress.wait_until(|it| it.as_ref().and_then(|it| it.last_log_id) >= last).await.ok()?;
    }
    Some(request)
}

/// The size of the batches that would be written. A new leader also sends some that the log has.
fn new_bytes(running: &Running, request: &v1::AppendRequest) -> u64 {
    let last = running.last_log();
    let new =
        request.entries.iter().filter(|it| it.log_id.as_ref().map(convert::log_id_from_pb) > last);
    new.flat_map(|entry| &entry.batch).map(|batch| batch.len() as u64).sum()
}

/// Whether a request can be acknowledged at once: it has no entries, the log is durable up to its
/// position, and no higher vote has been granted. If so, passes what is new in it on to openraft.
fn confirm_heartbeat(running: &Running, request: &AppendRequest) -> bool {
    if !request.entries.is_empty() {
        return false;
    }
    let flushed = running.raft.watch_log_progress().get().filter(|it| it.vote == request.vote);
    let is_durable = request.prev_log_id <= flushed.and_then(|it| it.last_log_id);
    let vote = running.votes.newest();
    let metrics = running.raft.metrics();
    let metrics = metrics.borrow_watched();
    let is_confirmed = is_durable && Some(request.vote) >= vote && metrics.running_state.is_ok();
    let has_news = Some(request.vote) != vote || request.leader_commit > metrics.local_committed;
    drop(metrics);
    if is_confirmed && has_news {
        // One poll submits it, unless openraft's queue is full. The next heartbeat then repeats it.
        drop(unconstrained(running.raft.append_entries(request.clone())).now_or_never());
    }
    is_confirmed
}

/// Passes a request to openraft, and waits until it is durable or rejected.
async fn submit(
    raft: Raft,
    request: AppendRequest,
    _held: impl Send,
) -> Result<AppendResult, CallError> {
    raft.append_entries(request).await.map_err(|err| CallError::Failed(err.to_string()))
}

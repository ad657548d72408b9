//! A replica's responses to the heartbeats, entries and snapshots of a leader.
//!
//! openraft responds to nothing while it saves a vote or truncates the log. A slow disk would then look
//! like a lost quorum. Heartbeats promise nothing about the disk, so they get their responses here.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::{Either, ready};
use futures_util::stream::unfold;
use futures_util::{FutureExt as _, Stream, StreamExt as _};
use openraft::async_runtime::WatchReceiver;
use tokio::task::coop::unconstrained;
use tokio::time::Instant;

use super::election::exit::ExitDetector;
use super::log::backpressure::{Unacknowledged, WAITING_APPENDS_MAX, make_room, wait_for_capacity};
use super::log::guard::LogGuard;
use super::log::store::LogStore;
use super::network::followers::QUORUM_AGE_UNKNOWN;
use super::network::snapshot_transfer;
use super::node::Raft;
use super::node::contact::{self, LeaderContact};
use super::observer::Observer;
use super::state::snapshots::{self, Snapshots};
use super::state::store::Openraft;
use super::types::{AppendRequest, AppendResult, convert};
use crate::instrument::fault_injection::{Bug, bug};
use crate::pb::v1;
use crate::peers::{CallError, Incarnations, ResponseStream, Route};
use crate::quorum::Fault;
use crate::runtime::pipelined;
use crate::telemetry::trace::{Span, key};

pub(crate) struct Follower {
    pub(super) raft: Arc<Raft>,
    pub(super) observer: Arc<Observer>,
    pub(super) exits: ExitDetector,
    pub(super) store: LogStore,
    pub(super) snapshots: Arc<Snapshots>,
    pub(crate) incarnations: Incarnations,
    pub(crate) guard: LogGuard,
}

impl Follower {
    /// Responds to a leader's heartbeats and entries, in order. The first rejection ends the stream.
    pub(crate) fn append(
        self: &Arc<Self>,
        route: Route,
        requests: impl Stream<Item = Result<v1::AppendRequest, CallError>> + Send + 'static,
    ) -> ResponseStream<v1::AppendResponse> {
        // An idle stream must not keep a stopped Raft in memory.
        let state = (Box::pin(requests), Arc::downgrade(self), None, Unacknowledged::new());
        let accepted = unfold(state, move |(mut requests, weak, guard, window)| async move {
            let request = requests.next().await?.ok()?;
            let bytes = request.entries.iter().flat_map(|it| &it.batch).map(Bytes::len).sum();
            let held = (window.admit(bytes).await?, make_room(bytes).await);
            let this = weak.upgrade()?;
            let request = this.accept(route, request).await?;
            let guard = guard.or_else(|| this.exits.on_stream(request.vote, route.process));
            let result = if this.confirm_heartbeat(&request) {
                Either::Left(ready(Ok(Ok(request.prev_log_id))))
            } else {
                // The first poll must submit the request, or a later one could overtake it.
                Either::Right(unconstrained(submit(this.raft.inner.clone(), request, held)))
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
    async fn accept(&self, route: Route, pb: v1::AppendRequest) -> Option<AppendRequest> {
        // A newer incarnation may have replaced a paused sender.
        self.incarnations.admits(route.from, route.incarnation).then_some(())?;
        // A leader that no quorum has acknowledged yet neither proves freshness nor revokes it.
        let quorum_age = Some(pb.quorum_age_ms).filter(|age| *age != QUORUM_AGE_UNKNOWN);
        let at = quorum_age
            .and_then(|age| Instant::now().checked_sub(Duration::from_millis(age.into())));
        let bytes = self.new_bytes(&pb);
        let request = convert::append_from_pb(pb).inspect_err(|err| {
            tracing::error!(%err, "cannot decode a peer's entries; if this repeats, compare the versions");
        });
        let request = request.ok()?;
        if Some(request.vote) >= self.store.votes.newest() {
            self.raft.election_timer.on_leader_contact(request.vote);
            if let Some(at) = at {
                let commit = contact::commit_known_to(&request.vote, request.leader_commit);
                self.raft.contact.record(LeaderContact { at, commit });
            }
            let applied = || self.raft.machine.last_applied().index_and_term().0;
            if self.guard.rejects(&request, &self.store.log, applied) {
                self.observer.table.request_probe();
                return None;
            }
        }
        let is_needed = || self.observer.is_needed_for_quorum(&self.raft.status());
        if self.observer.disk.fault() == Some(Fault::DiskWrites)
            || bytes > 0 && !self.observer.space.accepts_replicated(bytes, is_needed)
        {
            return None;
        }
        if bytes > 0 {
            wait_for_capacity(&self.store.log).await;
        } else if bug(Bug::HeartbeatWaitsForDisk) {
            let last = self.raft.last_log();
            let mut progress = self.raft.inner.watch_log_progress();
            progress
                .wait_until(|it| it.as_ref().and_then(|it| it.last_log_id) >= last)
                .await
                .ok()?;
        }
        Some(request)
    }

    /// The size of the batches that would be written. A new leader also sends some that the log has.
    fn new_bytes(&self, request: &v1::AppendRequest) -> u64 {
        let last = self.raft.last_log();
        let new = request
            .entries
            .iter()
            .filter(|it| it.log_id.as_ref().map(convert::log_id_from_pb) > last);
        new.flat_map(|entry| &entry.batch).map(|batch| batch.len() as u64).sum()
    }

    /// Whether a request can be acknowledged at once: it has no entries, the log is durable up to its
    /// position, and no higher vote has been granted. If so, passes what is new in it on to openraft.
    fn confirm_heartbeat(&self, request: &AppendRequest) -> bool {
        if !request.entries.is_empty() {
            return false;
        }
        let flushed =
            self.raft.inner.watch_log_progress().get().filter(|it| it.vote == request.vote);
        let is_durable = request.prev_log_id <= flushed.and_then(|it| it.last_log_id);
        let vote = self.store.votes.newest();
        let metrics = self.raft.inner.metrics();
        let metrics = metrics.borrow_watched();
        let is_confirmed =
            is_durable && Some(request.vote) >= vote && metrics.running_state.is_ok();
        let has_news =
            Some(request.vote) != vote || request.leader_commit > metrics.local_committed;
        drop(metrics);
        if is_confirmed && has_news {
            // One poll submits it, unless openraft's queue is full. The next heartbeat then repeats it.
            drop(unconstrained(self.raft.inner.append_entries(request.clone())).now_or_never());
        }
        is_confirmed
    }

    pub(crate) async fn install_snapshot(
        &self,
        chunks: impl Stream<Item = Result<v1::SnapshotChunk, CallError>> + Unpin + Send,
    ) -> Result<v1::InstallSnapshotResponse, CallError> {
        // An only voter has every committed entry, so this disk is an old copy. It is set aside instead.
        if self.raft.status().is_only_voter() {
            return Err(CallError::Refused("this replica is the only voter of its log".to_owned()));
        }
        let (directory, space) = (&self.snapshots.directory, &self.observer.space);
        let (vote, file) = snapshot_transfer::receive(directory, chunks, space).await?;
        let index = file.index;
        Span::current().set_log_id(index, file.term).set_number(key::BYTES, file.bytes);
        let snapshot = snapshots::describe(file).map_err(CallError::invalid)?;
        let installed = self.raft.inner.install_full_snapshot(vote, snapshot).await;
        let response = installed.map_err(CallError::failed)?;
        tracing::info!(index, "received a snapshot from the leader");
        Ok(v1::InstallSnapshotResponse { vote: Some(convert::vote_to_pb(&response.vote)) })
    }
}

/// Passes a request to openraft, and waits until it is durable or rejected.
async fn submit(
    raft: Openraft,
    request: AppendRequest,
    _held: impl Send,
) -> Result<AppendResult, CallError> {
    raft.append_entries(request).await.map_err(CallError::failed)
}

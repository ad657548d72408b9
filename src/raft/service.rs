//! What this replica answers its peers.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use futures_util::{Stream, StreamExt, stream};
use openraft::raft::StreamAppendError;
use parking_lot::Mutex;
use tokio::time::Instant;

use crate::group::decode_mutation;
use crate::pb::v1;
use crate::pb::v1::change_members_request::Change;
use crate::telemetry::trace::{Context, Span, key};

use super::error::Unavailable;
use super::export::Exported;
use super::leader::contact::{self, Heard};
use super::log::disk_space::DiskSpace;
use super::log::pace;
use super::log::sample::Sample;
use super::members::refused::{self, Refused};
use super::members::wish::Wish;
use super::node::running::Running;
use super::peers::followers::QUORUM_AGE_UNKNOWN;
use super::peers::info::{labels_differ, sample_from_pb};
use super::peers::snapshot_transfer;
use super::replica::Replica;
use super::requests::attempt;
use super::requests::reader::ReadIndex;
use super::runtime::blocking;
use super::state::snapshots::{self, Snapshot};
use super::transport::{Answers, CallError, Route};
use super::types::{NodeId, TypeConfig, convert};

/// Answers the calls of peers. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Service {
    replica: Replica,
}

impl Service {
    pub(crate) fn new(replica: Replica) -> Service {
        Service { replica }
    }

    /// The running replica, if the call is meant for it.
    fn admit(&self, route: Route) -> Result<Arc<Running>, CallError> {
        match route.to {
            0 => Err(CallError::Refused("this call must say for which node it is".to_owned())),
            _ => self.admit_any(route),
        }
    }

    /// The running replica, if the call is meant for it or, by node id 0, for whoever is here.
    fn admit_any(&self, route: Route) -> Result<Arc<Running>, CallError> {
        let table = self.replica.peer_table();
        if !table.admits(route.process) {
            let text = "the caller has not identified itself as a replica of this cluster";
            return Err(CallError::Refused(text.to_owned()));
        }
        let running = self.replica.running().map_err(|why| {
            table.record_invitation(route);
            CallError::Refused(format!("this replica has no cluster yet: {why}"))
        })?;
        let identity = &running.identity;
        if route.cluster != identity.cluster {
            return Err(CallError::Refused("this replica belongs to another cluster".to_owned()));
        }
        if ![0, identity.node].contains(&route.to) {
            let (me, to) = (NodeId(identity.node), NodeId(route.to));
            let text = format!("node {to} is not here, this is {} (node {me})", identity.name);
            return Err(CallError::Refused(text));
        }
        if !running.incarnations.admits(route.from, route.incarnation) {
            return Err(CallError::Refused(
                "another process on a copy of the caller's disk has taken its place".to_owned(),
            ));
        }
        Ok(running)
    }

    /// Who this replica is. Answered to anybody.
    pub(crate) fn identify(
        &self,
        route: Route,
        asked: &v1::IdentifyRequest,
    ) -> v1::IdentifyResponse {
        let (mut about, table) = (self.replica.describe(), self.replica.peer_table());
        table.record_call(route, asked, &about);
        // An empty replica of an older version joins only under its own label, as in a rollback.
        if asked.sender.is_none() && table.is_unlabelled(route.from) {
            about.label.clear();
        }
        let Ok(running) = self.replica.running() else {
            let known_index = self.replica.state().known_index(route.from);
            return v1::IdentifyResponse { known_index, ..about };
        };
        // A replica that lags behind may have admitted a clone's calls before it could tell.
        for (node, incarnation) in table.clones() {
            running.incarnations.forget(node, incarnation);
        }
        let (newest, contradicts) = compared(&running, asked);
        v1::IdentifyResponse {
            agrees: running.machine.agrees(asked.applied_index, &asked.digest),
            known_index: running.known_index(route.from),
            incarnation_met: running.incarnations.of(route.from),
            committed: newest.map(|sample| convert::log_id_to_pb(&sample.id)),
            committed_crc: newest.map_or(0, |sample| sample.crc),
            contradicts,
            ..about
        }
    }

    pub(crate) async fn vote(
        &self,
        route: Route,
        request: v1::VoteRequest,
    ) -> Result<v1::VoteResponse, CallError> {
        let running = self.admit(route)?;
        let asked = convert::vote_request_from_pb(&request).map_err(senseless)?;
        let answer = if request.pre_vote {
            running.raft.pre_vote(asked).await
        } else {
            // Before the vote is on the disk, which may take long.
            running.candidacy.another_stands();
            // The successor may be heard before the leader that has named it.
            if asked.leadership_transfer {
                running.transfer.heard_of(asked.vote.leader_id.term.saturating_sub(1));
            }
            running.raft.vote(asked).await
        };
        Ok(convert::vote_reply_to_pb(&answer.map_err(failed)?))
    }

    pub(crate) fn append(
        &self,
        route: Route,
        requests: impl Stream<Item = Result<v1::AppendRequest, CallError>> + Send + 'static,
    ) -> Result<Answers<v1::AppendResponse>, CallError> {
        let running = self.admit(route)?;
        let (contact, candidacy) = (Arc::clone(&running.contact), running.candidacy.clone());
        // openraft answers in the order of the requests.
        let arrivals = Arc::new(Mutex::new(VecDeque::new()));
        let noted = Arc::clone(&arrivals);
        let disk = Arc::clone(&running.disk_space);
        let incarnations = Arc::clone(&running.incarnations);
        let log = Arc::clone(&running.log);
        let requests = requests
            // Whoever was held up while its place was taken ends with the next request.
            .take_while(move |_| {
                std::future::ready(incarnations.admits(route.from, route.incarnation))
            })
            .then(move |request| {
                let log = Arc::clone(&log);
                async move {
                    if let Ok(request) = &request {
                        pace::wait_for_room(&log, request).await;
                    }
                    request
                }
            })
            .scan((), move |(), request| std::future::ready(note(request, &disk, &noted)));
        let answers = running.raft.stream_append(requests).map(move |result| {
            let arrived = arrivals.lock().pop_front();
            let result = result.map_err(failed)?;
            if let Some((at, sign)) = arrived {
                if !matches!(result, Err(StreamAppendError::HigherVote(_))) {
                    candidacy.led(at);
                }
                if let (Ok(_), Some(sign)) = (&result, sign) {
                    contact.heard(sign);
                }
            }
            Ok(convert::append_result_to_pb(&result))
        });
        Ok(answers.boxed())
    }

    pub(crate) async fn install_snapshot(
        &self,
        route: Route,
        chunks: impl Stream<Item = Result<v1::SnapshotChunk, CallError>> + Unpin + Send,
    ) -> Result<v1::InstallSnapshotResponse, CallError> {
        let running = self.admit(route)?;
        let room = |bytes| running.disk_space.promise(bytes).map_err(|full| full.to_string());
        let (vote, file) = snapshot_transfer::receive(&running.snapshots, chunks, room).await?;
        let index = file.index;
        Span::current().at(index, file.term).number(key::BYTES, file.bytes);
        let described: Snapshot = snapshots::describe(file).map_err(senseless)?;
        let installed = running.raft.install_full_snapshot(vote, described).await;
        let answer = installed.map_err(failed)?;
        tracing::info!(index, "received a snapshot from the leader");
        Ok(v1::InstallSnapshotResponse { vote: Some(convert::vote_to_pb(&answer.vote)) })
    }

    pub(crate) async fn transfer_leader(
        &self,
        route: Route,
        request: v1::TransferLeaderRequest,
    ) -> Result<v1::TransferLeaderResponse, CallError> {
        let running = self.admit(route)?;
        let asked = convert::transfer_from_pb(&request).map_err(senseless)?;
        running.transfer.heard_of(asked.from_leader().leader_id.term);
        let answer = running.raft.handle_transfer_leader(asked).await.map_err(failed)?;
        running.candidacy.leader_leaves();
        Ok(convert::transfer_reply_to_pb(&answer))
    }

    pub(crate) async fn propose(
        &self,
        route: Route,
        request: v1::ProposeRequest,
    ) -> Result<v1::ProposeResponse, CallError> {
        let running = self.admit(route)?;
        let deadline = Instant::now() + Duration::from_millis(request.timeout_ms.into());
        self.replica.mark_served();
        let (leader, traces) = (&running.proposer, &request.traces);
        let proposed = request.mutations.into_iter().enumerate().map(|(at, mutation)| async move {
            let mutation = decode_mutation(mutation).map_err(senseless)?;
            let result =
                leader.propose_as_leader(mutation, deadline, Context::from_pb(traces, at)).await;
            Ok(attempt::result_to_pb(result))
        });
        let results = futures_util::future::try_join_all(proposed).await?;
        Ok(v1::ProposeResponse { results })
    }

    pub(crate) async fn read_index(
        &self,
        route: Route,
        request: v1::ReadIndexRequest,
    ) -> Result<v1::ReadIndexResponse, CallError> {
        let running = self.admit(route)?;
        let deadline = Instant::now() + Duration::from_millis(request.timeout_ms.into());
        Ok(match running.reader.read_index_as_leader(deadline).await {
            Ok(ReadIndex { index, term }) => {
                v1::ReadIndexResponse { index, term, unavailable: String::new() }
            }
            Err(err) => {
                Span::current().fail(&err);
                v1::ReadIndexResponse { index: 0, term: 0, unavailable: detail_of(&err) }
            }
        })
    }

    pub(crate) async fn change_members(
        &self,
        route: Route,
        request: v1::ChangeMembersRequest,
    ) -> Result<v1::ChangeMembersResponse, CallError> {
        if let Some(Change::Unfence(node)) = request.change {
            let identity = &self.replica.state().identity;
            if node != identity.node {
                return Err(CallError::Refused(format!(
                    "another replica, {}, is there",
                    identity.name
                )));
            }
            return Ok(refused::response(self.replica.unfence()));
        }
        // Whoever asks to join does not know whom it asks.
        let running = self.admit_any(route)?;
        let change = request.change.ok_or_else(|| senseless("a change of nothing"))?;
        let label = self.replica.state().options.label.clone();
        // Whoever passes it on to the leader has compared them, and operators may know better.
        let joins = matches!(change, Change::Join(_)) && (route.from, route.to) != (0, 0);
        if joins && route.to == 0 && labels_differ(&request.label, &label) {
            let text = format!("this cluster has the --cluster.label {label:?}");
            return Ok(refused::response(Err(Refused::Never(text))));
        }
        // Whoever comes back elsewhere may be needed to elect who is to change its address.
        if let Change::Join(v1::Member { node_id, address, .. }) = &change {
            running.peers.met_one(*node_id, address);
        }
        let wish = Wish::from_node(route.from, change).keeping(request.keep);
        let patience = if joins { JOIN_TIMEOUT } else { CHANGE_TIMEOUT };
        let changed = match route.to {
            0 => running.members.change(wish, Instant::now() + patience).await,
            _ => running.members.change_as_leader(wish).await,
        };
        Ok(refused::response(changed))
    }

    /// Tells the load balancer to go elsewhere, for as long as it is asked to.
    pub(crate) async fn leave(
        &self,
        route: Route,
        request: v1::LeaveRequest,
    ) -> Result<v1::LeaveResponse, CallError> {
        self.admit_any(route)?;
        self.replica.leave(Duration::from_millis(request.for_ms.into())).await;
        Ok(v1::LeaveResponse {})
    }

    /// What is stored as a snapshot file; unless `stale`, not older than any change acknowledged before.
    pub(crate) async fn export_snapshot(
        &self,
        route: Route,
        request: v1::ExportSnapshotRequest,
    ) -> Result<Answers<v1::SnapshotChunk>, CallError> {
        self.admit_any(route)?;
        let deadline = Instant::now() + Duration::from_millis(request.timeout_ms.into());
        let exported = if request.stale {
            self.replica.export_stale()
        } else {
            self.replica.export(deadline).await
        };
        let Exported { blocks, .. } = exported.map_err(|err| CallError::Failed(err.to_string()))?;
        let chunks = stream::unfold(blocks, |mut blocks| async move {
            let data = blocks.recv().await?;
            let crc32 = crc32fast::hash(&data);
            Some((Ok(v1::SnapshotChunk { header: None, data, crc32 }), blocks))
        });
        Ok(chunks.boxed())
    }
}

/// What whoever asks can compare its log with, and whether the log here has another entry in the place of
/// one that it has committed.
fn compared(running: &Running, asked: &v1::IdentifyRequest) -> (Option<Sample>, bool) {
    let Some(theirs) = sample_from_pb(asked.committed.as_ref(), asked.committed_crc) else {
        return (None, false);
    };
    // What cannot be read contradicts nobody.
    blocking::in_place(|| {
        let mine = Sample::newest(&running.log).unwrap_or(None);
        (mine, theirs.is_contradicted_by(&running.log).unwrap_or(false))
    })
}

/// How long a replica that does not lead looks for the leader on behalf of who wants a change.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(5);
/// The same for one that joins, which asks again by itself and can tell people the reason meanwhile.
const JOIN_TIMEOUT: Duration = Duration::from_secs(1);

fn detail_of(unavailable: &Unavailable) -> String {
    match unavailable {
        Unavailable::NoQuorum(detail) => detail.clone(),
        other => other.to_string(),
    }
}

/// Takes a request apart and remembers when it came.
fn note(
    request: Result<v1::AppendRequest, CallError>,
    disk: &DiskSpace,
    arrivals: &Mutex<VecDeque<(Instant, Option<Heard>)>>,
) -> Option<openraft::raft::AppendEntriesRequest<TypeConfig>> {
    let request = request.ok()?;
    let batches = request.entries.iter().flat_map(|entry| &entry.batch);
    let bytes: u64 = batches.map(|batch| batch.len() as u64).sum();
    // A heartbeat takes no room, and without it this replica would stand for election.
    if bytes > 0 && !disk.takes_replicated(bytes) {
        // The stream ends here, the leader tries again later, and a quorum goes on without.
        return None;
    }
    let quorum_age_ms = request.quorum_age_ms;
    let quorum_age = Duration::from_millis(quorum_age_ms.into());
    let request = match convert::append_from_pb(request) {
        Ok(request) => request,
        Err(err) => {
            tracing::error!(err = %err, "a peer sent entries that make no sense");
            return None;
        }
    };
    // A leader that no quorum has followed yet proves nothing, and does not undo what was proved.
    let commit = contact::commit_known_to(&request.vote, request.leader_commit);
    let followed = quorum_age_ms != QUORUM_AGE_UNKNOWN;
    let now = Instant::now();
    let at = followed.then(|| now.checked_sub(quorum_age)).flatten();
    let sign = at.map(|at| Heard { at, commit });
    arrivals.lock().push_back((now, sign));
    Some(request)
}

fn failed(err: impl std::fmt::Display) -> CallError {
    CallError::Failed(err.to_string())
}

fn senseless(err: impl std::fmt::Display) -> CallError {
    CallError::Failed(format!("a call that makes no sense: {err}"))
}

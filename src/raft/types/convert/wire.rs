//! Protobuf encodings of the Raft requests and responses between replicas.

use std::io;
use std::time::Duration;

use openraft::raft::{AppendError, ConflictHint, TransferLeaderRequest, VoteRequest, VoteResponse};

use super::disk::{
    entry_from_pb, entry_to_pb, invalid_data, log_id_from_pb, log_id_to_pb, vote_from_pb,
    vote_to_pb,
};
use crate::pb::v1;
use crate::raft::types::{AppendRequest, AppendResult, TypeConfig, Vote, traces};
use crate::telemetry::trace::Context;

fn required_vote(pb: Option<&v1::Vote>) -> io::Result<Vote> {
    pb.map(vote_from_pb).ok_or_else(|| invalid_data("message", "it has no vote"))
}

pub(crate) fn vote_request_to_pb(
    request: &VoteRequest<TypeConfig>,
    pre_vote: bool,
) -> v1::VoteRequest {
    v1::VoteRequest {
        vote: Some(vote_to_pb(&request.vote)),
        last_log_id: request.last_log_id.as_ref().map(log_id_to_pb),
        leadership_transfer: request.leadership_transfer_from.is_some(),
        pre_vote,
    }
}

/// The message says only whether it is a pre-vote or follows a transfer; the caller reads those flags.
pub(crate) fn vote_request_from_pb(pb: &v1::VoteRequest) -> io::Result<VoteRequest<TypeConfig>> {
    let vote = required_vote(pb.vote.as_ref())?;
    Ok(VoteRequest::new(vote, pb.last_log_id.as_ref().map(log_id_from_pb)))
}

pub(crate) fn vote_reply_to_pb(reply: &VoteResponse<TypeConfig>) -> v1::VoteResponse {
    v1::VoteResponse {
        vote: Some(vote_to_pb(&reply.vote)),
        granted: reply.vote_granted,
        last_log_id: reply.last_log_id.as_ref().map(log_id_to_pb),
    }
}

pub(crate) fn vote_reply_from_pb(pb: &v1::VoteResponse) -> io::Result<VoteResponse<TypeConfig>> {
    Ok(VoteResponse {
        vote: required_vote(pb.vote.as_ref())?,
        vote_granted: pb.granted,
        last_log_id: pb.last_log_id.as_ref().map(log_id_from_pb),
    })
}

pub(crate) fn append_to_pb(request: &AppendRequest) -> v1::AppendRequest {
    v1::AppendRequest {
        vote: Some(vote_to_pb(&request.vote)),
        prev_log_id: request.prev_log_id.as_ref().map(log_id_to_pb),
        leader_commit: request.leader_commit.as_ref().map(log_id_to_pb),
        entries: request.entries.iter().map(entry_to_pb).collect(),
        quorum_age_ms: 0,
        traces: Vec::new(),
    }
}

pub(crate) fn append_from_pb(pb: v1::AppendRequest) -> io::Result<AppendRequest> {
    let entries = pb.entries.into_iter().enumerate().map(|(position, entry)| {
        Ok(traces::with_context(entry_from_pb(entry)?, Context::from_pb(&pb.traces, position)))
    });
    Ok(AppendRequest {
        vote: required_vote(pb.vote.as_ref())?,
        prev_log_id: pb.prev_log_id.as_ref().map(log_id_from_pb),
        entries: entries.collect::<io::Result<_>>()?,
        leader_commit: pb.leader_commit.as_ref().map(log_id_from_pb),
    })
}

pub(crate) fn append_result_to_pb(result: &AppendResult) -> v1::AppendResponse {
    use v1::append_response::Result as Pb;
    let mut conflict_hint = Vec::new();
    let result = match result {
        Ok(matched) => Pb::Matched(v1::Matched { log_id: matched.as_ref().map(log_id_to_pb) }),
        Err(AppendError::Conflict { log_id, hint }) => {
            conflict_hint.extend(hint.iter().flat_map(|it| &it.log_ids).map(log_id_to_pb));
            Pb::Conflict(log_id_to_pb(log_id))
        }
        Err(AppendError::HigherVote(vote)) => Pb::HigherVote(vote_to_pb(vote)),
    };
    v1::AppendResponse { result: Some(result), conflict_hint }
}

pub(crate) fn append_result_from_pb(pb: &v1::AppendResponse) -> io::Result<AppendResult> {
    use v1::append_response::Result as Pb;
    Ok(match pb.result.as_ref().ok_or_else(|| invalid_data("message", "it has no result"))? {
        Pb::Matched(matched) => Ok(matched.log_id.as_ref().map(log_id_from_pb)),
        Pb::Conflict(log_id) => {
            let ids: Vec<_> = pb.conflict_hint.iter().map(log_id_from_pb).collect();
            let hint = (!ids.is_empty()).then(|| ConflictHint::new(ids));
            Err(AppendError::Conflict { log_id: log_id_from_pb(log_id), hint })
        }
        Pb::HigherVote(vote) => Err(AppendError::HigherVote(vote_from_pb(vote))),
    })
}

pub(crate) fn transfer_to_pb(
    request: &TransferLeaderRequest<TypeConfig>,
) -> v1::TransferLeaderRequest {
    v1::TransferLeaderRequest {
        from_leader: Some(vote_to_pb(request.from_leader())),
        to_node_id: *request.to_node_id(),
        last_log_id: request.last_log_id().map(log_id_to_pb),
    }
}

pub(crate) fn transfer_from_pb(
    pb: &v1::TransferLeaderRequest,
) -> io::Result<TransferLeaderRequest<TypeConfig>> {
    let vote = required_vote(pb.from_leader.as_ref())?;
    Ok(TransferLeaderRequest::new(vote, pb.to_node_id, pb.last_log_id.as_ref().map(log_id_from_pb)))
}

/// A duration in whole milliseconds, at least 1.
pub(crate) fn millis(duration: Duration) -> u32 {
    u32::try_from(duration.as_millis()).unwrap_or(u32::MAX).max(1)
}

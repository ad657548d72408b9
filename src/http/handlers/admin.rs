//! The admin API: wiping everything, and taking it home as a file.

use axum::extract::State;
use http::StatusCode;
use http::header::{CONTENT_TYPE, HeaderValue};

use crate::group::{Change, Outcome};
use crate::http::answer::error::ApiError;
use crate::http::answer::reply::{self, Reply};
use crate::http::edge::{Call, EdgeState, Stamp};
use crate::http::request::parameters::Parameters;
use crate::http::request::{request_id, selection};
use crate::raft::Exported;

/// Deletes all groups, and answers after that is committed; upstream only queues it.
pub(crate) async fn wipe(State(edge): EdgeState, call: Call) -> Result<Reply, ApiError> {
    selection::refuse_dry_run(call.query())?;
    let id = request_id::of_wipe(&call.head, &call.caller.principal);
    let applied = edge.replica.propose(id, Change::Wipe, edge.deadline(&call)).await?;
    match applied.outcome {
        Outcome::Applied => {
            tracing::info!(index = applied.index, "wiped all groups");
            let stamp = Stamp::after(&applied);
            Ok(edge.stamp(reply::empty(StatusCode::ACCEPTED), stamp))
        }
        Outcome::Rejected(text) | Outcome::OverLimit(text) => Err(ApiError::Internal(text)),
    }
}

/// The state as a snapshot file. With `?consistency=stale`, this replica's state, without a quorum.
pub(crate) async fn snapshot(
    State(edge): EdgeState,
    parameters: Parameters,
    call: Call,
) -> Result<Reply, ApiError> {
    // Only the request can ask for it: `--read.consistency=stale` must not make backups stale.
    let exported = match parameters.text("consistency") {
        Some("stale") => edge.replica.export_stale()?,
        _ => edge.replica.export(edge.read_deadline(&call)).await?,
    };
    let Exported { index, term, age, blocks } = exported;
    let mut reply = reply::streamed(StatusCode::OK, blocks);
    let octets = HeaderValue::from_static("application/octet-stream");
    reply.headers_mut().insert(CONTENT_TYPE, octets);
    Ok(edge.stamp(reply, Stamp { index, term, age }))
}

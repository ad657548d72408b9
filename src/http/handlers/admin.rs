//! The admin API's wipe and snapshot download.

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

/// Deletes all groups, and responds once that is committed. The Pushgateway only queues the wipe.
pub(crate) async fn wipe(State(state): EdgeState, ctx: Call) -> Result<Reply, ApiError> {
    selection::refuse_dry_run(ctx.query())?;
    let id = request_id::of_wipe(&ctx.head, &ctx.caller.principal);
    let applied = state.replica.propose(id, Change::Wipe, state.deadline(&ctx)).await?;
    match applied.outcome {
        Outcome::Applied => {
            tracing::info!(index = applied.index, "wiped all groups");
            let position = Stamp::after(&applied);
            Ok(state.stamp(reply::empty(StatusCode::ACCEPTED), position))
        }
        Outcome::Rejected(text) | Outcome::OverLimit(text) => Err(ApiError::Internal(text)),
    }
}

/// Streams a snapshot file. With `?consistency=stale`, exports the local state without a quorum.
pub(crate) async fn snapshot(
    State(state): EdgeState,
    parameters: Parameters,
    ctx: Call,
) -> Result<Reply, ApiError> {
    // Only the request can opt in: `--read.consistency=stale` must not make backups stale.
    let exported = match parameters.text("consistency") {
        Some("stale") => state.replica.export_stale()?,
        _ => state.replica.export(state.read_deadline(&ctx)).await?,
    };
    let Exported { index, term, age, blocks } = exported;
    let mut reply = reply::streamed(StatusCode::OK, blocks);
    let octets = HeaderValue::from_static("application/octet-stream");
    reply.headers_mut().insert(CONTENT_TYPE, octets);
    Ok(state.stamp(reply, Stamp { index, term, age }))
}

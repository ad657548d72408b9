//! The admin API's wipe and snapshot download.

use http::StatusCode;
use http::header::CONTENT_TYPE;

use crate::group::Outcome;
use crate::group::change::Change;
use crate::http::request::parameters::Parameters;
use crate::http::request::{request_id, selection};
use crate::http::response::error::{ApiError, ApiResult};
use crate::http::response::reply::{self, Reply};
use crate::http::state::{LogPosition, RequestContext, SharedState};
use crate::raft::SnapshotExport;

/// Deletes all groups, and responds once that is committed. The Pushgateway only queues the wipe.
pub(crate) async fn wipe(state: &SharedState, ctx: &mut RequestContext) -> ApiResult<Reply> {
    ctx.caller.check_wipe().map_err(ApiError::Denied)?;
    selection::reject_dry_run(ctx.query())?;
    let id = request_id::for_wipe(&ctx.head, &ctx.caller.principal);
    let mutation = request_id::without_body(&ctx.head, id, Change::Wipe);
    let applied = state.replica.propose(mutation, ctx.write_deadline()).await?;
    match applied.outcome {
        Outcome::Applied => {
            tracing::info!(index = applied.index, "wiped all groups");
            let position = LogPosition::from_write(&applied);
            Ok(state.with_position(reply::empty(StatusCode::ACCEPTED), position))
        }
        Outcome::Rejected(text) | Outcome::OverLimit(text) => Err(ApiError::Internal(text)),
    }
}

/// Streams a snapshot file. With `?consistency=stale`, exports the local state without a quorum.
pub(crate) async fn snapshot(state: &SharedState, ctx: &mut RequestContext) -> ApiResult<Reply> {
    let parameters = Parameters::from_query(ctx.query());
    ctx.caller.check_export().map_err(ApiError::Denied)?;
    // Only the request can opt in: `--read.consistency=stale` must not make backups stale.
    let exported = match parameters.text("consistency") {
        Some("stale") => state.replica.export_stale()?,
        _ => state.replica.export(state.read_deadline(ctx)).await?,
    };
    let SnapshotExport { index, term, age, blocks } = exported;
    let mut reply = reply::streamed(StatusCode::OK, blocks);
    reply::set_text(reply.headers_mut(), CONTENT_TYPE, "application/octet-stream");
    Ok(state.with_position(reply, LogPosition { index, term, age }))
}

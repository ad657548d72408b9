//! DELETE of one group.

use axum::extract::State;
use axum::response::IntoResponse as _;
use http::StatusCode;

use crate::group::{Change, Outcome};
use crate::http::request::path::PathLabels;
use crate::http::request::{request_id, selection, warnings};
use crate::http::response::error::{ApiError, ApiResult};
use crate::http::response::reply::{self, Reply};
use crate::http::routing::GroupPath;
use crate::http::spans;
use crate::http::state::{LogPosition, RequestContext, SharedState};

/// Deletes a group, and responds once that is committed. The Pushgateway only queues the delete.
pub(crate) async fn delete(
    State(state): SharedState,
    route: GroupPath,
    ctx: RequestContext,
) -> ApiResult<Reply> {
    selection::reject_dry_run(ctx.query())?;
    let labels = PathLabels::parse(&route, state.options.utf8_names)?;
    let Ok(key) = labels.into_key() else {
        // No group can have such a key, so there is nothing to delete.
        return Ok(reply::empty(StatusCode::ACCEPTED));
    };
    spans::record_group(&key);
    let id = request_id::for_group_change(&ctx.head, &ctx.caller.principal, &route);
    let applied =
        state.replica.propose(id, Change::Delete { key }, state.write_deadline(&ctx)).await?;
    let position = LogPosition::from_write(&applied);
    let reply = match applied.outcome {
        Outcome::Applied => {
            let warning = warnings::escaped_slashes(ctx.head.uri.path());
            ctx.accept(StatusCode::ACCEPTED, warning.as_slice())
        }
        Outcome::Rejected(text) | Outcome::OverLimit(text) => {
            ApiError::Internal(text).into_response()
        }
    };
    Ok(state.with_position(reply, position))
}

//! DELETE of one group.

use axum::extract::State;
use axum::response::IntoResponse as _;
use http::StatusCode;

use crate::group::{Change, Outcome};
use crate::http::answer::error::ApiError;
use crate::http::answer::reply::{self, Reply};
use crate::http::edge::{Call, EdgeState, Stamp};
use crate::http::request::path::PathLabels;
use crate::http::request::{doubts, request_id, selection};
use crate::http::routing::GroupPath;
use crate::http::spans;

/// Deletes a group, and responds once that is committed. The Pushgateway only queues the delete.
pub(crate) async fn delete(
    State(state): EdgeState,
    route: GroupPath,
    ctx: Call,
) -> Result<Reply, ApiError> {
    selection::refuse_dry_run(ctx.query())?;
    let labels = PathLabels::parse(&route, state.options.utf8_names)?;
    let Ok(key) = labels.into_key() else {
        // No group can have such a key, so there is nothing to delete.
        return Ok(reply::empty(StatusCode::ACCEPTED));
    };
    spans::group(&key);
    let id = request_id::of_group_change(&ctx.head, &ctx.caller.principal, &route);
    let applied = state.replica.propose(id, Change::Delete { key }, state.deadline(&ctx)).await?;
    let position = Stamp::after(&applied);
    let reply = match applied.outcome {
        Outcome::Applied => {
            let messages: Vec<_> = doubts::of_slashes(ctx.head.uri.path()).into_iter().collect();
            ctx.accept(StatusCode::ACCEPTED, &messages)
        }
        Outcome::Rejected(text) | Outcome::OverLimit(text) => {
            ApiError::Internal(text).into_response()
        }
    };
    Ok(state.stamp(reply, position))
}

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

/// Answers a delete after it is committed; upstream only queues it. The body is ignored.
pub(crate) async fn delete(
    State(edge): EdgeState,
    route: GroupPath,
    call: Call,
) -> Result<Reply, ApiError> {
    selection::refuse_dry_run(call.query())?;
    let labels = PathLabels::parse(&route, edge.options.utf8_names)?;
    let Ok(key) = labels.into_key() else {
        // No group can have such a key, so there is nothing to delete.
        return Ok(reply::empty(StatusCode::ACCEPTED));
    };
    spans::group(&key);
    let id = request_id::of_group_change(&call.head, &call.caller.principal, &route);
    let applied = edge.replica.propose(id, Change::Delete { key }, edge.deadline(&call)).await?;
    let stamp = Stamp::after(&applied);
    let reply = match applied.outcome {
        Outcome::Applied => {
            let doubts: Vec<_> = doubts::of_slashes(call.head.uri.path()).into_iter().collect();
            call.accept(StatusCode::ACCEPTED, &doubts)
        }
        Outcome::Rejected(text) | Outcome::OverLimit(text) => {
            ApiError::Internal(text).into_response()
        }
    };
    Ok(edge.stamp(reply, stamp))
}

//! DELETE of one group.

use std::pin::pin;

use axum::response::IntoResponse as _;
use http::StatusCode;
use tokio::time::Instant;

use crate::auth::Verb;
use crate::group::change::Change;
use crate::group::{GroupingKey, Outcome, View};
use crate::http::request::path::PathLabels;
use crate::http::request::{request_id, selection, warnings, writer};
use crate::http::response::error::{ApiError, ApiResult};
use crate::http::response::reply::{self, Reply};
use crate::http::spans;
use crate::http::state::{LogPosition, RequestContext, SharedState};
use crate::raft::Unavailable;
use crate::replica::{Consistency, Replica};
use crate::telemetry::audit;
use crate::write::Applied;

const NOTHING_DELETED: &str = "nothing was deleted: no group has exactly these labels, but the job \
                               has other groups; list or delete them by selector at /api/v1/groups";
const TOTALS_STAY: &str = "nothing was deleted: all writers share the totals; to delete them, omit \
                           /sum/START-ID from the path";

/// Deletes a group, and responds once that is committed. The Pushgateway only queues the delete.
/// A client library that cleans up at its `/sum` address has nothing of its own there.
pub(crate) async fn delete(state: &SharedState, ctx: &mut RequestContext) -> ApiResult<Reply> {
    let route = ctx.group_path(state)?;
    selection::reject_dry_run(ctx.query())?;
    let writer = writer::of(&route)?;
    let labels = PathLabels::parse(&route, state.settings().utf8_names)?;
    let Ok(key) = labels.into_key() else {
        // No group can have such a key, so there is nothing to delete.
        return Ok(reply::empty(StatusCode::ACCEPTED));
    };
    spans::record_group(&key);
    ctx.caller.check_group(Verb::Delete, &key).map_err(ApiError::Denied)?;
    if writer.is_some() {
        audit::update_current(|line| line.add_detail("kept", "totals"));
        return Ok(ctx.accept(StatusCode::ACCEPTED, &[TOTALS_STAY.to_owned()]));
    }
    let format = || state.replica.view().newest_format();
    let id = request_id::for_group_change(&ctx.head, &ctx.caller.principal, &key, None, format);
    let deadline = ctx.write_deadline();
    let mutation = request_id::without_body(&ctx.head, id, Change::Delete { key: key.clone() });
    let commit = state.replica.propose(mutation, deadline);
    let (applied, has_missed) = if ctx.caller.may_read_all() {
        commit_and_detect_miss(&state.replica, &key, deadline, commit).await?
    } else {
        (commit.await?, false)
    };
    let position = LogPosition::from_write(&applied);
    let reply = match applied.outcome {
        Outcome::Applied => {
            let mut warnings = Vec::from_iter(has_missed.then(|| NOTHING_DELETED.to_owned()));
            warnings.extend(warnings::escaped_slashes(ctx.head.uri.path()));
            ctx.accept(StatusCode::ACCEPTED, &warnings)
        }
        Outcome::Rejected(text) | Outcome::OverLimit(text) => {
            ApiError::Internal(text).into_response()
        }
    };
    Ok(state.with_position(reply, position))
}

/// Commits a delete, and reports whether it missed: its job has groups, but none with this key.
///
/// The outcome of a delete does not show this, and the local state may lack the latest pushes. So a
/// miss counts only if it is certain by the time of the commit, which never waits for it.
async fn commit_and_detect_miss(
    replica: &Replica,
    key: &GroupingKey,
    deadline: Instant,
    commit: impl Future<Output = Result<Applied, Unavailable>>,
) -> Result<(Applied, bool), Unavailable> {
    let missed_at = |view: View| {
        let has_others = view.job(key.job()).is_some_and(|job| job.groups > 0);
        (has_others && view.group(key).is_none()).then(|| view.applied_index())
    };
    let Some(local_index) = missed_at(replica.view()) else { return Ok((commit.await?, false)) };
    let mut commit = pin!(commit);
    let (applied, confirmed_index) = tokio::select! {
        biased;
        read = replica.read(Consistency::Linearizable, deadline) => {
            let confirmed_index = read.ok().and_then(|read| missed_at(read.view));
            (commit.await?, confirmed_index)
        }
        applied = &mut commit => (applied?, None),
    };
    // A state that includes the delete proves nothing.
    let has_missed =
        local_index + 1 == applied.index || confirmed_index.is_some_and(|at| at < applied.index);
    // If this is a retry, the first attempt may have deleted the group.
    let has_missed = has_missed && !applied.repeat;
    Ok((applied, has_missed))
}

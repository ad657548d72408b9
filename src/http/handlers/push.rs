//! PUT and POST of a group: choose the mode, prepare the change, commit, respond.

use std::ops::Range;

use axum::Extension;
use axum::extract::State;
use axum::response::IntoResponse as _;
use http::{HeaderMap, Method, StatusCode};
use tokio::time::Instant;

use super::parse_body::parse_body;
use super::push_body::{Action, Notes, PendingPush, RUN_RESULT};
use crate::group::{BatchFormat, Change, Outcome, PushMode, Remark, RemarkKind};
use crate::http::access::Verb;
use crate::http::request::import::{IMPORT, ImportMode};
use crate::http::request::path::PathLabels;
use crate::http::request::{adding, protocol, request_id, schedule, warnings, writer};
use crate::http::response::error::{ApiError, ApiResult};
use crate::http::response::reply::{self, Reply};
use crate::http::routing::{GroupPath, PathKind};
use crate::http::spans;
use crate::http::state::{AppState, LogPosition, RequestContext, SharedState};
use crate::limits::ADDITION_RETRY_MAX;
use crate::memory::{self, Shortage};
use crate::raft::Applied;
use crate::telemetry::trace::Span;
use crate::time::clock::UnixNanos;

const REPEATED: &str = "an earlier request had this Idempotency-Key, so the body is ignored and this \
                        is the earlier result; use a new key for every push that is not a retry";

const INVALID_DELAY: &str = "a late result cannot be an import, and needs the header X-Quorumgate-Run: \
                             ENDED-SENT, two ascending Unix times in nanoseconds; check the client's clock";
const HAS_KEY: &str = "every push has a grouping key";

/// Handles a push, and responds once it is committed.
pub(crate) async fn push(
    State(state): SharedState,
    route: GroupPath,
    mut ctx: RequestContext,
) -> ApiResult<Reply> {
    let options = &state.options;
    let writer = writer::of(&route)?.map(|id| (id, options.add.writer_limits));
    if writer.is_some() {
        // A writer's retries need no key, and a constant one would discard its later totals.
        ctx.head.headers.remove(request_id::IDEMPOTENCY_KEY);
        Span::current().set_text("quorumgate.writer", String::from_utf8_lossy(&route.writer));
    }
    let labels = PathLabels::parse(&route, options.settings.utf8_names)?;
    labels.check_limits(&options.settings.limits)?;
    let escaped_name = labels.escaped_name(options.settings.utf8_names);
    let key = labels.into_key();
    if let Ok(key) = &key {
        ctx.caller.check_group(Verb::Push, key).map_err(ApiError::Denied)?;
    }
    let mut schedule = schedule::from_headers(&ctx.head.headers)?;
    let mode = if ctx.head.method == Method::PUT { PushMode::Replace } else { PushMode::Merge };
    let add_mode = options.add.mode(&route, &ctx.head.headers);
    let mode_name = add_mode.map(|mode| adding::mode_name(mode, route.kind));
    let import = ImportMode::from_headers(&ctx.head.headers, mode, add_mode)?;
    let times = run_times(&ctx.head.headers);
    let age_ms = times.as_ref().map_or(0, |it| it.end.0.abs_diff(it.start.0) / 1_000_000);
    let invalid = || ApiError::Query(INVALID_DELAY.to_owned());
    let delay = (route.kind == PathKind::Late).then(|| times.ok_or_else(invalid)).transpose()?;
    let action = match add_mode.zip(mode_name) {
        Some(_) if delay.is_some() => Action::ResultOnly,
        Some((mode, name)) => {
            Span::current().set_text("quorumgate.mode", name);
            let rejects_other_job = route.kind == PathKind::DefaultJob;
            Action::Add { options: options.add.options(mode), writer, rejects_other_job }
        }
        None if import.is_some() => Action::Import,
        None => Action::Push(mode),
    };
    let mut body = ctx.exchange.body.lock().await;
    let full = |error| reject_growth(&state, &route, error);
    let encoded =
        spans::end_step(Span::child_of_current("read body"), body.read_all().await.map_err(full))?;
    ctx.waited = body.waited;
    let pushed = PendingPush::new(options, &ctx.head.headers, key, action);
    let mut deadline = ctx.write_deadline();
    if writer.is_some() {
        Box::pin(state.replica.format_at_least(BatchFormat::V5, deadline)).await?;
    }
    // The change stays in memory until it is committed, so the lease is held until then.
    let ((mut change, mut notes), _lease) = Box::pin(parse_body(&state, pushed, encoded, deadline))
        .await
        .map_err(|error| protocol::explain(full(error), &ctx.head))?;
    if let (Some(_), Change::FailedPush { reason, .. }) = (&delay, &change) {
        return Err(ApiError::Rejected(reason.clone()));
    }
    notes.warnings.extend(escaped_name);
    schedule.ttl_by_rule = options.ttl.ttl_for(change.key().expect(HAS_KEY).job());
    change.set_schedule(schedule);
    if let Some(import) = import {
        change = import.import(change)?;
    }
    if add_mode.is_some() {
        deadline = deadline.min(Instant::now() + ADDITION_RETRY_MAX);
        // Every log format can record a failure, so proposing this one would not get 409.
        if matches!(change, Change::FailedPush { .. }) {
            Box::pin(state.replica.format_at_least(BatchFormat::V4, deadline)).await?;
        }
    }

    let key = change.key().expect(HAS_KEY);
    let id = request_id::for_group_change(&ctx.head, &ctx.caller.principal, key, mode_name);
    let change = change.shared(ctx.head.headers.contains_key(RUN_RESULT)).delayed(delay, age_ms);
    let applied = state.replica.propose(id, change, deadline).await?;
    let position = LogPosition::from_write(&applied);
    let mut reply = respond(&state, &ctx, action, applied, notes);
    reply.headers_mut().extend(ctx.head.headers.get(IMPORT).map(|mode| (IMPORT, mode.clone())));
    Ok(state.with_position(reply, position))
}

/// If the state leaves no memory even to parse a push, that is final unless its group is about as large.
fn reject_growth(state: &AppState, route: &GroupPath, error: ApiError) -> ApiError {
    let ApiError::Memory(Shortage::Full(needed)) = error else { return error };
    let labels = PathLabels::parse(route, state.settings().utf8_names).ok();
    let stored =
        labels.and_then(|it| Some(state.replica.view().group(&it.into_key().ok()?)?.bytes()));
    if stored > Some(needed / 32) {
        error
    } else {
        ApiError::OverLimit(memory::limit().describe_full())
    }
}

/// Parses when a run ended, and when its result was sent.
fn run_times(headers: &HeaderMap) -> Option<Range<UnixNanos>> {
    let (ended, sent) = headers.get(RUN_RESULT)?.to_str().ok()?.split_once('-')?;
    let times = UnixNanos(ended.parse().ok()?)..UnixNanos(sent.parse().ok()?);
    (times.start <= times.end && !headers.contains_key(IMPORT)).then_some(times)
}

/// The response to a push that is committed.
fn respond(
    state: &AppState,
    ctx: &RequestContext,
    action: Action,
    applied: Applied,
    Notes { mut warnings, stripped_timestamps }: Notes,
) -> Reply {
    let is_checked = !state.settings().disable_consistency_check;
    let success = if is_checked { StatusCode::OK } else { StatusCode::ACCEPTED };
    // Without a key, only the replica's own retry can repeat a request id.
    let is_repeated = applied.repeat
        && matches!(action, Action::Add { .. })
        && request_id::idempotency_key(&ctx.head).is_some();
    if is_repeated {
        state.metrics.observe_repeated_addition();
    }
    match applied.outcome {
        Outcome::Applied => {
            if is_repeated {
                warnings.insert(0, REPEATED.to_owned());
            } else {
                state.metrics.count_stripped_timestamps(stripped_timestamps);
            }
            warnings.extend(applied.remarks.into_iter().map(|remark| report(state, remark)));
            warnings.extend(warnings::escaped_slashes(ctx.head.uri.path()));
            ctx.accept(success, &warnings)
        }
        outcome if outcome.is_group_exists() => ApiError::GroupExists.into_response(),
        Outcome::Rejected(reason) if is_repeated => {
            ApiError::Rejected(format!("{reason}\nwarning: {REPEATED}")).into_response()
        }
        Outcome::Rejected(reason) if is_checked || !matches!(action, Action::Push(_)) => {
            ApiError::Rejected(warnings::explain_untyped_counter(reason)).into_response()
        }
        // The client gets a success status, as from the Pushgateway, but the layers log the error.
        Outcome::Rejected(reason) => {
            let error = ApiError::Rejected(warnings::explain_untyped_counter(reason));
            let reply = reply::accepted(success, &[not_stored(&error)]);
            (Extension(error), reply).into_response()
        }
        Outcome::OverLimit(text) => ApiError::OverLimit(text).into_response(),
    }
}

/// Counts a remark of the state machine, and returns its warning.
fn report(state: &AppState, remark: Remark) -> String {
    match remark.kind() {
        RemarkKind::Late => state.metrics.count_cumulative(remark.count, 0),
        RemarkKind::Uncounted => state.metrics.count_cumulative(0, remark.count),
        _ => {}
    }
    match remark.count {
        0 | 1 => remark.text,
        count => format!("{} (and {} more in this push)", remark.text, count - 1),
    }
}

/// The warning for a push that is rejected although its status is a success.
fn not_stored(error: &ApiError) -> String {
    format!("nothing was stored: {}", error.to_string().replace('\n', " "))
}

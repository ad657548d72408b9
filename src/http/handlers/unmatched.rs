//! Responses to requests that match no route: redirects, OPTIONS, 404 and 405.

use axum::response::IntoResponse as _;
use http::StatusCode;
use http::header::{ALLOW, CONNECTION, LOCATION};

use crate::group::shorten;
use crate::http::request::{protocol, warnings};
use crate::http::response::error::ApiError;
use crate::http::response::reply::{self, Reply};
use crate::http::routing::{self, GroupPath, Miss, PathKind};
use crate::http::state::{AppState, RequestContext, SharedState};
use crate::limits::REFUSAL_BYTES_LOGGED;
use crate::telemetry::client_log::warn_about_client;

const READ_ONLY_API: &str =
    "the API only reads, except for DELETE /api/v1/groups and the routes below /api/v1/admin";

pub(in crate::http) async fn unmatched(state: &SharedState, ctx: &mut RequestContext) -> Reply {
    let (method, uri) = (&ctx.head.method, &ctx.head.uri);
    let with_allow = |mut reply: Reply, methods: &str| {
        if !methods.is_empty() {
            reply::set_text(reply.headers_mut(), ALLOW, methods);
        }
        reply
    };
    let no_route = |status, text: &str| match no_route_cause(state, ctx) {
        Some(cause) => {
            ApiError::NoRoute(status, protocol::with_cause(text, &cause, &ctx.head)).into_response()
        }
        None => reply::text_line(status, text),
    };
    match state.paths.miss(method, uri) {
        Some(Miss::Redirect(status, location)) if routing::is_change(method) => {
            redirected_change(state, ctx, status, &location)
        }
        Some(Miss::Redirect(status, location)) => reply::redirect(status, &location, method),
        Some(Miss::Options(allow)) => with_allow(reply::empty(StatusCode::OK), &allow),
        Some(Miss::MethodNotAllowed(allow)) => {
            with_allow(no_route(StatusCode::METHOD_NOT_ALLOWED, "Method Not Allowed"), &allow)
        }
        Some(Miss::BadRequest) => {
            let status = StatusCode::BAD_REQUEST;
            let text = "400 Bad Request";
            if !routing::is_change(method) {
                return reply::text_and_close(status, text);
            }
            let cause = "the path is malformed; send a percent sign as %25";
            let error = ApiError::NoRoute(status, format!("{text}\ncause: {cause}"));
            ([(CONNECTION, "close")], error).into_response()
        }
        Some(Miss::NotFound) | None => no_route(StatusCode::NOT_FOUND, "404 page not found"),
    }
}

/// The response to a change that the Pushgateway redirects to `location`.
///
/// Clients follow a 307 with the body, so it stays unless its target lacks the job. They follow a 301
/// without the body, and an empty PUT clears its group.
fn redirected_change(
    state: &AppState,
    ctx: &RequestContext,
    status: StatusCode,
    location: &str,
) -> Reply {
    let method = &ctx.head.method;
    let path = ctx.head.uri.path();
    let group = state.options.group_path(path);
    if status != StatusCode::TEMPORARY_REDIRECT || group.is_some() {
        return misspelled_path(state, group, path, location).into_response();
    }
    let logged_source = ctx.peer;
    let path = &*shorten(path, REFUSAL_BYTES_LOGGED / 4);
    warn_about_client!(logged_source, path, "request redirected", %method, %logged_source, path);
    let text = "nothing was changed; repeat the request at its Location\n\
                cause: the path has the wrong letter case or a wrong trailing slash";
    let mut reply = reply::text_line(status, text);
    reply::set_text(reply.headers_mut(), LOCATION, location);
    reply
}

/// The error for a change whose redirect would lose or empty a group.
fn misspelled_path(
    state: &AppState,
    group: Option<GroupPath>,
    raw_path: &str,
    location: &str,
) -> ApiError {
    let prefix = &state.settings().route_prefix;
    let is_for_group = group.is_some() || location.contains("/metrics/job");
    if is_for_group {
        state.metrics.observe_redirected_change();
    }
    let expected = group_path_hint(prefix, raw_path);
    match group {
        Some(group) if group.job.is_empty() => ApiError::GroupingKey(format!(
            "job name is required\ncause: the job is empty, as from an unset variable, or starts \
             with a slash and needs job@base64/...; {expected}"
        )),
        Some(_) => ApiError::GroupingKey(warnings::unclean_grouping_key(raw_path)),
        None => {
            let expected = if is_for_group { expected.as_str() } else { "correct the URL" };
            let text =
                format!("the path is not canonical\ncause: it has //, /./ or /../; {expected}");
            ApiError::NoRoute(StatusCode::BAD_REQUEST, text)
        }
    }
}

/// Why no route matches a request that may be meant as a push or a delete.
fn no_route_cause(state: &AppState, ctx: &RequestContext) -> Option<String> {
    let path = ctx.head.uri.path();
    let is_administrative = path.contains("/-/") || path.contains("/api/v1/admin/");
    if !routing::is_change(&ctx.head.method) || is_administrative {
        return None;
    }
    if let Some(cause) = protocol::otlp_cause(&ctx.head, state.options.otlp.is_some()) {
        return Some(cause.to_owned());
    }
    let prefix = &state.settings().route_prefix;
    let route = path.strip_prefix(prefix).unwrap_or(path);
    let expected = group_path_hint(prefix, path);
    Some(match protocol::unsupported(&ctx.head) {
        Some(protocol) => format!("{protocol}; {expected}"),
        None if route.starts_with("/api/") && !route.contains("/job") => READ_ONLY_API.to_owned(),
        None => expected,
    })
}

/// Shows the path of a group. Some operators keep the prefix secret, so it is only ever repeated.
fn group_path_hint(prefix: &str, raw_path: &str) -> String {
    let path = routing::url::decode_path(raw_path).unwrap_or_default();
    let (prefix, rest, note) = match path.strip_prefix(prefix.as_bytes()) {
        Some(rest) => (prefix, rest, ""),
        None => ("PREFIX", &*path, ", where PREFIX is the --web.route-prefix"),
    };
    let mode = PathKind::of(rest).prefix();
    format!("the path of a group is {prefix}{mode}/metrics/job/JOB[/LABEL/VALUE...]{note}")
}

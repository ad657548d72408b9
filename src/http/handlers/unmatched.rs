//! Responses to requests that match no route: redirects, OPTIONS, 404 and 405.

use http::header::{ALLOW, LOCATION};
use http::{Method, StatusCode};

use crate::http::request::warnings;
use crate::http::response::reply::{self, Reply};
use crate::http::routing::{Miss, Paths};
use crate::http::state::{AppState, RequestContext};

pub(in crate::http) fn unmatched(state: &AppState, paths: &Paths, ctx: &RequestContext) -> Reply {
    let (method, uri) = (&ctx.head.method, &ctx.head.uri);
    let with_header = |mut reply: Reply, name, value: &str| {
        if !value.is_empty() {
            reply::set_text(reply.headers_mut(), name, value);
        }
        reply
    };
    match paths.miss(method, uri) {
        // Most clients treat this redirect as success, so the response and the log explain it.
        Some(Miss::Redirect(status @ StatusCode::MOVED_PERMANENTLY, location))
            if changes_group(method, &location) =>
        {
            state.metrics.observe_redirected_change();
            let (err, logged_source) = (warnings::redirected_change(uri.path()), ctx.exchange.peer);
            tracing::warn!(%method, %logged_source, err, "redirected a push or delete");
            with_header(reply::text_line(status, &err), LOCATION, &location)
        }
        Some(Miss::Redirect(status, location)) => reply::redirect(status, &location, method),
        Some(Miss::Options(allow)) => with_header(reply::empty(StatusCode::OK), ALLOW, &allow),
        Some(Miss::MethodNotAllowed(allow)) => {
            let reply = reply::text_line(StatusCode::METHOD_NOT_ALLOWED, "Method Not Allowed");
            with_header(reply, ALLOW, &allow)
        }
        Some(Miss::BadRequest) => reply::text_and_close(StatusCode::BAD_REQUEST, "400 Bad Request"),
        Some(Miss::NotFound) | None => reply::not_found(),
    }
}

/// Whether the request looks like a push or a delete of a group.
fn changes_group(method: &Method, path: &str) -> bool {
    [Method::PUT, Method::POST, Method::DELETE].contains(method) && path.contains("/metrics/job")
}

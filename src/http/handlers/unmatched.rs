//! Responses to requests that match no route: redirects, OPTIONS, 404 and 405.

use http::header::ALLOW;
use http::{Method, StatusCode};

use crate::http::request::warnings;
use crate::http::response::reply::{self, Reply};
use crate::http::routing::{Miss, Paths};
use crate::http::state::{AppState, RequestContext};

pub(in crate::http) fn unmatched(state: &AppState, paths: &Paths, ctx: &RequestContext) -> Reply {
    let (method, uri) = (&ctx.head.method, &ctx.head.uri);
    let with_allow = |mut reply: Reply, allow: &str| {
        if !allow.is_empty() {
            reply::set_text(reply.headers_mut(), ALLOW, allow);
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
            reply::redirect_change(status, &location, &err)
        }
        Some(Miss::Redirect(status, location)) => reply::redirect(status, &location, method),
        Some(Miss::Options(allow)) => with_allow(reply::empty(StatusCode::OK), &allow),
        Some(Miss::MethodNotAllowed(allow)) => with_allow(
            reply::text_line(StatusCode::METHOD_NOT_ALLOWED, "Method Not Allowed"),
            &allow,
        ),
        Some(Miss::BadRequest) => reply::text_and_close(StatusCode::BAD_REQUEST, "400 Bad Request"),
        Some(Miss::NotFound) | None => reply::not_found(),
    }
}

fn changes_group(method: &Method, path: &str) -> bool {
    [Method::PUT, Method::POST, Method::DELETE].contains(method) && path.contains("/metrics/job")
}

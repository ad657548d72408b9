//! The admission layer: checks the request head, and limits how many requests are served at once.

use std::sync::Arc;

use axum::extract::Request;
use axum::response::IntoResponse as _;
use http::Method;
use http::header::CONTENT_ENCODING;
use tokio::time::Instant;

use super::context::RouteContext;
use super::from_fn::Next;
use super::head;
use crate::api::error::Effect;
use crate::http::exchange::Exchange;
use crate::http::response::document;
use crate::http::response::error::ApiError;
use crate::http::response::reply::{self, Reply};
use crate::http::routing::Slot;
use crate::http::state::QueueTime;
use crate::telemetry::audit;
use crate::telemetry::trace::Span;

pub(super) async fn admit(
    route: Arc<RouteContext>,
    exchange: Arc<Exchange>,
    mut request: Request,
    next: impl Next,
) -> Reply {
    let start = Instant::now();
    let span = Span::child_of_current("admission");
    let spec = &route.spec;
    let fail = |reply: Reply| {
        span.fail(reply.status());
        reply
    };
    if let Some(reply) = head::rejection(&route.state, &request) {
        return fail(reply);
    }
    if request.headers().contains_key(CONTENT_ENCODING)
        && route.state.paths.checks_encoding(request.uri().path())
    {
        // An empty push would clear its group, and more likely comes from a failed compressor.
        let may_be_empty = !matches!(*request.method(), Method::PUT | Method::POST);
        if let Err(error) = exchange.body.lock().await.check_gzip_header(may_be_empty).await {
            return fail(error.into_response());
        }
    }
    exchange.admission_start.get_or_init(|| start);
    let mut slot = None;
    if spec.slot != Slot::None {
        match route.state.slots.acquire(exchange.timeout).await {
            Ok((permit, waited)) => {
                request.extensions_mut().insert(QueueTime(waited));
                slot = Some(permit);
            }
            Err(error) => return fail(format_error(&route, error.into_response())),
        }
    }
    drop(span);
    let reply = if spec.changes_groups && audit::forbids_changes() {
        ApiError::Unaudited(Effect::NotApplied).into_response()
    } else {
        next.run(request).await
    };
    let reply = format_error(&route, reply);
    if spec.slot == Slot::Response { reply::hold(reply, slot) } else { reply }
}

/// Turns an error into a JSON document, if the route uses those.
fn format_error(route: &RouteContext, reply: Reply) -> Reply {
    let error = route.spec.json_errors.then(|| reply.extensions().get::<ApiError>()).flatten();
    match error.map(ApiError::to_string) {
        Some(text) => document::json_error(reply, text),
        None => reply,
    }
}

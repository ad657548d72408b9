//! The observation layer: traces and counts each request, and logs its error.

use std::sync::Arc;

use http::{Method, StatusCode};
use tokio::time::Instant;

use super::head::head_bytes;
use super::{RouteContext, audit, errors, losses};
use crate::api::error::ErrorHeader;
use crate::http::response::otlp;
use crate::http::response::reply::Reply;
use crate::http::spans;
use crate::http::state::RequestContext;
use crate::otlp::Encoding;
use crate::telemetry::Handler;

/// `otlp` is the encoding of the response, if the request is for the OTLP path.
pub(super) async fn observe(
    route: &Arc<RouteContext>,
    ctx: &mut RequestContext,
    otlp: Option<Encoding>,
) -> Reply {
    let bytes = head_bytes(&ctx.head).saturating_add(ctx.content_length.unwrap_or_default());
    let span = spans::start_request(&route.state.options, &route.spec, ctx);
    let span = span.fail_on_drop("the client went away");
    let mut reply = span.scope(audit::audit(route, ctx)).await;
    let (method, path) = (&ctx.head.method, ctx.head.uri.path());
    if let Some(error) = reply.extensions().get() {
        span.sync_scope(|| errors::report(&route.state.metrics, error, method, path, ctx.peer));
        let is_invalid =
            reply.status() == StatusCode::BAD_REQUEST && route.spec.handler_label.is_some();
        if matches!(*method, Method::PUT | Method::POST) && !is_invalid {
            losses::report(route, ctx, error);
        }
    } else if let Some(header) = ErrorHeader::for_status(reply.status()) {
        header.write(reply.headers_mut());
    }
    // The telemetry path may be the OTLP path.
    if let Some(encoding) = otlp.filter(|_| !route.spec.is_scrape) {
        reply = Box::pin(otlp::with_status_body(reply, encoding)).await;
    }
    // As in the Pushgateway, only requests that reach their route count.
    if let Some(start) = ctx.admitted {
        count(route, start, method, bytes, reply.status());
    }
    spans::end_request(span.disarm(), reply)
}

/// Updates the request metrics.
fn count(route: &RouteContext, start: Instant, method: &Method, bytes: u64, status: StatusCode) {
    let metrics = &route.state.metrics;
    let spec = &route.spec;
    let method = method.as_str();
    if let Some(label) = spec.handler_label {
        metrics.observe_request(label, method, status.as_u16());
    }
    if spec.handler_label == Some(Handler::Push) {
        metrics.observe_push(method, bytes, start.elapsed());
    }
    if spec.is_scrape && (status.is_client_error() || status.is_server_error()) {
        metrics.observe_failed_scrape();
    }
}

//! The observation layer: traces and counts each request, and logs its error.

use std::sync::Arc;

use axum::extract::Request;
use http::header::AUTHORIZATION;
use http::{Method, StatusCode};
use tokio::time::Instant;

use super::context::RouteContext;
use super::head::head_bytes;
use super::losses;
use crate::api::error::ErrorHeader;
use crate::auth::denial::Denial;
use crate::group::shorten;
use crate::http::exchange::Exchange;
use crate::http::request::path::base64_job;
use crate::http::response::error::ApiError;
use crate::http::response::otlp;
use crate::http::response::reply::Reply;
use crate::http::spans;
use crate::limits::REFUSAL_BYTES_LOGGED;
use crate::raft::Unavailable;
use crate::telemetry::client_log::Peer;
use crate::telemetry::client_log::warn_about_client;
use crate::telemetry::{Handler, Metrics};

pub(super) async fn observe<F: Future<Output = Reply>>(
    route: &Arc<RouteContext>,
    exchange: &Exchange,
    mut request: Request,
    next: impl FnOnce(Request) -> F,
) -> Reply {
    // Routing is done. From here on, the URI is the client's again.
    if let Some(uri) = &exchange.original_uri {
        *request.uri_mut() = uri.clone();
    }
    let method = request.method().clone();
    let uri = request.uri().clone();
    let has_credentials = request.headers().contains_key(AUTHORIZATION);
    let bytes = head_bytes(&request).saturating_add(exchange.content_length.unwrap_or_default());
    let span = spans::start_request(&route.state.options, &route.spec, &request, exchange);
    let span = span.fail_on_drop("the client went away");
    let mut reply = span.scope(next(request)).await;
    if let Some(error) = reply.extensions().get() {
        span.sync_scope(|| report(&route.state.metrics, error, &method, uri.path(), exchange.peer));
        let is_invalid =
            reply.status() == StatusCode::BAD_REQUEST && route.spec.handler_label.is_some();
        if matches!(method, Method::PUT | Method::POST) && !is_invalid {
            losses::report(route, exchange, &uri, error, has_credentials);
        }
    } else if let Some(header) = ErrorHeader::for_status(reply.status()) {
        header.write(reply.headers_mut());
    }
    // The telemetry path may be the OTLP path.
    if let Some(encoding) = exchange.otlp.filter(|_| !route.spec.is_scrape) {
        reply = Box::pin(otlp::with_status_body(reply, encoding)).await;
    }
    // As in the Pushgateway, only requests that reach their route count.
    if let Some(start) = exchange.admission_start.get() {
        count(route, *start, &method, bytes, reply.status());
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

/// Counts an error, logs it, and adds it to the span.
pub(super) fn report(
    metrics: &Metrics,
    error: &ApiError,
    method: &Method,
    path: &str,
    logged_source: Peer,
) {
    if let Some(reason) = error.reject_reason() {
        metrics.observe_rejection(reason);
    }
    if let ApiError::Denied(denial) = error {
        metrics.count_denials(denial.reason(), 1);
    }
    let err = error.redacted_text();
    spans::record_error(error, &err);
    let err = &*shorten(&err, REFUSAL_BYTES_LOGGED);
    let path = &*shorten(path, REFUSAL_BYTES_LOGGED / 4);
    let job = base64_job(path);
    match error {
        ApiError::Internal(_) => {
            tracing::error!(%method, %logged_source, err, path, job, "request failed");
        }
        ApiError::Rejected(_) => {
            warn_about_client!(logged_source, path, "push rejected", %method, %logged_source, err, path, job);
        }
        // These set no failure time on a group, so only the log shows which job failed.
        _ if !method.is_safe() && needs_warning(error) => {
            warn_about_client!(logged_source, path, "request rejected", %method, %logged_source, err, path, job);
        }
        _ => tracing::debug!(%method, %logged_source, err, path, "request rejected"),
    }
}

/// Whether the log must name a change that fails with this error.
fn needs_warning(error: &ApiError) -> bool {
    match error {
        // These are routine, except for the 401s that `losses` logs.
        ApiError::Denied(Denial::Unauthorized(_) | Denial::InvalidClaims(..))
        | ApiError::Unavailable(Unavailable::ShuttingDown)
        | ApiError::GroupExists => false,
        ApiError::Membership(_) => error.status().is_client_error(),
        _ => true,
    }
}

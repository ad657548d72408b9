//! Trace spans of HTTP requests, following OpenTelemetry's semantic conventions.

use std::fmt;

use http::Version;
use http::header::USER_AGENT;
use http_body::Body as _;

use super::options::Options;
use super::response::error::{ApiError, ApiResult};
use super::response::reply::{self, Reply};
use super::routing::RouteSpec;
use super::state::RequestContext;
use crate::group::GroupingKey;
use crate::telemetry::trace::{Context, Span, key};

/// The methods that appear in span names. Any other would let clients choose span names.
const METHODS: [&str; 9] =
    ["GET", "PUT", "POST", "DELETE", "HEAD", "OPTIONS", "PATCH", "CONNECT", "TRACE"];

/// Starts the span of a request. The span is not recorded if the request is not traced.
pub(super) fn start_request(
    options: &Options,
    spec: &RouteSpec,
    RequestContext { head, peer, content_length, .. }: &RequestContext,
) -> Span {
    let path = head.uri.path();
    let parent = Context::from_client(|name| head.headers.get(name)?.to_str().ok());
    let Some(sampled) = parent.sample() else { return parent.unsampled().into() };
    let route = if spec.has_group() {
        let mode = options.group_path(path).map_or("", |group| group.kind.prefix());
        Some(format!("{}{mode}/metrics/{{group}}", options.settings.route_prefix))
    } else if spec.traced {
        Some(percent_encoding::percent_decode_str(path).decode_utf8_lossy().into_owned())
    } else if head.method.is_safe() && !parent.is_sampled() {
        // Probes and the web UI poll every second, and would bury the other traces.
        return parent.into();
    } else {
        None
    };
    let method = METHODS.into_iter().find(|method| head.method == *method);
    let name = format!("{} {}", method.unwrap_or("HTTP"), route.as_deref().unwrap_or_default());
    let span = Span::request(sampled, &parent, name.trim_end());
    let version = if head.version == Version::HTTP_10 { "1.0" } else { "1.1" };
    span.set_text("http.request.method", method.unwrap_or("_OTHER"))
        .set_text("url.scheme", options.scheme())
        .set_text("url.path", path)
        .set_text("network.protocol.version", version);
    if let Some(client) = peer.address() {
        span.set_text("client.address", client.ip()).set_number("client.port", client.port());
    }
    if let Some(route) = route {
        span.set_text("http.route", route);
    }
    if let Some(agent) = head.headers.get(USER_AGENT) {
        span.set_text("user_agent.original", String::from_utf8_lossy(agent.as_bytes()));
    }
    if let Some(bytes) = *content_length {
        span.set_number("http.request.body.size", bytes);
    }
    span
}

pub(super) fn record_group(group: &GroupingKey) {
    let labels = fmt::from_fn(|f| {
        let mut before = "{";
        for (name, value) in group.labels() {
            write!(f, "{}{name}={value:?}", std::mem::replace(&mut before, ","))?;
        }
        f.write_str("}")
    });
    Span::current().set_text(key::GROUP, labels);
}

/// Adds the error to the current span. By the conventions, only a 5xx marks the span as failed.
pub(super) fn record_error(error: &ApiError, text: &str) {
    let span = Span::current();
    span.set_text("quorumgate.refusal", text);
    if error.status().is_server_error() {
        span.fail(text);
    }
}

/// Ends the span of a step, marking it as failed if `result` is an error.
pub(super) fn end_step<T>(step: Span, result: ApiResult<T>) -> ApiResult<T> {
    if let Err(error) = &result {
        step.fail(fmt::from_fn(|f| f.write_str(&error.redacted_text())));
    }
    drop(step);
    result
}

/// Adds the response's attributes to the request span, and ends the span once the response is sent.
pub(super) fn end_request(request: Span, reply: Reply) -> Reply {
    if !request.is_recorded() {
        return reply;
    }
    let status = reply.status();
    request.set_number("http.response.status_code", status.as_u16());
    if status.is_server_error() {
        // An earlier failure message is kept.
        request.set_text("error.type", status.as_str()).fail("");
    }
    if let Some(bytes) = reply.body().size_hint().exact() {
        request.set_number("http.response.body.size", bytes);
    }
    reply::hold(reply, (request.context().child("answer"), request))
}

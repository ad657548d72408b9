//! Recognizes clients and other metric protocols by the request head, to name them in an error.

use http::HeaderMap;
use http::header::USER_AGENT;
use http::request::Parts;

use super::otlp::OTLP_PATH;
use crate::exposition::unsupported_protocol;
use crate::http::response::error::ApiError;

const REMOTE_WRITE: &str = "Prometheus remote write";
const OTLP_DISABLED: &str = "this looks like OTLP, which needs --otlp.enable and POST /v1/metrics";
const OTLP_WRONG_PATH: &str = "OTLP needs POST /v1/metrics, after any --web.route-prefix; an SDK appends \
                               that path to OTEL_EXPORTER_OTLP_ENDPOINT, but not to \
                               OTEL_EXPORTER_OTLP_METRICS_ENDPOINT";
const OTLP_OTHER_SIGNAL: &str = "OTLP traces and logs are not accepted, only metrics; send them elsewhere, \
                                 or set OTEL_TRACES_EXPORTER=none and OTEL_LOGS_EXPORTER=none";

/// The usual paths of other protocols. The first that ends the request's path applies.
const PATHS: &[(&str, &str)] = &[
    ("/api/v1/write", REMOTE_WRITE),
    ("/api/v1/push", REMOTE_WRITE),
    ("/write", "the InfluxDB line protocol"),
];

/// Names the protocol of a request that matches no route, if it is a known one.
pub(crate) fn unsupported(head: &Parts) -> Option<String> {
    if is_remote_write(head) {
        return Some(unsupported_protocol(REMOTE_WRITE));
    }
    let known = PATHS.iter().find(|(end, _)| head.uri.path().ends_with(end));
    known.map(|(_, protocol)| unsupported_protocol(protocol))
}

/// Why no route matches a request, if its path or its client is that of OTLP.
pub(crate) fn otlp_cause(head: &Parts, is_enabled: bool) -> Option<&'static str> {
    let path = head.uri.path().trim_end_matches('/');
    if path.ends_with("/v1/traces") || path.ends_with("/v1/logs") {
        return Some(OTLP_OTHER_SIGNAL);
    }
    let agent = user_agent(&head.headers).to_ascii_lowercase();
    // A Collector also speaks other protocols.
    let is_otlp = ["otlp", "otel", "opentelemetry"].iter().any(|name| agent.contains(name))
        && unsupported(head).is_none()
        || path.ends_with(OTLP_PATH) && !path.ends_with("/api/v1/metrics");
    is_otlp.then_some(if is_enabled { OTLP_WRONG_PATH } else { OTLP_DISABLED })
}

/// Adds the cause to the error of a push that is a remote write.
pub(crate) fn explain(error: ApiError, head: &Parts) -> ApiError {
    let explained = |text: &str| with_cause(text, &unsupported_protocol(REMOTE_WRITE), head);
    match error {
        ApiError::Encoding(text) if is_remote_write(head) => ApiError::Encoding(explained(&text)),
        ApiError::Parse(text) if is_remote_write(head) => ApiError::Parse(explained(&text)),
        other => other,
    }
}

/// The first line of an error, and a `cause:` line. Senders of remote write show only the first.
pub(crate) fn with_cause(error: &str, cause: &str, head: &Parts) -> String {
    let note = if is_remote_write(head) { " (remote write is not supported)" } else { "" };
    format!("{}{note}\ncause: {cause}", error.lines().next().unwrap_or_default())
}

fn is_remote_write(head: &Parts) -> bool {
    head.headers.keys().any(|name| name.as_str().ends_with("-remote-write-version"))
}

pub(crate) fn is_powershell(headers: &HeaderMap) -> bool {
    user_agent(headers).contains("PowerShell/")
}

fn user_agent(headers: &HeaderMap) -> &str {
    headers.get(USER_AGENT).and_then(|it| it.to_str().ok()).unwrap_or_default()
}

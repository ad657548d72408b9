//! Recognizes other metric protocols by the request head, to name them in an error.

use http::request::Parts;

use super::otlp::OTLP_PATH;
use crate::exposition::unsupported_protocol;
use crate::http::response::error::ApiError;

const REMOTE_WRITE: &str = "Prometheus remote write";
const REMOTE_WRITE_HEADER: &str = "x-prometheus-remote-write-version";
const OTLP_HINT: &str = "this looks like OTLP, which needs --otlp.enable and POST /v1/metrics";

/// The usual paths of other protocols. The first that ends the request's path applies.
const PATHS: &[(&str, Option<&str>)] = &[
    // One of our own routes, with the wrong method.
    ("/api/v1/metrics", None),
    ("/api/v1/write", Some(REMOTE_WRITE)),
    ("/api/v1/push", Some(REMOTE_WRITE)),
    ("/write", Some("the InfluxDB line protocol")),
];

/// Names the protocol of a request that matches no route, if it is a known one.
pub(crate) fn unsupported(head: &Parts) -> Option<String> {
    if head.headers.contains_key(REMOTE_WRITE_HEADER) {
        return Some(unsupported_protocol(REMOTE_WRITE));
    }
    match PATHS.iter().find(|(end, _)| head.uri.path().ends_with(end)) {
        Some((_, protocol)) => protocol.map(unsupported_protocol),
        None => head.uri.path().ends_with(OTLP_PATH).then(|| OTLP_HINT.to_owned()),
    }
}

/// Adds the cause to the error of a push that is a remote write, whose body cannot be decompressed.
pub(crate) fn explain(error: ApiError, head: &Parts) -> ApiError {
    match error {
        ApiError::Encoding(text) if head.headers.contains_key(REMOTE_WRITE_HEADER) => {
            ApiError::Encoding(format!("{text}\ncause: {}", unsupported_protocol(REMOTE_WRITE)))
        }
        other => other,
    }
}

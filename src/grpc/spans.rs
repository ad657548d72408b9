//! Propagates the trace context between replicas in gRPC headers.

use tonic::metadata::MetadataMap;

use crate::telemetry::trace::{Context, Span};

/// Adds the current span's trace context to the headers of an outgoing call.
pub(super) fn write(headers: &mut MetadataMap) {
    let context = Span::current().context().headers().into_iter().flatten();
    for (name, value) in context.filter(|(_, value)| !value.is_empty()) {
        if let Ok(value) = value.parse() {
            headers.insert(name, value);
        }
    }
}

/// Starts the server span of an incoming call, if the caller's trace is sampled.
pub(super) fn server_span(headers: &MetadataMap, name: &str, method: &str) -> Span {
    Context::from_headers(|header| headers.get(header)?.to_str().ok()).rpc_server(name, method)
}

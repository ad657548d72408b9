//! Carries a trace from one replica to another in the headers of a call.

use tonic::metadata::MetadataMap;

use crate::telemetry::trace::{Context, Span};

/// Has a call continue what this task works on.
pub(super) fn write(headers: &mut MetadataMap) {
    let said = Span::current().context().headers().into_iter().flatten();
    for (name, value) in said.filter(|(_, value)| !value.is_empty()) {
        if let Ok(value) = value.parse() {
            headers.insert(name, value);
        }
    }
}

/// Begins the span of an answer, if the caller's is recorded.
pub(super) fn answering(headers: &MetadataMap, name: &str, method: &str) -> Span {
    Context::of_headers(|header| headers.get(header)?.to_str().ok()).answering(name, method)
}

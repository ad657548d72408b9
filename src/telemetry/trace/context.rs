//! Trace context, and its propagation between processes in the W3C format.

use std::sync::Arc;

use opentelemetry::propagation::{Extractor, TextMapPropagator as _};
use opentelemetry::trace::{SpanContext, TraceContextExt as _};
use opentelemetry_sdk::propagation::TraceContextPropagator;

use super::TRACES;
use super::sampling::Sampled;
use crate::limits::TRACESTATE_BYTES_MAX;
use crate::pb::v1;

/// The header with the trace id, span id and flags.
const TRACEPARENT: &str = "traceparent";
/// The header with vendor-specific data.
const TRACESTATE: &str = "tracestate";

/// Identifies a local or remote span without keeping it open. Empty by default, and cheap to clone.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Context(pub(super) Option<Arc<SpanContext>>);

impl Context {
    /// Extracts the context from request headers. Empty if tracing is off or the headers are invalid.
    pub(crate) fn from_headers<'a>(header: impl Fn(&'static str) -> Option<&'a str>) -> Context {
        let parent = super::is_enabled().then(|| header(TRACEPARENT)).flatten();
        let parse = |parent| Context::parse(parent, header(TRACESTATE).unwrap_or_default());
        parent.map(parse).unwrap_or_default()
    }

    /// Like [`Context::from_headers`], but empty if `OTEL_PROPAGATORS` excludes clients' contexts.
    pub(crate) fn from_client<'a>(header: impl Fn(&'static str) -> Option<&'a str>) -> Context {
        let is_read = TRACES.get().is_some_and(|traces| traces.reads_traceparent);
        if is_read { Context::from_headers(header) } else { Context::default() }
    }

    pub(super) fn parse(parent: &str, state: &str) -> Context {
        // The library would accept ids that are too short and pad them.
        if !parent.split('-').take(4).map(str::len).eq([2, 32, 16, 2]) {
            return Context::default();
        }
        let state = if state.len() <= TRACESTATE_BYTES_MAX { state } else { "" };
        let empty = opentelemetry::Context::new();
        let headers = Headers { parent, state };
        Context::from_otel(&TraceContextPropagator::new().extract_with_context(&empty, &headers))
    }

    pub(super) fn from_otel(context: &opentelemetry::Context) -> Context {
        let ids = context.span().span_context().clone();
        Context(ids.is_valid().then(|| Arc::new(ids)))
    }

    /// Extracts the context of the item at `position` in a batched peer message.
    pub(crate) fn from_pb(traces: &[v1::TraceContext], position: usize) -> Context {
        let found = traces.binary_search_by_key(&(position as u64), |trace| trace.position);
        let trace = found.ok().and_then(|at| traces.get(at)).filter(|_| super::is_enabled());
        trace.map(|trace| Context::parse(&trace.traceparent, &trace.tracestate)).unwrap_or_default()
    }

    /// Encodes the context for the item at `position` in a batched peer message; `None` if unsampled.
    pub(crate) fn to_pb(&self, position: usize) -> Option<v1::TraceContext> {
        let [(_, traceparent), (_, tracestate)] = self.headers()?;
        Some(v1::TraceContext { position: position as u64, traceparent, tracestate })
    }

    /// The headers for an outgoing request; `None` if unsampled.
    pub(crate) fn headers(&self) -> Option<[(&'static str, String); 2]> {
        let ids = self.sampled()?;
        let parent = format!("00-{}-{}-01", ids.trace_id(), ids.span_id());
        Some([(TRACEPARENT, parent), (TRACESTATE, ids.trace_state().header())])
    }

    /// The trace id and span id in hexadecimal.
    pub(in crate::telemetry) fn ids(&self) -> Option<(String, String)> {
        self.0.as_ref().map(|ids| (ids.trace_id().to_string(), ids.span_id().to_string()))
    }

    /// The span's ids, if it is sampled.
    pub(super) fn sampled(&self) -> Option<&SpanContext> {
        self.0.as_deref().filter(|ids| ids.is_sampled())
    }

    /// Whether child spans are recorded.
    pub(crate) fn is_sampled(&self) -> bool {
        self.sampled().is_some()
    }

    /// Asks the sampler whether to trace an incoming request that carries this context.
    pub(crate) fn sample(&self) -> Option<Sampled> {
        TRACES.get()?.sampling.sample(self.0.as_deref())
    }

    /// Clears the sampled flag and keeps the ids, so that no child span is recorded.
    pub(crate) fn unsampled(self) -> Context {
        let Some(ids) = self.sampled() else { return self };
        let flags = ids.trace_flags().with_sampled(false);
        let state = ids.trace_state().clone();
        Context(Some(Arc::new(SpanContext::new(ids.trace_id(), ids.span_id(), flags, true, state))))
    }
}

struct Headers<'a> {
    parent: &'a str,
    state: &'a str,
}

impl Extractor for Headers<'_> {
    fn get(&self, key: &str) -> Option<&str> {
        match key {
            TRACEPARENT => Some(self.parent),
            TRACESTATE => Some(self.state),
            _ => None,
        }
    }

    fn keys(&self) -> Vec<&str> {
        vec![TRACEPARENT, TRACESTATE]
    }
}

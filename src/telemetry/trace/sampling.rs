//! Decides which requests are traced, before any span exists.
//!
//! A ratio selects traces by the low 64 bits of their id, as the Go, Python and Rust SDKs do.

use opentelemetry::trace::{SpanContext, SpanId, SpanKind, TraceId};
use opentelemetry_sdk::trace::{
    IdGenerator, RandomIdGenerator, Sampler, SamplingDecision, ShouldSample as _,
};

tokio::task_local! {
    static SAMPLED_ID: TraceId;
}

/// The sampling policy.
#[derive(Debug, Clone, Copy)]
pub(super) struct Sampling {
    /// Whether the sampled flag in a client's `traceparent` takes precedence over `ratio`.
    pub(super) parent_based: bool,
    pub(super) ratio: f64,
}

/// The id of a trace that the sampler has selected.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Sampled(TraceId);

impl Sampling {
    /// Decides by the parent's trace id, or by a new one that the trace then gets, so that other
    /// `traceidratio` samplers make the same decision.
    pub(super) fn sample(self, parent: Option<&SpanContext>) -> Option<Sampled> {
        let id = match parent {
            Some(parent) if self.parent_based => {
                return parent.is_sampled().then(|| Sampled(parent.trace_id()));
            }
            Some(parent) => parent.trace_id(),
            None => RandomIdGenerator::default().new_trace_id(),
        };
        let sampler = Sampler::TraceIdRatioBased(self.ratio);
        let result = sampler.should_sample(None, id, "", &SpanKind::Server, &[], &[]);
        (result.decision == SamplingDecision::RecordAndSample).then_some(Sampled(id))
    }
}

impl Sampled {
    /// Gives this trace id to a root span that `start` creates. The SDK has no parameter for it.
    pub(super) fn scope<T>(self, start: impl FnOnce() -> T) -> T {
        SAMPLED_ID.sync_scope(self.0, start)
    }
}

/// Generates random ids, except for the trace id within [`Sampled::scope`].
#[derive(Debug, Default)]
pub(super) struct Ids(RandomIdGenerator);

impl IdGenerator for Ids {
    fn new_trace_id(&self) -> TraceId {
        SAMPLED_ID.try_with(|id| *id).unwrap_or_else(|_| self.0.new_trace_id())
    }

    fn new_span_id(&self) -> SpanId {
        self.0.new_span_id()
    }
}

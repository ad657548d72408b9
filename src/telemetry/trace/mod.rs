//! Distributed tracing: converts `tracing` spans to OpenTelemetry and exports them to a collector.
//!
//! Sampling is decided once, where a trace starts; an unsampled request creates no span on any
//! replica. Requests never wait for the collector. Trace data is never stored on disk and never
//! affects behaviour. While tracing is off, no clock or random number is read.
//!
//! Cluster events have the spans `election`, `hand over lead`, `change members`, `build snapshot`,
//! `send snapshot` and `install snapshot`. An election is `won`, `lost`, or `undecided` after 5 s.
//!
//! No other module uses the OpenTelemetry SDK.

mod client;
mod context;
mod export;
pub(crate) mod key;
mod queue;
mod sampling;
mod settings;
mod span;
#[cfg(test)]
mod tests;
mod variables;

use std::sync::{Arc, OnceLock};

use opentelemetry::trace::TracerProvider as _;
use opentelemetry_sdk::trace::{Sampler, SdkTracerProvider};
use tracing_subscriber::Layer;
use tracing_subscriber::filter::Targets;
use tracing_subscriber::registry::LookupSpan;

pub(super) use client::NewTransport;
pub(crate) use client::Transport;
pub(crate) use context::Context;
pub(super) use queue::SpanCounts;
use queue::{Queue, QueueProcessor};
use sampling::{Ids, Sampling};
pub(crate) use settings::TlsFiles;
use settings::{Settings, StartError};
pub(crate) use span::{CancelGuard, Span};
pub(super) use variables::{Ignored, Variables};

use crate::limits::SPANS_FLUSH_TIMEOUT;

/// Set only if tracing is enabled.
static TRACES: OnceLock<Traces> = OnceLock::new();

struct Traces {
    sampling: Sampling,
    reads_traceparent: bool,
    queue: Arc<Queue>,
}

/// Starts the exporter if the variables enable it. Returns its layer and the endpoint to log.
pub(super) fn start<S>(
    variables: &mut Variables,
    new_transport: NewTransport,
) -> Result<Option<(impl Layer<S> + use<S>, String)>, StartError>
where
    S: tracing::Subscriber + for<'a> LookupSpan<'a>,
{
    let Some(settings) = Settings::read(variables)? else { return Ok(None) };
    let queue = Arc::new(Queue::new(settings.queue_len, settings.batch_len, settings.delay));
    export::start(&settings, new_transport, Arc::clone(&queue))?;
    let provider = SdkTracerProvider::builder()
        // The configured sampler runs earlier, to avoid the cost of creating unsampled spans.
        .with_sampler(Sampler::AlwaysOn)
        .with_id_generator(Ids::default())
        .with_max_links_per_span(settings.limits.links)
        // The exporter applies the configured limit.
        .with_max_attributes_per_span(u32::MAX)
        .with_span_processor(QueueProcessor(Arc::clone(&queue)))
        .build();
    let layer = tracing_opentelemetry::layer()
        .with_tracer(provider.tracer(env!("CARGO_PKG_NAME")))
        .with_location(false)
        .with_threads(false)
        .with_target(false)
        .with_tracked_inactivity(false)
        .with_filter(Targets::new().with_target(span::TARGET, tracing::Level::ERROR));
    let Settings { sampling, reads_traceparent, .. } = settings;
    TRACES.get_or_init(|| Traces { sampling, reads_traceparent, queue });
    Ok(Some((layer, settings.to_string())))
}

/// Whether tracing is enabled.
pub(crate) fn is_enabled() -> bool {
    TRACES.get().is_some()
}

/// Sets `service.instance.id`. The name is known only after the data directory is opened.
pub(crate) fn set_replica_name(name: String) {
    export::REPLICA.get_or_init(|| name);
}

/// Waits briefly for queued spans to be exported. Call it before the process exits.
pub(crate) fn flush_traces() {
    if let Some(traces) = TRACES.get() {
        traces.queue.flush(SPANS_FLUSH_TIMEOUT);
    }
}

/// The numbers of spans exported and dropped since startup.
pub(super) fn counts() -> SpanCounts {
    TRACES.get().map(|traces| traces.queue.counts()).unwrap_or_default()
}

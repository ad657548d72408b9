//! Traces: spans of `tracing`, turned into OpenTelemetry's and sent to a collector.
//!
//! Promises: whether something is traced is decided once, where it begins, and what is not has no span
//! anywhere; nobody waits for the collector. Never: does a trace reach a disk or decide anything, nor
//! does it read a clock or a random number while traces are off.

mod context;
mod export;
pub(crate) mod key;
mod link;
mod queue;
mod settings;
mod span;
#[cfg(test)]
mod tests;

use std::sync::{Arc, OnceLock};

use opentelemetry::trace::TracerProvider as _;
use opentelemetry_sdk::trace::{Sampler, SdkTracerProvider};
use tracing_subscriber::Layer;
use tracing_subscriber::filter::Targets;
use tracing_subscriber::registry::LookupSpan;

pub(crate) use context::Context;
use link::Link;
pub(super) use link::ReadTls;
pub(super) use queue::Counts;
use queue::{Intake, Queue};
use settings::{Sampling, Settings};
pub(crate) use span::{Awaited, Span};

use crate::limits::SPANS_FLUSH_TIMEOUT;

/// Set while traces are on.
static TRACES: OnceLock<Traces> = OnceLock::new();

struct Traces {
    sampling: Sampling,
    queue: Arc<Queue>,
}

/// Starts the export if the environment asks for it; the layer that feeds it, and what is to be logged.
pub(super) fn start<S>(read_tls: ReadTls) -> Result<Option<(impl Layer<S>, String)>, String>
where
    S: tracing::Subscriber + for<'a> LookupSpan<'a>,
{
    let variable = |name: &str| Some(std::env::var_os(name)?.to_string_lossy().into_owned());
    let Some(settings) = Settings::read(&variable)? else { return Ok(None) };
    let queue = Arc::new(Queue::new(settings.queue_len, settings.batch_len));
    export::start(&settings, Link::new(&settings, read_tls), Arc::clone(&queue))?;
    let provider = SdkTracerProvider::builder()
        // The operator's sampler is asked before there is a span, since making one is what costs.
        .with_sampler(Sampler::AlwaysOn)
        .with_max_links_per_span(settings.links_max)
        .with_span_processor(Intake(Arc::clone(&queue)))
        .build();
    let layer = tracing_opentelemetry::layer()
        .with_tracer(provider.tracer(env!("CARGO_PKG_NAME")))
        .with_location(false)
        .with_threads(false)
        .with_target(false)
        .with_tracked_inactivity(false)
        .with_filter(Targets::new().with_target(span::TARGET, tracing::Level::ERROR));
    TRACES.get_or_init(|| Traces { sampling: settings.sampling, queue });
    Ok(Some((layer, settings.to_string())))
}

/// Whether spans go anywhere.
pub(crate) fn is_on() -> bool {
    TRACES.get().is_some()
}

/// Says whose spans these are, which only the disk knows.
pub(crate) fn name_replica(name: String) {
    export::REPLICA.get_or_init(|| name);
}

/// Gives the collector a moment to take the last spans: for who is about to end the process.
pub fn flush_traces() {
    if let Some(traces) = TRACES.get() {
        traces.queue.flush(SPANS_FLUSH_TIMEOUT);
    }
}

/// What became of the spans so far.
pub(super) fn counts() -> Counts {
    TRACES.get().map(|traces| traces.queue.counts()).unwrap_or_default()
}

//! The thread that exports spans to the collector. It has its own runtime, so that encoding and DNS
//! lookups do not occupy the threads that serve requests.

use std::io;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use opentelemetry::{KeyValue, Value};
use opentelemetry_proto::tonic::collector::trace::v1::{
    ExportTracePartialSuccess, ExportTraceServiceRequest,
};
use opentelemetry_proto::transform::trace::tonic::group_spans_by_resource_and_scope;
use opentelemetry_sdk::Resource;
use opentelemetry_sdk::resource::TelemetryResourceDetector;
use opentelemetry_sdk::trace::SpanData;
use tokio::time::{Instant, sleep_until, timeout_at};

use super::client::{Client, Failure, NewTransport};
use super::queue::Queue;
use super::settings::{Settings, SpanLimits};
use super::span::format_truncated;
use crate::limits::{COLLECTOR_THROTTLE_MAX, SPAN_EXPORT_RETRIES_MAX};
use crate::telemetry::BuildInfo;

/// The name of this replica, once it is known.
pub(super) static REPLICA: OnceLock<String> = OnceLock::new();

/// Minimum interval between warnings of one kind about the collector.
const WARNING_INTERVAL: Duration = Duration::from_mins(1);
/// The mean delay before the first retry. It doubles for each further one.
const FIRST_BACKOFF: Duration = Duration::from_millis(100);

pub(super) fn start(
    settings: &Settings,
    new_transport: NewTransport,
    queue: Arc<Queue>,
) -> io::Result<()> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let client = Client::new(settings, new_transport);
    let exporter = Exporter { client, settings: settings.clone(), throttled_until: Instant::now() };
    let thread = std::thread::Builder::new().name("traces".to_owned());
    thread.spawn(move || runtime.block_on(exporter.run(&queue))).map(drop)
}

struct Exporter {
    client: Client,
    settings: Settings,
    /// The collector has asked for no request before this time, also for later batches.
    throttled_until: Instant,
}

impl Exporter {
    async fn run(mut self, queue: &Queue) {
        let to = self.settings.to_string();
        let mut last_failure = None;
        let mut last_partial_success = None;
        loop {
            sleep_until(self.throttled_until).await;
            let request = self.request(queue.take().await);
            match self.export(request).await {
                Ok(ExportTracePartialSuccess { rejected_spans, error_message }) => {
                    let rejected = u64::try_from(rejected_spans).unwrap_or(0);
                    let is_partial = rejected > 0 || !error_message.is_empty();
                    if is_partial && is_warning_due(&mut last_partial_success) {
                        let err = format_truncated(&error_message);
                        tracing::warn!(
                            to,
                            rejected,
                            err,
                            "the collector reported a partial success"
                        );
                    }
                    queue.finish_batch(Some(rejected));
                }
                Err(failure) => {
                    if is_warning_due(&mut last_failure) {
                        let err = format_truncated(&failure.message);
                        tracing::warn!(
                            to,
                            err,
                            "cannot export spans to the collector; dropping them"
                        );
                    }
                    queue.finish_batch(None);
                }
            }
        }
    }

    fn request(&self, mut batch: Vec<SpanData>) -> ExportTraceServiceRequest {
        for span in &mut batch {
            apply_limits(span, self.settings.limits);
        }
        let resource = (&resource(&self.settings)).into();
        ExportTraceServiceRequest {
            resource_spans: group_spans_by_resource_and_scope(batch, &resource),
        }
    }

    /// Sends a batch, and retries transient failures with exponential backoff until the timeout.
    async fn export(
        &mut self,
        request: ExportTraceServiceRequest,
    ) -> Result<ExportTracePartialSuccess, Failure> {
        let body =
            self.client.encode(&request).map_err(|err| Failure::permanent(err.to_string()))?;
        drop(request);
        let deadline = Instant::now() + self.settings.timeout;
        let mut backoffs = (0..SPAN_EXPORT_RETRIES_MAX).map(|retry| FIRST_BACKOFF * (1 << retry));
        loop {
            let failure = match timeout_at(deadline, self.client.send(body.clone())).await {
                Ok(Ok(accepted)) => return Ok(accepted),
                Ok(Err(failure)) => failure,
                Err(_) => {
                    Failure::permanent(format!("timed out after {:?}", self.settings.timeout))
                }
            };
            let Some(delay) = failure.retry_after else { return Err(failure) };
            self.throttled_until = Instant::now() + delay.min(COLLECTOR_THROTTLE_MAX);
            let jittered = backoffs.next().map(|mean| mean.mul_f64(rand::random_range(0.5..1.5)));
            match jittered.map(|backoff| self.throttled_until + backoff) {
                Some(retry_at) if retry_at < deadline => sleep_until(retry_at).await,
                _ => return Err(failure),
            }
        }
    }
}

/// Whether a warning that was `last` logged then may be logged now. If so, updates `last`.
fn is_warning_due(last: &mut Option<Instant>) -> bool {
    let is_due = last.is_none_or(|at| at.elapsed() >= WARNING_INTERVAL);
    if is_due {
        *last = Some(Instant::now());
    }
    is_due
}

/// Applies the attribute limits. The SDK has none for values, and its limit for their number could
/// drop the attribute that discards a span.
fn apply_limits(span: &mut SpanData, limits: SpanLimits) {
    let excess = span.attributes.len().saturating_sub(limits.attributes);
    span.dropped_attributes_count += u32::try_from(excess).unwrap_or(0);
    span.attributes.truncate(limits.attributes);
    for attribute in &mut span.attributes {
        if let Value::String(text) = &attribute.value
            && text.as_str().len() > limits.value_chars
        {
            let kept: String = text.as_str().chars().take(limits.value_chars).collect();
            attribute.value = kept.into();
        }
    }
}

/// The resource attributes of this process. The operator's settings are applied last and win.
fn resource(settings: &Settings) -> Resource {
    let instance = REPLICA.get().map(|name| KeyValue::new("service.instance.id", name.as_str()));
    let configured = settings.resource.iter().cloned();
    Resource::builder_empty()
        .with_service_name(env!("CARGO_PKG_NAME"))
        .with_attribute(KeyValue::new("service.version", BuildInfo::current().version))
        .with_attributes(instance)
        .with_detector(Box::new(TelemetryResourceDetector))
        .with_attributes(configured.map(|(name, value)| KeyValue::new(name, value)))
        .build()
}

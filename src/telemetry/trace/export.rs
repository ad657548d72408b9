//! The thread that exports spans to the collector. It has its own runtime, so that encoding and DNS
//! lookups do not occupy the threads that serve requests.

use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use opentelemetry::KeyValue;
use opentelemetry_http::hyper::HyperClient;
use opentelemetry_otlp::{
    Protocol, SpanExporter, WithExportConfig as _, WithHttpConfig as _, WithTonicConfig as _,
};
use opentelemetry_sdk::Resource;
use opentelemetry_sdk::error::OTelSdkError;
use opentelemetry_sdk::resource::{EnvResourceDetector, TelemetryResourceDetector};
use opentelemetry_sdk::trace::SpanExporter as _;
use tonic::transport::Endpoint;

use super::connector::Connector;
use super::queue::Queue;
use super::settings::Settings;
use crate::telemetry::BuildInfo;

/// The name of this replica, once it is known.
pub(super) static REPLICA: OnceLock<String> = OnceLock::new();

/// Minimum interval between warnings about a failing collector.
const WARNING_INTERVAL: Duration = Duration::from_mins(1);

pub(super) fn start(
    settings: &Settings,
    connector: Connector,
    queue: Arc<Queue>,
) -> Result<(), String> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let runtime = runtime.map_err(|err| err.to_string())?;
    let exporter = {
        let _entered = runtime.enter();
        exporter(settings, connector.clone())?
    };
    let work = run(exporter, settings.clone(), connector, queue);
    let thread = std::thread::Builder::new().name("traces".to_owned());
    thread.spawn(move || runtime.block_on(work)).map(drop).map_err(|err| err.to_string())
}

/// Builds the OTLP exporter, which reads the `OTEL_EXPORTER_OTLP_*HEADERS` variables itself.
fn exporter(settings: &Settings, connector: Connector) -> Result<SpanExporter, String> {
    let (builder, endpoint) = (SpanExporter::builder(), settings.endpoint.clone());
    let built = if settings.protocol == Protocol::Grpc {
        let channel = Endpoint::from(endpoint).connect_with_connector_lazy(connector);
        builder.with_tonic().with_channel(channel).with_timeout(settings.timeout).build()
    } else {
        let client = HyperClient::new(connector, settings.timeout, None);
        let builder = builder.with_http().with_http_client(client).with_protocol(settings.protocol);
        builder.with_endpoint(endpoint.to_string()).with_timeout(settings.timeout).build()
    };
    built.map_err(|err| err.to_string())
}

async fn run(
    mut exporter: SpanExporter,
    settings: Settings,
    connector: Connector,
    queue: Arc<Queue>,
) {
    let (mut has_replica_name, mut last_warning) = (false, None::<Instant>);
    loop {
        let batch = queue.take(settings.delay).await;
        if !has_replica_name {
            has_replica_name = REPLICA.get().is_some();
            exporter.set_resource(&resource(settings.service.clone()));
        }
        // The exporter's own timeout does not cover connecting.
        let sent = tokio::time::timeout(settings.timeout, exporter.export(batch)).await;
        let sent = sent.unwrap_or(Err(OTelSdkError::Timeout(settings.timeout)));
        if let Err(err) = &sent
            && last_warning.is_none_or(|at| at.elapsed() >= WARNING_INTERVAL)
        {
            last_warning = Some(Instant::now());
            let err = connector.last_error().unwrap_or_else(|| err.to_string());
            tracing::warn!(to = %settings, %err, "cannot export spans to the collector; dropping them");
        }
        queue.finish_batch(sent.is_ok());
    }
}

/// The resource attributes of this process. The operator's settings are applied last and win.
fn resource(service: Option<String>) -> Resource {
    let instance = REPLICA.get().map(|name| KeyValue::new("service.instance.id", name.as_str()));
    Resource::builder_empty()
        .with_service_name(env!("CARGO_PKG_NAME"))
        .with_attribute(KeyValue::new("service.version", BuildInfo::current().version))
        .with_attributes(instance)
        .with_detector(Box::new(TelemetryResourceDetector))
        .with_detector(Box::new(EnvResourceDetector::new()))
        .with_attributes(service.map(|name| KeyValue::new("service.name", name)))
        .build()
}

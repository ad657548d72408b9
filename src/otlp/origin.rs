//! Identifies the writer and the stream of a point, by what it was before the translation.
//!
//! The hashes are stored with the baselines. If their input changes, running writers count twice.

use opentelemetry_proto::tonic::common::v1::any_value::Value;
use opentelemetry_proto::tonic::common::v1::{AnyValue, InstrumentationScope, KeyValue};
use opentelemetry_proto::tonic::metrics::v1::metric::Data;
use opentelemetry_proto::tonic::metrics::v1::{Metric, ScopeMetrics};
use smallvec::SmallVec;

use crate::group::{GaugeOrigin, WriterId, stable_hash};
use crate::time::clock::UnixNanos;

/// The prefixes of the resource attributes that collectors add, and omit while their source is unavailable.
const ENRICHED: &[&str] =
    &["aws.", "azure.", "cloud.", "container.", "gcp.", "host.", "k8s.", "os."];
/// Those of the attributes that differ between the runs of a job in one place.
const PER_RUN: &[&str] = &[
    INSTANCE_ID,
    "service.version",
    "process.",
    "telemetry.",
    "container.",
    "k8s.pod.",
    "k8s.job.",
    "faas.",
];
const INSTANCE_ID: &str = "service.instance.id";

/// Where the points of a metric come from.
#[derive(Debug, Clone, Copy)]
pub(super) struct Origin {
    /// The order of the resource among those of its addition.
    pub(super) resource: usize,
    /// With an instance id, this omits the [`ENRICHED`] attributes.
    pub(super) stable: Identity,
    /// With all attributes, as in log format 5, if that makes a difference.
    pub(super) exact: Option<Identity>,
    pub(super) of_gauges: GaugeOrigin,
    pub(super) has_instance_id: bool,
}

#[derive(Debug, Clone, Copy)]
pub(super) struct Identity {
    /// The hash of the resource and the scope.
    writer: u64,
    /// The hash of these and the metric.
    metric: u64,
}

impl Origin {
    pub(super) fn of_resource(resource: usize, attributes: &[KeyValue]) -> Origin {
        let without = |prefixes: &[&str]| {
            let kept = attributes
                .iter()
                .filter(|it| !prefixes.iter().any(|start| it.key.starts_with(start)));
            Identity { writer: hash_attributes(0, kept), metric: 0 }
        };
        let id = attributes
            .iter()
            .find(|it| it.key == INSTANCE_ID)
            .and_then(|it| it.value.as_ref()?.value.as_ref());
        let has_id = id.is_some_and(|it| *it != Value::StringValue(String::new()));
        let exact = without(&[]);
        let stable = if has_id { without(ENRICHED) } else { exact };
        // Hosts may share an instance id, and gauges have no start time that tells them apart.
        let process =
            hash_attributes(stable.writer, attributes.iter().filter(|it| it.key == "host.name"));
        let of_gauges = GaugeOrigin::new(without(PER_RUN).writer, process);
        Origin {
            resource,
            stable,
            exact: Some(exact).filter(|it| it.writer != stable.writer),
            of_gauges,
            has_instance_id: has_id,
        }
    }

    pub(super) fn map(self, with: impl Fn(Identity) -> Identity) -> Origin {
        Origin { stable: with(self.stable), exact: self.exact.map(with), ..self }
    }
}

impl Identity {
    pub(super) fn with_scope(self, metrics: &ScopeMetrics) -> Identity {
        let empty = InstrumentationScope::default();
        let scope = metrics.scope.as_ref().unwrap_or(&empty);
        let texts = [&scope.name, &scope.version, &metrics.schema_url].map(String::as_bytes);
        let named = texts.into_iter().fold(self.writer, stable_hash);
        Identity { writer: hash_attributes(named, &scope.attributes), ..self }
    }

    pub(super) fn with_metric(self, metric: &Metric) -> Identity {
        let parts = [&[type_tag(metric)], metric.name.as_bytes(), metric.unit.as_bytes()];
        Identity { metric: parts.into_iter().fold(self.writer, stable_hash), ..self }
    }

    pub(super) fn writer(self, start: u64) -> WriterId {
        WriterId { started: UnixNanos(start.cast_signed()), hash: self.writer }
    }

    /// Never 0, which stands for no stream.
    pub(super) fn stream(self, start: u64, attributes: &[KeyValue]) -> u64 {
        hash_attributes(stable_hash(self.metric, &start.to_le_bytes()), attributes).max(1)
    }
}

fn type_tag(metric: &Metric) -> u8 {
    match &metric.data {
        Some(Data::Sum(sum)) if sum.is_monotonic => 1,
        Some(Data::Histogram(_)) => 2,
        Some(Data::ExponentialHistogram(_)) => 4,
        Some(Data::Summary(_)) => 8,
        Some(Data::Sum(_) | Data::Gauge(_)) | None => 16,
    }
}

fn hash_attributes<'a>(before: u64, attributes: impl IntoIterator<Item = &'a KeyValue>) -> u64 {
    hash_sorted(before, attributes.into_iter().collect())
}

fn hash_sorted(before: u64, mut sorted: SmallVec<[&KeyValue; 16]>) -> u64 {
    sorted.sort_by_key(|it| &it.key);
    let add =
        |hash, it: &KeyValue| hash_value(stable_hash(hash, it.key.as_bytes()), it.value.as_ref());
    sorted.into_iter().fold(before, add)
}

/// The type counts too: to an SDK, 1 and "1" are different streams.
fn hash_value(before: u64, value: Option<&AnyValue>) -> u64 {
    let (tag, bytes): (u64, &[u8]) = match value.and_then(|it| it.value.as_ref()) {
        None | Some(Value::StringValueStrindex(_)) => (0, &[]),
        Some(Value::StringValue(text)) => (1, text.as_bytes()),
        Some(Value::BoolValue(value)) => (2, &[u8::from(*value)]),
        Some(Value::IntValue(number)) => (3, &number.to_le_bytes()),
        // The bits of NaN depend on the encoding.
        Some(Value::DoubleValue(number)) if number.is_nan() => (4, &[]),
        Some(Value::DoubleValue(number)) => (4, &number.to_le_bytes()),
        Some(Value::ArrayValue(array)) => {
            (5, &array.values.iter().map(Some).fold(before, hash_value).to_le_bytes())
        }
        Some(Value::KvlistValue(list)) => (6, &hash_attributes(before, &list.values).to_le_bytes()),
        Some(Value::BytesValue(bytes)) => (7, bytes),
    };
    stable_hash(before ^ tag, bytes)
}

//! Identifies the writer and the stream of a point, by what it was before the translation.
//!
//! The hashes are stored with the baselines. If their input changes, running writers count twice.

use opentelemetry_proto::tonic::common::v1::any_value::Value;
use opentelemetry_proto::tonic::common::v1::{AnyValue, InstrumentationScope, KeyValue};
use opentelemetry_proto::tonic::metrics::v1::metric::Data;
use opentelemetry_proto::tonic::metrics::v1::{Metric, ScopeMetrics};
use smallvec::SmallVec;

use crate::group::{WriterId, stable_hash};
use crate::time::clock::UnixNanos;

/// Where the points of a metric come from.
#[derive(Debug, Clone, Copy)]
pub(super) struct Origin {
    /// The order of the resource among those of its addition.
    pub(super) resource: usize,
    /// The hash of the resource and the scope.
    writer: u64,
    /// The hash of these and the metric.
    metric: u64,
}

impl Origin {
    pub(super) fn of_resource(resource: usize, attributes: &[KeyValue]) -> Origin {
        Origin { resource, writer: hash_attributes(0, attributes), metric: 0 }
    }

    pub(super) fn with_scope(self, metrics: &ScopeMetrics) -> Origin {
        let empty = InstrumentationScope::default();
        let scope = metrics.scope.as_ref().unwrap_or(&empty);
        let texts = [&scope.name, &scope.version, &metrics.schema_url].map(String::as_bytes);
        let named = texts.into_iter().fold(self.writer, stable_hash);
        Origin { writer: hash_attributes(named, &scope.attributes), ..self }
    }

    pub(super) fn with_metric(self, metric: &Metric) -> Origin {
        let parts = [&[type_tag(metric)], metric.name.as_bytes(), metric.unit.as_bytes()];
        Origin { metric: parts.into_iter().fold(self.writer, stable_hash), ..self }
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

fn hash_attributes(before: u64, attributes: &[KeyValue]) -> u64 {
    let mut sorted: SmallVec<[&KeyValue; 16]> = attributes.iter().collect();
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

//! Converts exemplars. One that is invalid is dropped, and its point is kept.

use std::fmt::Write as _;

use opentelemetry_proto::tonic::metrics::v1 as otlp;
use otlp::exemplar::Value;
use prost_types::Timestamp;

use super::attribute::put_value;
use super::names::{is_valid_label_name, put_label_name};
use crate::pb::client::{Exemplar, LabelPair};

/// Prometheus drops an exemplar with more characters in its labels. Counting bytes is stricter.
const LABEL_BYTES_MAX: usize = 128;
const NANOS_PER_SECOND: u64 = 1_000_000_000;

/// The value of an exemplar, if it has one.
#[expect(clippy::cast_precision_loss, reason = "Prometheus has only doubles")]
pub(super) fn value(exemplar: &otlp::Exemplar) -> Option<f64> {
    exemplar.value.map(|value| match value {
        Value::AsDouble(number) => number,
        Value::AsInt(number) => number as f64,
    })
}

/// The labels are `trace_id`, `span_id`, and the attributes if all of them are valid and fit.
pub(super) fn convert(exemplar: &otlp::Exemplar) -> Option<Exemplar> {
    let value = value(exemplar)?;
    let nanos = exemplar.time_unix_nano;
    let ids = [("trace_id", &exemplar.trace_id, 16), ("span_id", &exemplar.span_id, 8)];
    let mut label = Vec::new();
    for (name, id, len) in ids {
        if id.len() == len && id.iter().any(|byte| *byte != 0) {
            let mut hex = String::with_capacity(2 * len);
            id.iter().try_for_each(|byte| write!(hex, "{byte:02x}")).ok()?;
            label.push(LabelPair { name: Some(name.to_owned()), value: Some(hex) });
        }
    }
    let ids = label.len();
    if add_attributes(exemplar, &mut label).is_none() {
        label.truncate(ids);
    }
    let timestamp = Timestamp {
        seconds: (nanos / NANOS_PER_SECOND).try_into().ok()?,
        nanos: (nanos % NANOS_PER_SECOND).try_into().ok()?,
    };
    Some(Exemplar { label, value: Some(value), timestamp: (nanos > 0).then_some(timestamp) })
}

fn add_attributes(exemplar: &otlp::Exemplar, labels: &mut Vec<LabelPair>) -> Option<()> {
    let mut bytes: usize = labels.iter().map(|it| it.name().len() + it.value().len()).sum();
    for attribute in &exemplar.filtered_attributes {
        let mut name = Vec::new();
        let mut value = Vec::new();
        put_label_name(&mut name, &attribute.key);
        put_value(&mut value, attribute, LABEL_BYTES_MAX);
        bytes += name.len() + value.len();
        let is_new = labels.iter().all(|other| other.name().as_bytes() != name);
        (bytes <= LABEL_BYTES_MAX && is_new && is_valid_label_name(&name)).then_some(())?;
        let name = String::from_utf8(name).ok()?;
        let value = String::from_utf8(value).ok()?;
        labels.push(LabelPair { name: Some(name), value: Some(value) });
    }
    Some(())
}

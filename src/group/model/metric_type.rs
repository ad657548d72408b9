//! Metric types as numbers in log entries, persisted items and hashes.

use crate::pb::client::MetricType;

/// Encodes a metric type as its protobuf number.
pub(crate) fn kind_number(kind: MetricType) -> u32 {
    u32::try_from(i32::from(kind)).unwrap_or_default()
}

/// Decodes a metric type from its protobuf number.
pub(crate) fn decode_kind(number: u32) -> Option<MetricType> {
    MetricType::try_from(i32::try_from(number).ok()?).ok()
}

//! The push time families: `push_time_seconds` and `push_failure_time_seconds`.
//!
//! They are stored like pushed families, so scrapes and the API need no special case. Their values
//! derive from the group's times, so they are never persisted.

use std::sync::Arc;

use super::{
    Digest, GroupTimes, GroupingKey, INSTANCE, PUSH_TIME, Packed, StoredFamily, TIME_FAMILIES,
    family_bytes,
};
use crate::exposition::name::is_legacy_label_name;
use crate::exposition::wire::encode_metrics;
use crate::pb::client::{Gauge, LabelPair, Metric, MetricType};
use crate::time::clock::UnixNanos;

const PUSH_TIME_HELP: &str =
    "Last Unix time when changing this group in the Pushgateway succeeded.";
const PUSH_FAILURE_TIME_HELP: &str =
    "Last Unix time when changing this group in the Pushgateway failed.";

/// The encoded form of [`time_metric`].
pub(crate) fn time_metrics(key: &GroupingKey, at: Option<UnixNanos>) -> Vec<u8> {
    encode_metrics(&[time_metric(key, at)])
}

/// The accounted size of a group's two push time families, which does not depend on the times.
pub(crate) fn time_bytes(key: &GroupingKey) -> u64 {
    let metrics_bytes = time_metrics(key, None).len();
    TIME_FAMILIES.map(|name| family_bytes(name, time_help(name), metrics_bytes)).into_iter().sum()
}

/// A gauge with the group's labels whose value is `at` in seconds, or 0 for `None`.
pub(crate) fn time_metric(key: &GroupingKey, at: Option<UnixNanos>) -> Metric {
    let mut label: Vec<_> = key.labels().map(|(name, value)| label_pair(name, value)).collect();
    if key.get(INSTANCE).is_none() {
        label.push(label_pair(INSTANCE, ""));
        label.sort_by(|a, b| a.name.cmp(&b.name));
    }
    let value = Some(at.map_or(0.0, UnixNanos::as_seconds));
    Metric { label, gauge: Some(Gauge { value }), ..Metric::default() }
}

pub(crate) fn label_pair(name: &str, value: &str) -> LabelPair {
    LabelPair { name: Some(name.to_owned()), value: Some(value.to_owned()) }
}

/// Builds one push time family from the group's times. `mark` is the hash of `key` that decides
/// chunk boundaries.
pub(crate) fn time_family(
    key: &GroupingKey,
    mark: u32,
    times: &GroupTimes,
    (name, help): (Arc<str>, Arc<str>),
) -> StoredFamily {
    let (value, pushed_at) = times.for_family(&name);
    StoredFamily {
        metrics: Packed::new(&time_metrics(key, value)),
        pushed_at,
        digest: Digest::default(),
        series: 1,
        mark,
        kind: MetricType::Gauge,
        needs_escaping: key.labels().any(|(label, _)| !is_legacy_label_name(label)),
        name,
        help,
    }
}

/// The help text of a push time family.
pub(crate) fn time_help(name: &str) -> &'static str {
    if name == PUSH_TIME { PUSH_TIME_HELP } else { PUSH_FAILURE_TIME_HELP }
}

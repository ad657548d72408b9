//! The push time families: `push_time_seconds` and `push_failure_time_seconds`.
//!
//! They are stored like pushed families, so scrapes and the API need no special case. Their values
//! derive from the group's times, so they are never persisted.

use super::{FamilyRef, FamilySum, GroupingKey, PUSH_TIME, ShapeRef, TIME_FAMILIES, family_bytes};
use crate::pb::client::MetricType;
use crate::time::clock::UnixNanos;

const PUSH_TIME_HELP: &str =
    "Last Unix time when changing this group in the Pushgateway succeeded.";
const PUSH_FAILURE_TIME_HELP: &str =
    "Last Unix time when changing this group in the Pushgateway failed.";

/// A family of one gauge that has only the labels of its group.
#[derive(Debug, Clone, Copy)]
pub(crate) struct GroupGauge {
    name: &'static str,
    help: &'static str,
    values: [u8; 12],
}

impl GroupGauge {
    pub(crate) fn new(name: &'static str, help: &'static str, value: f64) -> GroupGauge {
        // The length of the rest, the key and length of `Metric.gauge`, and the key of `Gauge.value`.
        let mut values = [11, 0x12, 9, 0x09, 0, 0, 0, 0, 0, 0, 0, 0];
        values.split_at_mut(4).1.copy_from_slice(&value.to_le_bytes());
        GroupGauge { name, help, values }
    }

    /// The push time family `name`, with the value `at` in seconds, or 0 for `None`.
    pub(crate) fn time(name: &'static str, at: Option<UnixNanos>) -> GroupGauge {
        let help = if name == PUSH_TIME { PUSH_TIME_HELP } else { PUSH_FAILURE_TIME_HELP };
        GroupGauge::new(name, help, at.map_or(0.0, UnixNanos::as_seconds))
    }

    /// The sum of a push time family of the group `key`. It is not part of the state's digest, so the value
    /// itself serves as its hash.
    pub(crate) fn time_sum(&self, key: &GroupingKey) -> FamilySum {
        let value = self.values.last_chunk().copied().map_or(0, u64::from_le_bytes);
        FamilySum { digest: u128::from(value).into(), metrics_len: self.packed().metrics_len(key) }
    }

    pub(crate) fn packed(&self) -> FamilyRef<'_> {
        let name = self.name.as_bytes();
        let help = self.help.as_bytes();
        let kind = MetricType::Gauge;
        let shape = ShapeRef { kind, standalone: false, name, help, labels: &[0] };
        FamilyRef { shape, values: &self.values }
    }
}

/// The accounted size of a group's two push time families, which does not depend on the times.
pub(crate) fn time_bytes(key: &GroupingKey) -> u64 {
    let gauges = TIME_FAMILIES.map(|name| GroupGauge::time(name, None));
    let bytes = |gauge: &GroupGauge| {
        family_bytes(gauge.name.len() + gauge.help.len(), gauge.packed().metrics_len(key))
    };
    gauges.iter().map(bytes).sum()
}

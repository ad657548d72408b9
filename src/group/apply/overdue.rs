//! The `push_overdue` family, which shows whether a group's expected push is late.
//!
//! It is stored like a pushed family, so checks, limits, snapshots and scrapes need no special case,
//! and groups that expect no pushes may use the name themselves.

use crate::exposition::wire::encode_metrics;
use crate::group::change::PushedFamily;
use crate::group::model::{GroupingKey, time_metric};
use crate::pb::client::{Gauge, Metric, MetricType};

/// The name of the gauge that is 1 while a group's expected push is late.
pub const PUSH_OVERDUE: &str = "push_overdue";
/// Part of the digest: changing it requires a new log format.
const HELP: &str = "Whether the next successful push to this group is overdue (1) or not (0).";

/// Builds the `push_overdue` family of a group, with the value 1 or 0.
pub(crate) fn family(key: &GroupingKey, overdue: bool) -> PushedFamily {
    let gauge = Some(Gauge { value: Some(overdue.into()) });
    PushedFamily {
        name: PUSH_OVERDUE.to_owned(),
        help: HELP.to_owned(),
        kind: MetricType::Gauge,
        metrics: encode_metrics(&[Metric { gauge, ..time_metric(key, None) }]).into(),
    }
}

/// Returns the pushed families with `push_overdue` set to 0, replacing a pushed one of that name.
pub(crate) fn add_to_push(key: &GroupingKey, pushed: &[PushedFamily]) -> Vec<PushedFamily> {
    let mut all: Vec<_> = pushed.iter().filter(|one| one.name != PUSH_OVERDUE).cloned().collect();
    all.insert(all.partition_point(|one| &*one.name < PUSH_OVERDUE), family(key, false));
    all
}

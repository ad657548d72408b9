//! The family that says whether a group's next push is overdue.
//!
//! It is stored as if it had been pushed, so its name is free for everybody who expects no pushes, and
//! checks, limits, snapshots and scrapes need not know it.

use crate::exposition::wire::encode_metrics;
use crate::group::change::mutation::PushedFamily;
use crate::group::model::key::GroupingKey;
use crate::group::model::time_families::time_metric;
use crate::pb::client::{Gauge, Metric, MetricType};

/// Its name.
pub const PUSH_OVERDUE: &str = "push_overdue";
/// Part of the digest: another text needs another format.
const HELP: &str = "Whether the next successful push to this group is overdue (1) or not (0).";

pub(crate) fn family(key: &GroupingKey, overdue: bool) -> PushedFamily {
    let gauge = Some(Gauge { value: Some(overdue.into()) });
    PushedFamily {
        name: PUSH_OVERDUE.to_owned(),
        help: HELP.to_owned(),
        kind: MetricType::Gauge,
        metrics: encode_metrics(&[Metric { gauge, ..time_metric(key, None) }]).into(),
    }
}

/// The families of a push that comes, with this one in the place of any of its name.
pub(crate) fn among(key: &GroupingKey, pushed: &[PushedFamily]) -> Vec<PushedFamily> {
    let mut all: Vec<_> = pushed.iter().filter(|one| one.name != PUSH_OVERDUE).cloned().collect();
    all.insert(all.partition_point(|one| &*one.name < PUSH_OVERDUE), family(key, false));
    all
}

//! Restricts a shared push to the families that ordinary pushes have stored.

use crate::group::check::Plan;
use crate::group::model::{RemarkKind, Remarks, StoredFamily};
use crate::pb::client::MetricType::{Counter, Histogram, Summary};

const IS_TOTAL: &str =
    "was not stored, because it would overwrite added totals; rename it, or push it below /add";

/// Changes a planned push so that it overwrites no total, and removes nothing that an addition stored.
pub(super) fn keep_added(plan: &mut Plan<'_>, remarks: &mut Remarks) {
    let Some(group) = &plan.group else { return };
    // The totals of a group that was imported in format 4 have no series times.
    let may_be_added = |family: &StoredFamily| {
        !family.series_times().is_empty()
            || group.is_aggregated() && matches!(family.kind(), Counter | Histogram | Summary)
    };
    plan.removed.retain(|at| !group.families.get(*at).is_some_and(may_be_added));
    plan.pushed.retain(|planned| {
        let stored = planned.replaced.and_then(|at| group.families.get(at));
        let is_total = stored.is_some_and(|family| group.has_total_in(family));
        if is_total {
            remarks.add(RemarkKind::Other, 1, planned.family.shape.name, IS_TOTAL);
        }
        !is_total
    });
}

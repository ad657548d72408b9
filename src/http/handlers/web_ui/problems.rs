//! Why a group needs attention: its last run failed, a push is overdue, or its last push was rejected.

use crate::exposition::wire::{MetricRef, ValueRef};
use crate::group::{Group, StoredFamily};
use crate::time::clock::UnixNanos;

/// The names of the group's problems. The lists call this for every group, so it does not allocate.
pub(super) fn of(group: &Group) -> impl Iterator<Item = &'static str> + use<> {
    let problems = [
        run_failed_at(group).map(|_| "failed"),
        group.deadlines().expected.filter(|push| push.overdue).map(|_| "overdue"),
        (!group.last_push_successful()).then_some("rejected"),
    ];
    problems.into_iter().flatten()
}

pub(super) fn is_failing(group: &Group) -> bool {
    of(group).next().is_some()
}

/// The time of the last rejected push, or of the last run if that failed and came later.
pub(super) fn last_failure(group: &Group) -> Option<UnixNanos> {
    group.push_failure_time().max(run_failed_at(group))
}

/// When the last run reported its result, if that is a failure.
pub(super) fn run_failed_at(group: &Group) -> Option<UnixNanos> {
    let success = group.family(b"batch_job_success")?;
    numbers(success).any(|value| value == 0.0).then(|| success.pushed_at())
}

/// The exit code that was pushed together with a failure.
pub(super) fn exit_code(group: &Group) -> Option<f64> {
    let at = run_failed_at(group)?;
    let codes = group.family(b"batch_job_exit_code").filter(|codes| codes.pushed_at() == at)?;
    numbers(codes).find(|code| *code != 0.0)
}

fn numbers(family: &StoredFamily) -> impl Iterator<Item = f64> {
    family.timed_series().filter_map(|series| {
        match MetricRef::from_body(series.value).value(family.kind())? {
            ValueRef::Number(number) => Some(number),
            ValueRef::Summary(_) | ValueRef::Histogram(_) => None,
        }
    })
}

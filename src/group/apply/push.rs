//! Dispatches each kind of change, and applies successful and failed pushes.

use std::sync::Arc;

use crate::group::apply::usage::truncate_reason;
use crate::group::apply::{late, overdue, shared};
use crate::group::change::{BatchHeader, Change, Mutation, Push, PushKind};
use crate::group::check::{Checker, Growth, Plan};
use crate::group::model::{
    BatchFormat, Deadlines, FamilyRef, Group, GroupingKey, Outcome, PUSH_OVERDUE, Remarks, Schedule,
};
use crate::group::state::{GroupStore, RemovalCause};
use crate::time::clock::UnixNanos;

/// The minimum gap between a success and a later failure, even within one batch. It exceeds the
/// resolution of the `f64` timestamps, so that an alert can see which came last.
const FAILURE_AFTER_SUCCESS_NANOS: i64 = 1_000;
const MALFORMED: &str = "malformed push";

/// Why a group that has been added to rejects an ordinary push.
pub(super) fn aggregated(group: &Group) -> String {
    let route = if group.writers.is_some() { "/sum/START-ID" } else { "/add" };
    format!(
        "this group has been added to, and an ordinary push would overwrite its totals: push below \
         {route} or /set, or DELETE the group first"
    )
}

/// The outcome of a push that is not the output of [`crate::group::sanitize`].
pub(super) fn malformed() -> Outcome {
    Outcome::Rejected(MALFORMED.to_owned())
}

impl GroupStore {
    /// Applies one change. The `remarks` are valid only if the outcome is [`Outcome::Applied`].
    pub(crate) fn apply_change(
        &mut self,
        header: BatchHeader,
        Mutation { id, change }: &Mutation,
        remarks: &mut Remarks,
    ) -> Outcome {
        let schedule = &change.schedule().copied().unwrap_or_default();
        match change {
            Change::Push(push) if push.kind.is_import() => self.import(header, push),
            Change::Push(push) => self.push(header, push, remarks).unwrap_or_else(malformed),
            Change::FailedPush { key, reason, .. } => {
                self.record_failure(header, key, schedule, reason.clone())
            }
            Change::Addition(addition) => self.add(header, addition, remarks),
            Change::Delete { key } => {
                self.remove(self.groups.get(key).into_iter().cloned().collect());
                Outcome::Applied
            }
            Change::Wipe => {
                let all = self.groups.iter().cloned().collect();
                self.remove_and_report(*id, RemovalCause::Wipe, all);
                Outcome::Applied
            }
            Change::DeleteSelected(selection) => self.delete_selected(*id, selection, |_| false),
            Change::DeleteGroups(deletion) => self.delete_groups(*id, header, deletion),
            Change::Upgrade | Change::AnnounceHashKey(_) | Change::JobLimits(_) => Outcome::Applied,
            Change::EvictWriters { until, most } => self.evict_writers(*until, *most),
            Change::Expire { until, most } => self.expire(*id, header.at, *until, *most),
        }
    }

    /// Returns why a push would fail the consistency check at `at`, without applying it.
    pub(crate) fn check_push(&self, at: UnixNanos, change: &Change) -> Option<String> {
        let Change::Push(push) = change else { return None };
        let Push { key, mode, families, kind: PushKind::Plain, .. } = &**push else { return None };
        if let Some(group) = self.groups.get(key).filter(|it| it.is_aggregated()) {
            return Some(aggregated(group));
        }
        let checked = families.list().and_then(|families| {
            let families = families.into_iter().map(|family| (family, at));
            Some(
                self.checker(BatchFormat::NEWEST)
                    .check(&Plan::new(self, key, *mode, families)?, at),
            )
        });
        checked.unwrap_or_else(|| Some(MALFORMED.to_owned()))
    }

    /// Applies a push; `None` if it is malformed.
    fn push(&mut self, header: BatchHeader, push: &Push, remarks: &mut Remarks) -> Option<Outcome> {
        let Push { key, families, schedule, .. } = push;
        let (is_shared, age_ms) = match push.kind {
            PushKind::Run { delay: Some(_), .. } => return self.push_late(header, push, remarks),
            PushKind::Run { age_ms, .. } if header.format >= BatchFormat::V5 => (true, age_ms),
            _ => (false, 0),
        };
        let group = self.group(key);
        let last_run =
            group.filter(|_| is_shared).and_then(|it| it.family(shared::RUN_SUCCESS.as_bytes()));
        let is_overtaken = last_run.is_some_and(|it| late::has_overtaken(it, header.at, age_ms));
        let at = match is_overtaken {
            false => late::end_by_age(header.at, age_ms),
            true if shared::is_success(header.format, push) => {
                return self.push_late(header, push, remarks);
            }
            // A failure is always stored: an age omits the time in transit, so the order is uncertain.
            true => header.at,
        };
        let before = match group {
            Some(group) if group.is_aggregated() && !is_shared => {
                return Some(self.record_failure(header, key, schedule, aggregated(group)));
            }
            group => group.map(|group| group.deadlines()).unwrap_or_default(),
        };
        let deadlines = before.after_success(schedule, header.agreed_at.unwrap_or(header.at));
        let not_overdue = deadlines.expected.map(|_| overdue::gauge(false));
        let families = overdue::add_to_push(families.list()?, not_overdue.as_ref());
        let mut plan = self.plan(push, families, at)?;
        if is_shared {
            shared::keep_added(&mut plan, remarks);
            shared::warn_of_erased(header.format, &plan, remarks);
        }
        let is_aggregated = plan.is_aggregated();
        Some(self.check_and_store(header, plan, schedule, deadlines, is_aggregated))
    }

    /// Stores a planned push if it is consistent and within the limits. The group then has these
    /// `deadlines` and this mark.
    pub(super) fn check_and_store(
        &mut self,
        header: BatchHeader,
        mut plan: Plan<'_>,
        schedule: &Schedule,
        deadlines: Deadlines,
        is_aggregated: bool,
    ) -> Outcome {
        let key = plan.key;
        let Err(outcome) = self.check_plan(header, &mut plan, deadlines) else {
            self.store_push(plan, header, deadlines, is_aggregated);
            return Outcome::Applied;
        };
        drop(plan);
        match outcome {
            Outcome::Rejected(reason) => self.record_failure(header, key, schedule, reason),
            Outcome::OverLimit(text) => self.record_over_limit(header, key, schedule, text),
            Outcome::Applied => outcome,
        }
    }

    /// Fits a plan's `push_overdue` to the new `deadlines`, and checks its consistency and the limits.
    pub(super) fn check_plan(
        &self,
        header: BatchHeader,
        plan: &mut Plan<'_>,
        deadlines: Deadlines,
    ) -> Result<(), Outcome> {
        if plan.deadlines().expected.is_some() {
            plan.remove_unless_pushed(PUSH_OVERDUE);
        }
        if deadlines.expected.is_none() {
            self.drop_conflicting_overdue(header.format, plan);
        }
        if let Some(reason) = self.checker(header.format).check(plan, header.at) {
            return Err(Outcome::Rejected(reason));
        }
        self.exceeded_limit(header, &plan.growth()).map(Outcome::OverLimit).map_or(Ok(()), Err)
    }

    /// Plans a push at the time `at`; `None` if it is malformed.
    pub(super) fn plan<'a>(
        &self,
        push: &'a Push,
        families: Vec<FamilyRef<'a>>,
        at: UnixNanos,
    ) -> Option<Plan<'a>> {
        self.plan_timed(push, families.into_iter().map(|family| (family, at)))
    }

    /// Like [`GroupStore::plan`], with a time for each family.
    pub(super) fn plan_timed<'a>(
        &self,
        Push { key, mode, mixed_types, .. }: &'a Push,
        families: impl ExactSizeIterator<Item = (FamilyRef<'a>, UnixNanos)>,
    ) -> Option<Plan<'a>> {
        let plan = Plan::new(self, key, *mode, families).filter(|_| key.is_exposable())?;
        Some(Plan { mixed_types, ..plan })
    }

    pub(crate) fn checker(&self, format: BatchFormat) -> Checker<'_> {
        Checker {
            format,
            hashes: &self.hashes,
            families: &self.families,
            index: &self.index,
            groups: &self.groups,
        }
    }

    /// Returns an error text if `growth` exceeds a limit. What does not grow passes even above a limit.
    pub(super) fn exceeded_limit(
        &self,
        header: BatchHeader,
        growth: &Growth<'_>,
    ) -> Option<String> {
        let totals = &self.totals;
        let max = header.limits;
        let checks = [
            ("groups", "groups", totals.groups, growth.groups, max.groups),
            ("series", "series", totals.series, growth.series, max.series),
            ("bytes", "state-bytes", totals.state_bytes, growth.bytes, max.bytes),
        ];
        self.exceeded_job_limit(growth).or_else(|| {
            checks.into_iter().find_map(|(what, flag, current, delta, max)| {
                let count = delta.exceeding(current, max)?;
                Some(format!(
                    "{count} {what} would be more than the limit of {max} (--limits.{flag})"
                ))
            })
        })
    }

    /// Records a push that exceeds a limit as a failure, if its group exists.
    pub(super) fn record_over_limit(
        &mut self,
        header: BatchHeader,
        key: &GroupingKey,
        schedule: &Schedule,
        text: String,
    ) -> Outcome {
        if header.format >= BatchFormat::V5 && self.groups.get(key).is_some() {
            self.record_failure(header, key, schedule, text.clone());
        }
        Outcome::OverLimit(text)
    }

    /// Records a failed push on its group, creating the group if that is valid and within the limits.
    pub(super) fn record_failure(
        &mut self,
        header: BatchHeader,
        key: &GroupingKey,
        schedule: &Schedule,
        reason: String,
    ) -> Outcome {
        let plan = Plan::empty(self, key);
        let exists = plan.group.is_some();
        let can_create = || {
            key.is_exposable()
                && !self.checker(header.format).has_time_collision(key)
                && self.exceeded_limit(header, &Growth::for_new_group(key)).is_none()
        };
        if exists || can_create() {
            self.write(plan, header.at, |group: &mut Group| {
                group.times = group.times.clamp_future(header.at);
                let succeeded = group.times.succeeded.unwrap_or_default();
                let after = UnixNanos(succeeded.0.saturating_add(FAILURE_AFTER_SUCCESS_NANOS));
                group.times.failed = Some(if exists { header.at.max(after) } else { header.at });
                let now = header.agreed_at.unwrap_or(header.at);
                let has_succeeded = group.times.succeeded.is_some();
                group.deadlines =
                    group.deadlines().after_failure(schedule, now, has_succeeded).into_stored();
                group.failure = Some(Arc::new(truncate_reason(&reason)));
            });
        }
        Outcome::Rejected(reason)
    }

    /// Stores a push that has passed all checks.
    pub(super) fn store_push(
        &mut self,
        plan: Plan<'_>,
        BatchHeader { at, format, .. }: BatchHeader,
        deadlines: Deadlines,
        is_aggregated: bool,
    ) {
        let replaces = plan.replaces;
        self.write(plan, at, |group| {
            group.origin = group.origin.after_push(format, replaces);
            group.times = group.times.clamp_future(at);
            group.times.succeeded = Some(at.max(group.times.failed.unwrap_or(at)));
            group.deadlines = deadlines.into_stored();
            group.is_aggregated = is_aggregated;
        });
    }
}

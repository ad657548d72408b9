//! Applies additions: pushes that change only the series that they name.
//!
//! The merged families pass the same consistency check and limits as those of an ordinary push.

use crate::group::apply::overdue;
use crate::group::apply::push::malformed;
use crate::group::change::{AddMode, Addition, BatchHeader};
use crate::group::check::{MergeError, MergeSettings, Merger, NEVER, Plan, Planner};
use crate::group::combine::Context;
use crate::group::model::{
    BatchFormat, Deadlines, GroupGauge, Outcome, PUSH_OVERDUE, is_time_family,
};
use crate::group::state::GroupStore;

impl GroupStore {
    pub(super) fn add(&mut self, header: BatchHeader, addition: &Addition) -> Outcome {
        let Addition { key, mode, schedule, .. } = addition;
        if header.format < BatchFormat::V4 || !key.is_exposable() {
            return malformed();
        }
        let empty = Plan::empty(self, key);
        let deadlines =
            empty.deadlines().after_success(schedule, header.agreed_at.unwrap_or(header.at));
        let not_overdue = deadlines.expected.map(|_| overdue::gauge(false));
        let settings = merge_settings(header, addition, deadlines);
        match self.plan_addition(empty, addition, &settings, not_overdue.as_ref()) {
            Ok(plan) => {
                let is_aggregated = *mode == AddMode::Add || plan.is_aggregated();
                self.check_and_store(header, plan, schedule, deadlines, is_aggregated)
            }
            Err(MergeError::Malformed) => malformed(),
            Err(MergeError::Invalid(reason)) => self.record_failure(header, key, schedule, reason),
            Err(MergeError::OverLimit(text)) => Outcome::OverLimit(text),
        }
    }

    /// Fills an empty plan with the merged families, and with the removal of the expired ones.
    fn plan_addition<'a>(
        &self,
        mut plan: Plan<'a>,
        addition: &'a Addition,
        settings: &MergeSettings,
        not_overdue: Option<&'a GroupGauge>,
    ) -> Result<Plan<'a>, MergeError> {
        let families = addition.families.list().ok_or(MergeError::Malformed)?;
        let owns_overdue = not_overdue.is_some() || plan.deadlines().expected.is_some();
        let mut merger = Merger::new(
            Planner::new(self, plan.key, &plan.hasher),
            plan.group.as_deref(),
            settings,
        );
        plan.pushed.reserve_exact(families.len() + usize::from(not_overdue.is_some()));
        let mut remaining = &*addition.rules;
        let mut before = &[][..];
        for family in families {
            let name = family.shape.name;
            let rules = remaining
                .split_off(..family.shape.series().count())
                .ok_or(MergeError::Malformed)?;
            if name <= std::mem::replace(&mut before, name) || is_time_family(name) {
                return Err(MergeError::Malformed);
            }
            if owns_overdue && name == PUSH_OVERDUE.as_bytes() {
                // The group's own gauge replaces this family, or has ended and must not be continued.
                if not_overdue.is_none() {
                    plan.pushed.push(merger.replace(family)?);
                }
            } else if !rules.is_empty() {
                plan.pushed.push(merger.merge(family, rules)?);
            }
        }
        if !remaining.is_empty() {
            return Err(MergeError::Malformed);
        }
        if let Some(gauge) = not_overdue {
            let at = plan.pushed.partition_point(|it| it.name() < PUSH_OVERDUE);
            plan.pushed.insert(at, merger.replace(gauge.packed())?);
        }
        if settings.expired_before != NEVER {
            plan.remove_others(|family| family.is_older_than(settings.expired_before));
        }
        Ok(plan)
    }

    /// The accounted size of the stored families that an addition rewrites.
    pub(super) fn rewritten_bytes(&self, addition: &Addition) -> u64 {
        let Some(group) = self.groups.get(&addition.key) else { return 0 };
        let mut next = 0;
        let stored =
            addition.families.list().unwrap_or_default().into_iter().filter_map(|family| {
                let at = group.position(family.shape.name, next)?;
                next = at + 1;
                Some(group.families.get(at)?.state_bytes())
            });
        stored.sum()
    }
}

/// The settings for an addition after which its group has these deadlines.
fn merge_settings(header: BatchHeader, addition: &Addition, deadlines: Deadlines) -> MergeSettings {
    let renewed_at = header.agreed_at.unwrap_or(header.at);
    // A series lives as long as a group of its own would. If the clocks disagree, it expires late.
    let expired_before = deadlines
        .expires_at
        .map_or(NEVER, |end| header.at.min(renewed_at).minus(end.since(renewed_at)));
    let context =
        Context { at: header.at, mode: addition.mode, buckets_max: addition.limits.buckets };
    MergeSettings { context, series_max: addition.limits.family_series, renewed_at, expired_before }
}

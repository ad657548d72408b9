//! Applies imports of groups from another gateway.
//!
//! Unlike a push, an import inherits nothing from an existing group, can be limited to absent groups,
//! and records no failure on the group when it is rejected. An import that has the times of its source is
//! merged with an existing group instead, by the rules of [`Timeline`].

use crate::group::apply::{overdue, push::malformed};
use crate::group::change::{BatchHeader, Push, PushKind};
use crate::group::check::Plan;
use crate::group::model::{
    BatchFormat, Deadlines, FamilyRef, GROUP_EXISTS, Group, GroupGauge, ImportTimes, Origin,
    Outcome, PUSH_OVERDUE, Timeline, encode_time,
};
use crate::group::state::GroupStore;
use crate::limits::CLOCK_BEHIND_MAX;

const FUTURE: &str =
    "a push time is in the future: correct the clock of the source or of the cluster";

/// The deadlines of an imported group, and its `push_overdue` if it expects pushes.
pub(super) type ImportDeadlines = (Deadlines, Option<GroupGauge>);

impl GroupStore {
    pub(super) fn import(&mut self, header: BatchHeader, import: &Push) -> Outcome {
        let PushKind::Import { replace, aggregated, ref times } = import.kind else {
            return malformed();
        };
        let deadlines = self.import_deadlines(header, import);
        let plan = match self.plan_import(header, import, &deadlines) {
            Ok(plan) => plan,
            Err(outcome) => return outcome,
        };
        let is_merge = self.protected_from(import).is_some();
        let replaced = plan.group.iter().filter(|_| !is_merge);
        let writers: Vec<_> = replaced.flat_map(|it| it.writers()).cloned().collect();
        match times {
            None => self.store_push(plan, header, deadlines.0, aggregated),
            Some(source) => self.write(plan, header.at, |group| {
                let is_copy = !is_merge || Timeline::of(group).is_copy_of(source.group);
                group.origin = if is_copy {
                    Origin::Copied
                } else {
                    group.origin.after_push(header.format, false)
                };
                let times = if replace { source.group } else { group.times.merged(source.group) };
                group.failure.take_if(|_| times.failed != group.times.failed);
                (group.times, group.deadlines) = (times, deadlines.0.into_stored());
                group.is_aggregated = aggregated;
            }),
        }
        // The imported totals may include what any running writer has pushed.
        if header.format >= BatchFormat::V5 && (aggregated || !writers.is_empty()) {
            self.forget_writers(&import.key, &writers, header.agreed_at.unwrap_or(header.at));
        }
        Outcome::Applied
    }

    /// The group that an import must not overwrite. One that has had only failed pushes has no data to lose.
    fn protected_from(&self, import: &Push) -> Option<&Group> {
        let group = self.groups.get(&import.key).filter(|it| it.push_time().is_some())?;
        matches!(import.kind, PushKind::Import { replace: false, .. }).then_some(&**group)
    }

    /// The next push is due by the source's times. A TTL starts now, so that no group expires unseen.
    pub(super) fn import_deadlines(&self, header: BatchHeader, import: &Push) -> ImportDeadlines {
        let (now, schedule) = (header.agreed_at.unwrap_or(header.at), &import.schedule);
        let pushed = import.kind.import_times().map_or(Some(now), |it| it.group.succeeded);
        let group = self.protected_from(import);
        let mut deadlines = group.map(Group::deadlines).unwrap_or_default();
        if group.is_none_or(|it| it.push_time() < pushed) {
            let pushed = pushed.unwrap_or(now);
            deadlines = deadlines.after_success(schedule, pushed).renewed(schedule, now);
            if let Some(expected) = deadlines.expected.as_mut().filter(|_| pushed < now) {
                expected.overdue = expected.by <= now;
            }
        }
        (deadlines, deadlines.expected.map(|it| overdue::gauge(it.overdue)))
    }

    /// Checks an import without changing the state; `Err` is its outcome if it is rejected.
    pub(super) fn plan_import<'a>(
        &self,
        header: BatchHeader,
        import: &'a Push,
        (deadlines, gauge): &'a ImportDeadlines,
    ) -> Result<Plan<'a>, Outcome> {
        let PushKind::Import { aggregated, times, .. } = &import.kind else {
            return Err(malformed());
        };
        // Totals cannot be merged: nothing shows which additions both gateways have counted.
        let can_merge = |it: &Group| times.is_some() && !aggregated && !it.is_aggregated();
        if !self.protected_from(import).is_none_or(can_merge) {
            return Err(Outcome::Rejected(GROUP_EXISTS.to_owned()));
        }
        let families = import.families.list().ok_or_else(malformed)?;
        let mut plan = if let Some(times) = times {
            self.plan_merge(header, import, (families, times), gauge.as_ref())?
        } else {
            let families = overdue::add_to_push(families, gauge.as_ref());
            self.plan(import, families, header.at).ok_or_else(malformed)?
        };
        if *aggregated && header.format >= BatchFormat::V5 {
            mark_as_added(&mut plan, header).ok_or_else(malformed)?;
        }
        self.check_plan(header, &mut plan, *deadlines).map(|()| plan)
    }

    /// Plans an import that has times. It is rejected as existing if it would change nothing.
    fn plan_merge<'a>(
        &self,
        header: BatchHeader,
        import: &'a Push,
        (mut families, times): (Vec<FamilyRef<'a>>, &ImportTimes),
        gauge: Option<&'a GroupGauge>,
    ) -> Result<Plan<'a>, Outcome> {
        let pushed = times.group.succeeded;
        if families.len() != times.families.len() || pushed.is_none() && !families.is_empty() {
            return Err(malformed());
        }
        if times.numbers().any(|at| at > header.at.plus(CLOCK_BEHIND_MAX).0) {
            return Err(Outcome::Rejected(FUTURE.to_owned()));
        }
        let names = families.iter().map(|it| it.shape.name);
        let source = Timeline::new(times.group, names.zip(times.families.iter().copied()));
        let time_of = |name| source.families.get(name).copied().or(pushed).unwrap_or(header.at);
        let stored = self.protected_from(import).map(Timeline::of);
        if let Some(stored) = &stored {
            if !stored.is_behind(&source) {
                return Err(Outcome::Rejected(GROUP_EXISTS.to_owned()));
            }
            families.retain(|it| match it.shape.name {
                name if name == PUSH_OVERDUE.as_bytes() => stored.times.succeeded < pushed,
                name => !stored.supersedes(&source, name, time_of(name)),
            });
        }
        let families = overdue::add_to_push(families, gauge).into_iter();
        let dated = families.map(|it| (it, time_of(it.shape.name)));
        let mut plan = self.plan_timed(import, dated).ok_or_else(malformed)?;
        if stored.is_some_and(|it| !it.is_copy_of(source.times) || it.times.succeeded >= pushed) {
            plan.removed.clear();
        }
        Ok(plan)
    }
}

/// Gives the families series times, as additions do, so that a shared push leaves them alone.
fn mark_as_added(plan: &mut Plan<'_>, header: BatchHeader) -> Option<()> {
    let series = plan.pushed.iter().map(|it| it.family.shape.series().count());
    let times: Vec<_> = series.map(|count| vec![encode_time(header.at); count]).collect();
    plan.set_series_times(times.iter().map(Vec::as_slice))
}

//! Applies imports of groups from another gateway.
//!
//! Unlike a push, an import inherits nothing from an existing group, can be limited to absent groups,
//! and records no failure on the group when it is rejected.

use crate::group::apply::{overdue, push::malformed};
use crate::group::change::{BatchHeader, Change, Mutation, Push, PushKind, StateLimits};
use crate::group::check::Plan;
use crate::group::model::{
    BatchFormat, Deadlines, GROUP_EXISTS, GroupGauge, Outcome, RequestId, encode_time,
};
use crate::group::state::GroupStore;

/// `push_overdue`, if the imported group expects pushes.
pub(super) fn overdue_gauge(import: &Push) -> Option<GroupGauge> {
    import.schedule.expect_every.filter(|every| !every.is_zero()).map(|_| overdue::gauge(false))
}

impl GroupStore {
    pub(super) fn import(&mut self, header: BatchHeader, import: &Push) -> Outcome {
        let gauge = overdue_gauge(import);
        match self.plan_import(header, import, gauge.as_ref()) {
            Ok(plan) => {
                let aggregated = matches!(import.kind, PushKind::Import { aggregated: true, .. });
                let now = header.agreed_at.unwrap_or(header.at);
                let deadlines = Deadlines::default().after_success(&import.schedule, now);
                let writers: Vec<_> =
                    plan.group.iter().flat_map(|it| it.writers()).cloned().collect();
                self.store_push(plan, header.at, deadlines, aggregated);
                // The imported totals may include what any running writer has pushed.
                if header.format >= BatchFormat::V5 && (aggregated || !writers.is_empty()) {
                    self.forget_writers(&import.key, &writers, now);
                }
                Outcome::Applied
            }
            Err(outcome) => outcome,
        }
    }

    /// Translates an import to mutations of a log format before 4; `Err` is its outcome if it needs no
    /// entry. The mutations are equivalent only if they are the next entry applied to this store.
    pub(crate) fn import_in_older_format(
        &self,
        header: BatchHeader,
        id: RequestId,
        import: &Push,
    ) -> Result<(BatchHeader, Vec<Mutation>), Outcome> {
        if let Some(earlier) = self.recent.find(&self.hashes, id, (0, &[])) {
            return Err(earlier.outcome);
        }
        let gauge = overdue_gauge(import);
        let plan = self.plan_import(header, import, gauge.as_ref())?;
        // A push would inherit the expiry settings of the group, or be rejected if that was added to.
        let delete =
            plan.group.filter(|it| it.is_scheduled() || it.is_aggregated()).map(|_| Mutation {
                id: RequestId(id.0.map(|byte| !byte)),
                change: Change::Delete { key: import.key.clone() },
            });
        let push = Mutation { id, change: Push { kind: PushKind::Plain, ..import.clone() }.into() };
        // The limits have been checked; after the deletion the push would count as growth.
        let header = BatchHeader { limits: StateLimits::default(), ..header };
        Ok((header, delete.into_iter().chain([push]).collect()))
    }

    /// Checks an import without changing the state; `Err` is its outcome if it is rejected.
    pub(super) fn plan_import<'a>(
        &self,
        header: BatchHeader,
        import @ Push { key, families, kind, .. }: &'a Push,
        not_overdue: Option<&'a GroupGauge>,
    ) -> Result<Plan<'a>, Outcome> {
        let PushKind::Import { replace, aggregated } = kind else { return Err(malformed()) };
        let group = self.groups.get(key);
        // A group that has had only failed pushes has no data to lose.
        if !replace && group.is_some_and(|group| group.push_time().is_some()) {
            return Err(Outcome::Rejected(GROUP_EXISTS.to_owned()));
        }
        let families = families.list().ok_or_else(malformed)?;
        let families = overdue::add_to_push(families, not_overdue);
        let mut plan = self.plan(import, families, header.at).ok_or_else(malformed)?;
        if *aggregated && header.format >= BatchFormat::V5 {
            mark_as_added(&mut plan, header).ok_or_else(malformed)?;
        }
        if not_overdue.is_none() {
            self.drop_conflicting_overdue(header.format, &mut plan);
        }
        if let Some(reason) = self.checker(header.format).check(&plan, header.at) {
            return Err(Outcome::Rejected(reason));
        }
        self.exceeded_limit(header, &plan.growth())
            .map_or(Ok(plan), |text| Err(Outcome::OverLimit(text)))
    }
}

/// Gives the families series times, as additions do, so that a shared push leaves them alone.
fn mark_as_added(plan: &mut Plan<'_>, header: BatchHeader) -> Option<()> {
    let series = plan.pushed.iter().map(|it| it.family.shape.series().count());
    let times: Vec<_> = series.map(|count| vec![encode_time(header.at); count]).collect();
    plan.set_series_times(times.iter().map(Vec::as_slice))
}

//! Applies imports of groups from another gateway.
//!
//! Unlike a push, an import inherits nothing from an existing group, can be limited to absent groups,
//! and records no failure on the group when it is rejected.

use std::borrow::Cow;

use crate::group::apply::overdue;
use crate::group::change::{
    BatchHeader, Change, Import, Mutation, PushMode, PushedFamily, StateLimits,
};
use crate::group::check::Plan;
use crate::group::model::{Deadlines, GROUP_EXISTS, Outcome, RequestId};
use crate::group::state::GroupStore;

impl Import {
    /// The imported families, plus `push_overdue` if the group expects pushes.
    fn stored_families(&self) -> Cow<'_, [PushedFamily]> {
        match self.schedule.expect_every {
            Some(every) if !every.is_zero() => {
                overdue::add_to_push(&self.key, &self.families).into()
            }
            _ => (&*self.families).into(),
        }
    }
}

impl GroupStore {
    pub(super) fn import(&mut self, header: BatchHeader, import: &Import) -> Outcome {
        let families = import.stored_families();
        match self.plan_import(header, import, &families) {
            Ok(plan) => {
                let now = header.agreed_at.unwrap_or(header.at);
                let deadlines = Deadlines::default().after_success(&import.schedule, now);
                self.store_push(plan, PushMode::Replace, header.at, deadlines);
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
        import: &Import,
    ) -> Result<(BatchHeader, Vec<Mutation>), Outcome> {
        if let Some(outcome) = self.recent.find(&self.hashes, id, (0, &[])) {
            return Err(outcome);
        }
        let families = import.stored_families();
        let plan = self.plan_import(header, import, &families)?;
        // A push would inherit the expiry settings of the group.
        let delete = plan.group.filter(|group| group.is_scheduled()).map(|_| Mutation {
            id: RequestId(id.0.map(|byte| !byte)),
            change: Change::Delete { key: import.key.clone() },
        });
        let push = Mutation { id, change: import.to_push() };
        // The limits have been checked; after the deletion the push would count as growth.
        let header = BatchHeader { limits: StateLimits::default(), ..header };
        Ok((header, delete.into_iter().chain([push]).collect()))
    }

    /// Checks an import without changing the state; `Err` is its outcome if it is rejected.
    fn plan_import<'a>(
        &self,
        header: BatchHeader,
        Import { key, replace, .. }: &'a Import,
        families: &'a [PushedFamily],
    ) -> Result<Plan<'a>, Outcome> {
        let group = self.groups.get(key).cloned();
        // A group that has had only failed pushes has no data to lose.
        if !replace && group.as_ref().is_some_and(|group| group.push_time().is_some()) {
            return Err(Outcome::Rejected(GROUP_EXISTS.to_owned()));
        }
        let plan = self.plan(group, key, PushMode::Replace, families)?;
        if let Some(reason) = self.checker(header.format).check(&plan, header.at) {
            return Err(Outcome::Rejected(reason));
        }
        self.exceeded_limit(header, &plan.growth())
            .map_or(Ok(plan), |text| Err(Outcome::OverLimit(text)))
    }
}

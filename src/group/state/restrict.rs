//! Views for clients that may read only some groups.

use std::borrow::Cow;
use std::sync::Arc;

use super::{Groups, JobUsage, Totals, View};
use crate::group::chunked::Chunked;
use crate::group::model::{Group, GroupingKey, without_other_job};

impl View {
    /// The view as if only the visible groups were stored. It is fit only for building responses.
    pub(crate) fn restrict(self, is_visible: impl Fn(&GroupingKey) -> bool) -> View {
        let visible: Vec<_> =
            self.groups.iter().filter(|group| is_visible(group.key())).cloned().collect();
        let mut jobs = JobUsage::from_groups(&visible);
        // Pushes are counted by job, so those of a job with hidden groups stay 0.
        for whole in self.jobs() {
            if jobs.get(whole.job()).is_some_and(|job| job.groups == whole.groups) {
                jobs.modify(whole.job(), |job| {
                    (job.pushes, job.refused) = (whole.pushes, whole.refused);
                });
            }
        }
        let sum = |count: fn(&Group) -> u64| visible.iter().map(|group| count(group)).sum();
        let totals = Totals {
            applied_index: self.totals.applied_index,
            last_at: self.totals.last_at,
            groups: visible.len() as u64,
            aggregated: sum(|group| group.is_aggregated().into()),
            writers: sum(Group::writer_count),
            baselines: sum(Group::baseline_count),
            series: sum(Group::series),
            state_bytes: sum(Group::bytes),
            ..Totals::new(self.totals.format, None)
        };
        let mut groups = Groups::default();
        for mut group in visible {
            if let Some(Cow::Owned(reason)) = group.failure_reason().map(without_other_job) {
                Arc::make_mut(&mut group).failure = Some(reason.into());
            }
            groups.list(&group);
            groups.put(group);
        }
        let mut families = self.families;
        families.retain(|slot| groups.at(slot).is_some());
        View { groups, jobs, families, recent: Chunked::default(), totals }
    }
}

//! Updates per-job usage, and truncates the failure reasons that groups keep.

use std::sync::Arc;

use crate::group::change::Change;
use crate::group::chunked::Chunked;
use crate::group::model::{Group, GroupingKey, Outcome};
use crate::group::state::{GroupStore, JobUsage, Totals};
use crate::limits::FAILURE_REASON_BYTES_MAX;

impl GroupStore {
    /// Charges a push or import to its job. It touched one group, so the entire change in the totals
    /// belongs to that job. Removals update usage themselves.
    pub(crate) fn charge_push(&mut self, change: &Change, outcome: &Outcome, before: &Totals) {
        if let Some(key) = change.key().filter(|_| !matches!(change, Change::Delete { .. })) {
            self.update_usage(key, true, outcome, before);
        }
    }

    /// Subtracts removed groups, sorted by key, from the usage of their jobs.
    pub(super) fn subtract_usage(&mut self, removed: &[Arc<Group>]) {
        let mut removed = removed.iter().peekable();
        let remaining = self.jobs.iter().cloned().filter_map(|mut job| {
            while let Some(group) = removed.next_if(|group| group.key.job() == job.job()) {
                job.groups -= 1;
                job.series -= group.series();
                job.bytes -= group.bytes();
                job.baselines -= group.baseline_count();
            }
            (job.groups > 0).then_some(job)
        });
        self.jobs = Chunked::from_sorted(remaining);
    }

    /// Adds the change in the totals since `before` to the usage of the job of `key`.
    pub(super) fn update_usage(
        &mut self,
        key: &GroupingKey,
        is_push: bool,
        outcome: &Outcome,
        before: &Totals,
    ) {
        let after = &self.totals;
        let update = |job: &mut JobUsage| {
            job.groups = job.groups + after.groups - before.groups;
            job.series = job.series + after.series - before.series;
            job.bytes = job.bytes + after.state_bytes - before.state_bytes;
            job.baselines = job.baselines + after.baselines - before.baselines;
            job.pushes += u64::from(is_push);
            job.refused += u64::from(*outcome != Outcome::Applied);
            job.groups
        };
        match self.jobs.modify(key.job(), update) {
            Some(0) => drop(self.jobs.remove(key.job())),
            Some(_) => {}
            None => {
                let Some(group) = self.groups.get(key) else { return };
                let mut job = JobUsage::empty(group);
                update(&mut job);
                self.jobs.insert(job);
            }
        }
    }
}

/// Cuts out the middle of a long reason, since its start names the metric and its end the error.
pub(crate) fn truncate_reason(reason: &str) -> Box<str> {
    if reason.len() <= FAILURE_REASON_BYTES_MAX {
        return reason.into();
    }
    let half = FAILURE_REASON_BYTES_MAX / 2;
    let (head, _) = reason.split_at(reason.floor_char_boundary(half));
    let (_, tail) = reason.split_at(reason.ceil_char_boundary(reason.len() - half));
    format!("{head} \u{2026} {tail}").into()
}

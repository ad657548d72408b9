//! Finds the job that fills a shared limit, or the crowd of job names.

use std::collections::BTreeMap;

use super::{JobUsage, View};
use crate::group::model::{Crowd, Group, Shared};

/// One job, or several whose names start with `name`.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Filler<'v> {
    pub(crate) name: &'v str,
    pub(crate) jobs: u64,
    /// Their share of what is used.
    pub(crate) percent: u64,
}

impl View {
    /// Whether this job has more than `bytes`, or belongs to a crowd that fills the store.
    pub(crate) fn is_large(&self, job: &str, bytes: u64) -> bool {
        let held = || self.jobs.held(job, Shared::Memory, self.totals.state_bytes, None);
        self.job(job).is_some() && held().is_none_or(|it| it > bytes)
    }

    /// The largest job, or a crowd that is larger even without its largest job.
    ///
    /// `reserved_percent` of the use is kept free for the largest push, and counts for its job.
    pub(crate) fn filler(&self, limit: Shared, reserved_percent: u64) -> Option<Filler<'_>> {
        let total = self.totals.of(limit);
        let reserved = total * reserved_percent / (100 - reserved_percent.min(99));
        let work = |it: &&Group| {
            it.writers()
                .map(|it| it.work(&[]))
                .fold(u64::from(it.largest_write_kib) << 10, u64::max)
        };
        let pusher = (reserved > 0).then(|| self.groups().max_by_key(work)).flatten();
        let held = |job: &JobUsage| {
            job.of(limit) + pusher.filter(|it| it.key().job() == job.job()).map_or(0, |_| reserved)
        };
        let largest = self.jobs().max_by_key(|job| held(job))?;
        let mut found = (largest.job(), 1, held(largest));
        let mut crowds = BTreeMap::new();
        for job in self.jobs() {
            let (jobs, sum, most) = crowds.entry(Crowd::of(job.job())).or_insert((0, 0, 0));
            (*jobs, *sum, *most) = (*jobs + 1, *sum + held(job), held(job).max(*most));
        }
        for (crowd, (jobs, sum, most)) in crowds {
            if jobs >= crowd.names_min() as u64 && sum - most > found.2 {
                found = (crowd.prefix, jobs, sum);
            }
        }
        let (name, jobs, held) = found;
        Some(Filler { name, jobs, percent: (held * 100).checked_div(total + reserved)? })
    }
}

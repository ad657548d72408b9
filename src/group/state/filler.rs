//! Finds the job that fills a shared limit, or the crowd of job names.

use std::collections::BTreeMap;

use super::{JobUsage, View};
use crate::group::model::{Group, Shared, crowd_of};

/// One job, or several whose names start with `name`.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Filler<'v> {
    pub(crate) name: &'v str,
    pub(crate) jobs: u64,
    /// Their share of what is used.
    pub(crate) percent: u64,
}

impl View {
    /// The largest job, or a crowd that is larger even without its largest job. If those have less than a
    /// tenth, ids may lack digits, so any jobs with the same first word are a crowd.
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
        let rules: [fn(&str) -> Option<&str>; 2] =
            [crowd_of, |job| job.split_inclusive(|it: char| !it.is_ascii_alphanumeric()).next()];
        for rule in rules {
            let mut crowds = BTreeMap::new();
            for (name, job) in self.jobs().filter_map(|job| Some((rule(job.job())?, job))) {
                let (jobs, sum, most) = crowds.entry(name).or_insert((0, 0, 0));
                (*jobs, *sum, *most) = (*jobs + 1, *sum + held(job), held(job).max(*most));
            }
            for (name, (jobs, sum, most)) in crowds {
                if sum - most > found.2 {
                    found = (name, jobs, sum);
                }
            }
            if found.2 >= total / 10 {
                break;
            }
        }
        let (name, jobs, held) = found;
        Some(Filler { name, jobs, percent: (held * 100).checked_div(total + reserved)? })
    }
}

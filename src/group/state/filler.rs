//! Finds the job that fills a shared limit, or the crowd of job names.

use std::collections::BTreeMap;
use std::iter::zip;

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

/// Some jobs, how all their names start, what they hold together, and the most that one holds.
#[derive(Clone, Copy, Default)]
struct Members<'v> {
    jobs: u64,
    prefix: &'v str,
    sum: u64,
    most: u64,
}

impl<'v> Members<'v> {
    fn one(job: &'v str, held: u64) -> Members<'v> {
        // The start of an id changes with time.
        let prefix = Some(Crowd::of(job).prefix).filter(|it| !it.is_empty());
        let prefix = prefix.or_else(|| job.split(|it: char| it.is_ascii_digit()).next());
        Members { jobs: 1, prefix: prefix.unwrap_or(job), sum: held, most: held }
    }

    fn add(&mut self, other: Members<'v>) {
        let own = if self.jobs == 0 { other.prefix } else { self.prefix };
        let common = zip(own.chars(), other.prefix.chars()).take_while(|(a, b)| a == b);
        self.prefix = own.get(..common.map(|it| it.0.len_utf8()).sum()).unwrap_or("");
        (self.jobs, self.sum) = (self.jobs + other.jobs, self.sum + other.sum);
        self.most = self.most.max(other.most);
    }
}

impl View {
    /// Whether this job has more than `bytes`, or belongs to a crowd that fills the store.
    pub(crate) fn is_large(&self, job: &str, bytes: u64) -> bool {
        let held = || self.jobs.held(job, Shared::Memory, self.totals.state_bytes, None);
        self.job(job).is_some() && held().is_none_or(|it| it > bytes)
    }

    /// The largest job, or a crowd that is larger even without its largest job. If those have less than a
    /// tenth, it is all jobs together.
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
        let mut crowds = BTreeMap::<_, Members<'_>>::new();
        for job in self.jobs() {
            crowds.entry(Crowd::of(job.job())).or_default().add(Members::one(job.job(), held(job)));
        }
        crowds.retain(|crowd, members| members.jobs >= crowd.names_min() as u64);
        for (crowd, mut members) in crowds.iter().map(|(crowd, members)| (crowd, *members)) {
            if let Some(akin) = crowds.get(&Crowd { has_id: !crowd.has_id, ..*crowd }) {
                members.add(*akin);
            }
            if members.sum - members.most > found.2 {
                found = (members.prefix, members.jobs, members.sum);
            }
        }
        if found.2 < total / 10 {
            found = ("", self.job_count(), total + reserved);
        }
        let (name, jobs, held) = found;
        Some(Filler { name, jobs, percent: (held * 100).checked_div(total + reserved)? })
    }
}

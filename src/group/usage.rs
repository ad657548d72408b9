//! What each job costs, and why a group's last push failed.
//!
//! Both are for people. Neither is persisted or part of the digest, and no outcome depends on them.

use std::sync::Arc;

use crate::group::chunked::{Chunked, Entry};
use crate::group::items::Totals;
use crate::group::key::GroupingKey;
use crate::group::mutation::{Change, Outcome};
use crate::group::store::GroupStore;
use crate::group::stored::Group;
use crate::limits::FAILURE_REASON_BYTES_MAX;

/// Jobs that a chunk holds on average.
const CHUNK_JOBS: u32 = 16;

/// What the groups of one job add up to. It goes with the last of them, so it has their bound.
#[derive(Debug, Clone)]
pub struct JobUsage {
    /// Of a group that it has or had, so that the name is not stored twice.
    key: Arc<GroupingKey>,
    mark: u32,
    /// Groups stored.
    pub groups: u64,
    /// Series stored, those of push times included.
    pub series: u64,
    /// Its share of [`crate::group::View::state_bytes`].
    pub bytes: u64,
    /// Pushes applied since the state was loaded, whatever became of them.
    pub pushes: u64,
    /// Those of them that were refused.
    pub refused: u64,
}

impl JobUsage {
    /// The value of the label `job`.
    pub fn job(&self) -> &str {
        self.key.job()
    }

    fn empty(group: &Group) -> JobUsage {
        let (key, mark) = (Arc::clone(&group.key), group.mark);
        JobUsage { key, mark, groups: 0, series: 0, bytes: 0, pushes: 0, refused: 0 }
    }

    /// Of groups that are in order.
    pub(crate) fn of_all(groups: &[Arc<Group>]) -> Chunked<JobUsage> {
        let of_job = |groups: &[Arc<Group>]| {
            Some(JobUsage {
                groups: groups.len() as u64,
                series: groups.iter().map(|group| group.series()).sum(),
                bytes: groups.iter().map(|group| group.bytes()).sum(),
                ..JobUsage::empty(groups.first()?)
            })
        };
        let by_job = groups.chunk_by(|a, b| a.key.job() == b.key.job());
        Chunked::from_sorted(by_job.filter_map(of_job).collect())
    }
}

impl Entry for JobUsage {
    type Key = str;
    type Cache = ();
    type PageCache = ();

    fn key(&self) -> &str {
        self.job()
    }

    fn opens_chunk(&self) -> bool {
        self.mark.is_multiple_of(CHUNK_JOBS)
    }

    fn fills_chunk(&self) -> bool {
        false
    }
}

impl GroupStore {
    /// Books a push on its job: it touched one group, so all that the totals moved by is the job's.
    /// Removals book themselves.
    pub(crate) fn book(&mut self, change: &Change, outcome: &Outcome, before: &Totals) {
        if let Some(key) = change.key().filter(|_| !matches!(change, Change::Delete { .. })) {
            self.book_group(key, true, outcome, before);
        }
    }

    /// Takes removed groups, which are in order, off their jobs.
    pub(super) fn unbook(&mut self, removed: &[Arc<Group>]) {
        let mut removed = removed.iter().peekable();
        let remaining = self.jobs.iter().cloned().filter_map(|mut job| {
            while let Some(group) = removed.next_if(|group| group.key.job() == job.job()) {
                job.groups -= 1;
                job.series -= group.series();
                job.bytes -= group.bytes();
            }
            (job.groups > 0).then_some(job)
        });
        self.jobs = Chunked::from_sorted(remaining.collect());
    }

    pub(super) fn book_group(
        &mut self,
        key: &GroupingKey,
        is_push: bool,
        outcome: &Outcome,
        before: &Totals,
    ) {
        let after = &self.totals;
        let book = |job: &mut JobUsage| {
            job.groups = job.groups + after.groups - before.groups;
            job.series = job.series + after.series - before.series;
            job.bytes = job.bytes + after.state_bytes - before.state_bytes;
            job.pushes += u64::from(is_push);
            job.refused += u64::from(*outcome != Outcome::Applied);
            job.groups
        };
        match self.jobs.modify(key.job(), book) {
            Some(0) => drop(self.jobs.remove(key.job())),
            Some(_) => {}
            None => {
                let Some(group) = self.groups.get(key) else { return };
                let mut job = JobUsage::empty(group);
                book(&mut job);
                self.jobs.insert(job);
            }
        }
    }
}

/// A long reason loses its middle: it begins with the metric, and ends with what is wrong with it.
pub(crate) fn kept_reason(reason: &str) -> Arc<str> {
    if reason.len() <= FAILURE_REASON_BYTES_MAX {
        return reason.into();
    }
    let half = FAILURE_REASON_BYTES_MAX / 2;
    let (head, _) = reason.split_at(reason.floor_char_boundary(half));
    let (_, tail) = reason.split_at(reason.ceil_char_boundary(reason.len() - half));
    format!("{head} \u{2026} {tail}").into()
}

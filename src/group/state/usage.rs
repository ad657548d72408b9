//! What each job costs, and why a group's last push failed.
//!
//! Both are for people. Neither is persisted or part of the digest, and no outcome depends on them.

use std::sync::Arc;

use crate::group::chunked::{Chunked, Entry};
use crate::group::model::key::GroupingKey;
use crate::group::model::stored::Group;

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

    pub(crate) fn empty(group: &Group) -> JobUsage {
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

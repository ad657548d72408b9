//! Finds the job that fills a shared limit, or the crowd of jobs whose names differ only in an id.

use super::{JobUsage, View};
use crate::group::model::Shared;
use crate::limits::USAGE_NAME_BYTES_MAX;

/// One job, or all jobs whose names start with `name`.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Filler<'v> {
    pub(crate) name: &'v str,
    pub(crate) jobs: u64,
    /// Their share of what is stored.
    pub(crate) percent: u64,
}

impl View {
    /// The jobs with the longest common prefix that hold most of `limit`, or the largest of them if it has a
    /// quarter of that. Jobs are sorted by name, so those include the job in the middle.
    pub(crate) fn filler(&self, limit: Shared) -> Option<Filler<'_>> {
        let (total, mut sum) = (self.totals.of(limit), 0);
        let middle = self.jobs().find(|job| {
            sum += job.of(limit);
            sum > total / 2
        });
        let middle = middle?.job();
        let common = |job: &JobUsage| {
            let pairs = job.job().bytes().zip(middle.bytes()).take(USAGE_NAME_BYTES_MAX);
            pairs.take_while(|(a, b)| a == b).count()
        };
        let mut by_length = [0; USAGE_NAME_BYTES_MAX + 1];
        for job in self.jobs() {
            by_length.iter_mut().take(common(job) + 1).for_each(|sum| *sum += job.of(limit));
        }
        let length = by_length.iter().rposition(|sum| *sum > total / 2)?;
        // Ids often start alike, so the prefix ends with a separator, or else before the first digit.
        let prefix = middle.split_at(middle.floor_char_boundary(length)).0;
        let words =
            Some(prefix.trim_end_matches(char::is_alphanumeric)).filter(|it| !it.is_empty());
        let prefix = words.or_else(|| prefix.split(char::is_numeric).next())?;
        let crowd = || self.jobs().filter(|job| job.job().starts_with(prefix));
        let (largest, all) =
            (crowd().max_by_key(|job| job.of(limit))?, crowd().map(|job| job.of(limit)).sum());
        let (name, jobs, held) = match largest.of(limit) {
            own if 4 * own >= all => (largest.job(), 1, own),
            _ => (prefix, crowd().count() as u64, all),
        };
        Some(Filler { name, jobs, percent: held * 100 / total })
    }
}

//! Which writers a group may have forgotten. Any other unknown writer has never been counted.

use std::collections::VecDeque;
use std::sync::Arc;

use super::{Baseline, Digest, GroupHasher, WriterId, stable_hash};
use crate::time::clock::UnixNanos;

/// The most marks of a group, and the most seconds between their starts. Changing either requires a
/// new log format.
const MARKS_MAX: usize = 65_536;
const SPAN_SECONDS: u64 = 40 * 86_400;
/// The most bytes of its baselines of running tasks. Changing it requires a new log format.
const TASK_BYTES_MAX: u64 = 128 << 10;
const SECOND: i64 = 1_000_000_000;

/// A clone shares the lists.
#[derive(Debug, Clone, Default)]
pub(crate) struct Forgotten {
    /// Any writer that started up to this time may be forgotten.
    pub(crate) until: Option<UnixNanos>,
    /// From log format 7 on: the [`mark`] of each forgotten writer that started later, ascending.
    marks: Option<Arc<VecDeque<u64>>>,
    /// Their baselines that count running tasks, oldest first. Without these, such tasks could never end.
    tasks: Option<Arc<Vec<Baseline>>>,
}

/// The second of a writer's start, followed by 32 bits of a hash of its id.
pub(super) fn mark(id: WriterId) -> u64 {
    let second = (id.started.0 / SECOND).clamp(0, u32::MAX.into()).cast_unsigned();
    second << 32 | stable_hash(0, id.to_bytes().as_flattened()) >> 32
}

impl Forgotten {
    pub(crate) fn new(
        until: Option<UnixNanos>,
        marks: Vec<u64>,
        tasks: Vec<Baseline>,
    ) -> Forgotten {
        let tasks = (!tasks.is_empty()).then(|| tasks.into());
        Forgotten { until, marks: (!marks.is_empty()).then(|| Arc::new(marks.into())), tasks }
    }

    pub(crate) fn marks(&self) -> impl Iterator<Item = u64> {
        self.marks.iter().flat_map(|it| it.iter().copied())
    }

    /// The size of the marks and the baselines.
    pub(crate) fn bytes(&self) -> u64 {
        self.marks.as_ref().map_or(0, |it| 8 * it.len() as u64)
            + self.tasks().iter().map(Baseline::state_bytes).sum::<u64>()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.until.is_none() && self.marks.is_none() && self.tasks.is_none()
    }

    pub(super) fn may_have(&self, id: WriterId) -> bool {
        Some(id.started) <= self.until
            || self.marks.as_ref().is_some_and(|it| it.binary_search(&mark(id)).is_ok())
    }

    pub(crate) fn tasks(&self) -> &[Baseline] {
        self.tasks.as_deref().map_or(&[], Vec::as_slice)
    }

    /// Adds baselines of running tasks, and updates `digest`. Beyond the limit, the oldest ones go.
    pub(super) fn add_tasks(
        &mut self,
        hasher: &GroupHasher,
        new: &[Baseline],
        digest: &mut Digest,
    ) {
        for baseline in new.iter().filter(|it| it.has_tasks()) {
            *digest = digest.plus(hasher.forgotten_tasks(baseline));
            Arc::make_mut(self.tasks.get_or_insert_default()).push(baseline.clone());
        }
        let mut bytes = 0;
        let last_over = self.tasks().iter().rposition(|it| {
            bytes += it.state_bytes();
            bytes > TASK_BYTES_MAX
        });
        self.drop_tasks(hasher, |at, _| Some(at) <= last_over, digest);
    }

    /// Drops the baselines for whose position and stream `goes` returns true, and updates `digest`.
    pub(super) fn drop_tasks(
        &mut self,
        hasher: &GroupHasher,
        goes: impl Fn(usize, u64) -> bool,
        digest: &mut Digest,
    ) {
        let all = || self.tasks().iter().enumerate();
        if all().any(|(at, it)| goes(at, it.stream)) {
            let (gone, kept): (Vec<_>, Vec<_>) = all().partition(|(at, it)| goes(*at, it.stream));
            *digest = gone.iter().fold(*digest, |sum, it| sum.minus(hasher.forgotten_tasks(it.1)));
            self.tasks =
                (!kept.is_empty()).then(|| Arc::new(kept.iter().map(|it| it.1.clone()).collect()));
        }
    }

    /// Adds all writers that started up to this time, and updates `digest`.
    pub(super) fn add_until(
        &mut self,
        hasher: &GroupHasher,
        started: UnixNanos,
        digest: &mut Digest,
    ) {
        let hash =
            |until: Option<UnixNanos>| until.map(|it| hasher.forgotten(it)).unwrap_or_default();
        let before = hash(self.until);
        self.until = self.until.max(Some(started));
        *digest = digest.minus(before).plus(hash(self.until));
    }

    /// Adds one writer, and updates `digest`. Beyond the limits, the earliest marks become part of `until`.
    pub(super) fn add_mark(&mut self, hasher: &GroupHasher, mark: u64, digest: &mut Digest) {
        let marks = Arc::make_mut(self.marks.get_or_insert_default());
        let Err(at) = marks.binary_search(&mark) else { return };
        marks.insert(at, mark);
        *digest = digest.plus(hasher.forgotten_mark(mark));
        let earliest = marks.back().map_or(0, |last| (last >> 32).saturating_sub(SPAN_SECONDS));
        let mut dropped = None;
        while let Some(&first) =
            marks.front().filter(|it| marks.len() > MARKS_MAX || **it >> 32 < earliest)
        {
            marks.pop_front();
            *digest = digest.minus(hasher.forgotten_mark(first));
            dropped = Some((first >> 32).cast_signed());
        }
        if marks.capacity() > 2 * marks.len() {
            marks.shrink_to_fit();
        }
        if let Some(second) = dropped {
            self.add_until(hasher, UnixNanos((second + 1) * SECOND - 1), digest);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::group::model::Hashes;
    use crate::group::tests::{HASH_KEY, key};

    #[test]
    fn the_newest_tasks_stay_within_the_limit() {
        let hasher = Hashes::new(&HASH_KEY).group(&key("j"));
        let (mut forgotten, mut digest) = (Forgotten::default(), Digest::default());
        for stream in 0..200 {
            forgotten.add_tasks(&hasher, &[Baseline::new(stream, 0, &[8; 991], true)], &mut digest);
        }
        assert!(forgotten.tasks().iter().map(|it| it.stream).eq(72..200));
        forgotten.drop_tasks(&hasher, |_, _| true, &mut digest);
        assert!(forgotten.is_empty() && digest == Digest::default());
    }

    #[test]
    fn the_marks_are_bounded_and_no_forgotten_writer_is_missed() {
        let hasher = Hashes::new(&HASH_KEY).group(&key("j"));
        let id = |second: i64, hash| WriterId { started: UnixNanos(second * SECOND + 5), hash };
        for (step, count, kept) in [(1, 70_000, 65_536_i64), (86_400, 100, 41)] {
            let (mut forgotten, mut digest) = (Forgotten::default(), Digest::default());
            for number in 1..=count {
                forgotten.add_mark(&hasher, mark(id(number * step, 1)), &mut digest);
            }
            assert_eq!(forgotten.bytes(), 8 * kept.cast_unsigned());
            for number in 1..=count {
                assert!(forgotten.may_have(id(number * step, 1)));
                assert_eq!(forgotten.may_have(id(number * step, 2)), number <= count - kept);
            }
        }
    }
}

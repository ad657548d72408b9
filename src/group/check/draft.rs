//! Assembles the packed bytes of a family from stored and new series.

use std::collections::BTreeMap;

use crate::exposition::wire::put_delimited;
use crate::group::model::labels::Labels;
use crate::group::model::{
    Content, Delimited, FamilyRef, FamilySum, GroupFamily, SeriesRun, SeriesTime, ShapeRef,
    TimedHasher, TimedSeries, decode_time, encode_time,
};
use crate::time::clock::UnixNanos;

/// The series that an addition stores in one family, in order.
#[derive(Debug, Default)]
pub(super) struct Updates<'s> {
    pub(super) list: Vec<Update<'s>>,
    /// Their new values, length-delimited.
    pub(super) values: Vec<u8>,
}

#[derive(Debug)]
pub(super) struct Update<'s> {
    pub(super) own: &'s [u8],
    /// The stored series from this one on, or from its place if it is new.
    pub(super) from: SeriesRun<'s>,
    /// The time that it keeps, if it changes without being pushed.
    pub(super) pushed_at: Option<UnixNanos>,
    /// Whether the pushed value has counted in full, without a baseline.
    pub(super) is_whole: bool,
}

impl<'s> Updates<'s> {
    pub(super) fn iter(
        &self,
        now: UnixNanos,
    ) -> impl Iterator<Item = (&Update<'s>, TimedSeries<'_>)> {
        let pairs = self.list.iter().zip(Delimited { rest: &self.values });
        pairs.map(move |(it, value)| {
            (it, TimedSeries { own: it.own, value, pushed_at: it.pushed_at.unwrap_or(now) })
        })
    }
}

/// A family with series times, while it is written. One draft serves all families of a push.
#[derive(Debug, Default)]
pub(super) struct Draft {
    pub(super) labels: Vec<u8>,
    values: Vec<u8>,
    times: Vec<SeriesTime>,
    /// The own labels of the stored series that the family loses, length-delimited.
    pub(super) dropped: Vec<u8>,
    /// The sum of the stored family's series, updated with each change. `None` if the draft is hashed
    /// from scratch instead.
    sum: Option<FamilySum>,
    scratch: Vec<u8>,
}

impl Draft {
    /// Writes the updated series, and those others of `base` whose time and labels pass `is_kept`. Without
    /// labels, that tells whether any such series stays. Returns how many of the updated ones `base` has.
    pub(super) fn write(
        &mut self,
        hasher: &TimedHasher<'_>,
        base: Option<&GroupFamily>,
        updates: &Updates<'_>,
        renewed_at: UnixNanos,
        is_kept: impl Fn(UnixNanos, Option<&[u8]>) -> bool,
    ) -> usize {
        self.start(hasher, base, updates);
        let mut rest = base.map(GroupFamily::timed_series).unwrap_or_default();
        let mut matched = 0;
        for (update, series) in updates.iter(renewed_at) {
            self.keep(hasher, rest.before(&update.from), &is_kept);
            rest = update.from.clone();
            let old = rest.next_with(series.own);
            matched += usize::from(old.is_some());
            self.put(hasher, series, old);
        }
        self.keep(hasher, rest, is_kept);
        matched
    }

    fn start(
        &mut self,
        hasher: &TimedHasher<'_>,
        base: Option<&GroupFamily>,
        updates: &Updates<'_>,
    ) {
        self.labels.clear();
        self.values.clear();
        self.times.clear();
        self.dropped.clear();
        self.sum = None;
        let Some(base) = base else { return };
        let (FamilyRef { shape, values }, times) = (base.packed(), base.series_times());
        // Room for a few new series: a large list that grows is copied once more.
        let changed = updates.list.len();
        self.labels.reserve(shape.labels.len() + shape.labels.len() / 64);
        self.values.reserve(values.len() + updates.values.len());
        self.times.reserve(times.len() + changed);
        // An update hashes each changed series twice.
        if 2 * changed < times.len() {
            let header = hasher.header(shape, base.pushed_at(), &mut self.scratch);
            self.sum =
                base.content.sum().map(|it| FamilySum { digest: it.digest.minus(header), ..it });
        }
    }

    /// Whether an updated series differs from another only in empty labels, which Prometheus ignores.
    pub(super) fn has_twins(&self, updates: &Updates<'_>) -> bool {
        /// The key and the length of an empty `LabelPair.value`.
        const EMPTY_VALUE: &[u8] = &[0x12, 0];
        let series = || Delimited { rest: &self.labels }.map(|rest| Labels { rest });
        let names = |labels: Labels<'_>| labels.map(|it| it.name.to_vec()).collect::<Vec<_>>();
        // Series are sorted by their number of labels, and in most families all have the same names.
        if memchr::memmem::find(&self.labels, EMPTY_VALUE).is_none()
            || series().next().map(names) == series().last().map(names)
        {
            return false;
        }
        let without_empty = |labels: Labels<'_>, out: &mut Vec<u8>| {
            out.clear();
            labels.filter(|it| !it.value.is_empty()).for_each(|it| out.extend(it.field));
        };
        let mut key = Vec::new();
        let mut is_seen = BTreeMap::new();
        for update in &updates.list {
            without_empty(Labels { rest: update.own }, &mut key);
            is_seen.insert(key.clone(), false);
        }
        series().any(|labels| {
            without_empty(labels, &mut key);
            is_seen.get_mut(&key).is_some_and(|is_seen| std::mem::replace(is_seen, true))
        })
    }

    /// The number of series so far.
    pub(super) fn series(&self) -> usize {
        self.times.len()
    }

    /// Copies stored series, except those that fail `is_kept`.
    fn keep(
        &mut self,
        hasher: &TimedHasher<'_>,
        run: SeriesRun<'_>,
        is_kept: impl Fn(UnixNanos, Option<&[u8]>) -> bool,
    ) {
        if !run.times.is_empty() && run.times.iter().all(|time| is_kept(decode_time(*time), None)) {
            self.labels.extend_from_slice(run.labels.rest);
            self.values.extend_from_slice(run.values.rest);
            return self.times.extend_from_slice(run.times);
        }
        for series in run {
            if is_kept(series.pushed_at, Some(series.own)) {
                self.append(series);
            } else {
                put_delimited(&mut self.dropped, series.own);
                self.subtract(hasher, series);
            }
        }
    }

    /// Adds a pushed series, which takes the place of `stored`.
    fn put(
        &mut self,
        hasher: &TimedHasher<'_>,
        series: TimedSeries<'_>,
        stored: Option<TimedSeries<'_>>,
    ) {
        self.append(series);
        if let Some(stored) = stored {
            self.subtract(hasher, stored);
        }
        if let Some(sum) = &mut self.sum {
            *sum = sum.plus(hasher.series(series, &mut self.scratch));
        }
    }

    #[inline]
    fn append(&mut self, series: TimedSeries<'_>) {
        put_delimited(&mut self.labels, series.own);
        put_delimited(&mut self.values, series.value);
        self.times.push(encode_time(series.pushed_at));
    }

    #[inline]
    fn subtract(&mut self, hasher: &TimedHasher<'_>, series: TimedSeries<'_>) {
        if let Some(sum) = &mut self.sum {
            *sum = sum.minus(hasher.series(series, &mut self.scratch));
        }
    }

    /// Completes a family with the type and texts of `shape`; `None` if it is too large to store.
    pub(super) fn finish(
        &mut self,
        hasher: &TimedHasher<'_>,
        shape: ShapeRef<'_>,
        pushed_at: UnixNanos,
    ) -> Option<(Content, FamilySum)> {
        let sum = if let Some(sum) = self.sum {
            let header = hasher.header(shape, pushed_at, &mut self.scratch);
            FamilySum { digest: sum.digest.plus(header), ..sum }
        } else {
            let family = FamilyRef {
                shape: ShapeRef { labels: &self.labels, ..shape },
                values: &self.values,
            };
            hasher.family(family, &self.times, pushed_at, &mut self.scratch)
        };
        Some((Content::timed([&self.labels, &self.values], &self.times, pushed_at, sum)?, sum))
    }
}

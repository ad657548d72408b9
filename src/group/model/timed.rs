//! Families that record when each of their series was last pushed.
//!
//! Only an addition stores these *series times*. In any other family, each series has the family's
//! push time.

use super::labels::compare_series;
use super::{Delimited, FamilyRef};
use crate::time::clock::UnixNanos;

/// How many series a search skips between two comparisons, from coarse to fine.
const STRIDES: [usize; 3] = [64, 8, 1];

/// The time of one series: nanoseconds since the Unix epoch, little endian.
pub(crate) type SeriesTime = [u8; 8];

pub(crate) fn encode_time(at: UnixNanos) -> SeriesTime {
    at.0.to_le_bytes()
}

pub(crate) fn decode_time(time: SeriesTime) -> UnixNanos {
    UnixNanos(i64::from_le_bytes(time))
}

/// One series of a packed family.
#[derive(Debug, Clone, Copy)]
pub(crate) struct TimedSeries<'a> {
    /// Its own labels.
    pub(crate) own: &'a [u8],
    pub(crate) value: &'a [u8],
    pub(crate) pushed_at: UnixNanos,
}

/// Consecutive series of a packed family, with their times.
#[derive(Debug, Clone, Default)]
pub(crate) struct SeriesRun<'a> {
    pub(crate) labels: Delimited<'a>,
    pub(crate) values: Delimited<'a>,
    /// Empty if the family has no series times.
    pub(crate) times: &'a [SeriesTime],
    family_time: UnixNanos,
}

impl<'a> SeriesRun<'a> {
    /// All series of a family that was pushed at `family_time`.
    pub(crate) fn new(
        family: FamilyRef<'a>,
        times: &'a [SeriesTime],
        family_time: UnixNanos,
    ) -> Self {
        let labels = family.shape.series();
        let values = Delimited { rest: family.values };
        SeriesRun { labels, values, times, family_time }
    }

    /// Takes the next series if it has these own labels.
    #[inline]
    pub(crate) fn next_with(&mut self, own: &[u8]) -> Option<TimedSeries<'a>> {
        if self.labels.clone().next()? == own { self.next() } else { None }
    }

    /// Skips the series that precede the one with these labels in the order of exposition.
    pub(super) fn skip_before(&mut self, own: &[u8], implied: &[u8]) {
        for stride in STRIDES {
            let mut ahead = self.clone();
            while ahead
                .nth(stride - 1)
                .is_some_and(|it| compare_series(it.own, own, implied).is_lt())
            {
                *self = ahead.clone();
            }
        }
    }

    /// The series that precede `end`, which is the end of this run.
    #[inline]
    pub(crate) fn before(&self, end: &SeriesRun<'_>) -> SeriesRun<'a> {
        SeriesRun {
            labels: Delimited { rest: without_end(self.labels.rest, end.labels.rest) },
            values: Delimited { rest: without_end(self.values.rest, end.values.rest) },
            times: without_end(self.times, end.times),
            ..*self
        }
    }
}

fn without_end<'a, T>(all: &'a [T], end: &[T]) -> &'a [T] {
    all.get(..all.len() - end.len()).unwrap_or_default()
}

impl<'a> Iterator for SeriesRun<'a> {
    type Item = TimedSeries<'a>;

    #[inline]
    fn next(&mut self) -> Option<TimedSeries<'a>> {
        let (own, value) = (self.labels.next()?, self.values.next()?);
        let pushed_at = self.times.split_off_first().copied().map_or(self.family_time, decode_time);
        Some(TimedSeries { own, value, pushed_at })
    }
}

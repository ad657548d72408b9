//! Merges the points that have become one series.

use std::collections::BTreeMap;
use std::ops::Range;

use super::Options;
use super::budget::Budget;
use super::origin::{Identity, Origin};
use super::rejection::Rejections;
use super::values::Point;
use crate::exposition::ParseError;
use crate::group::{AddMode, CombineContext, Rule, Source, WriterId, combine};
use crate::pb::client::MetricType;
use crate::time::clock::UnixNanos;

/// Adding two histograms decodes them, to about this many times their size.
const DECODED_PER_BYTE: usize = 4;

const NOT_ADDABLE: &str = "a delta cannot be added to an earlier one of its series: the result is too \
                           large, or only one of them is an exponential histogram";
const COLLAPSED: &str = "different points became one series, and only one was kept; give them different \
                         attributes other than grouping labels, or different groups with --otlp.group-by";
const TOTALS_COLLAPSED: &str = "different totals became one series, and only one was kept; to add them, \
                                set --otlp.cumulative=sum";
const SAME_STREAM: &str = "a total is below an earlier one of its stream, or has the same time, so only \
                           the highest counts; give each process its own service.instance.id";

/// Whether a warning about a resource reports a total that another has displaced.
pub(crate) fn reports_lost_total(warning: &str) -> bool {
    warning.contains(TOTALS_COLLAPSED) || warning.contains(SAME_STREAM)
}

/// One accepted point.
pub(super) struct Row<'a> {
    /// The own labels and the value, as ranges of the bytes that all rows share.
    pub(super) labels: Range<usize>,
    pub(super) value: Range<usize>,
    pub(super) rule: Rule,
    /// Whether a later total of its stream can be lower.
    pub(super) may_fall: bool,
    /// 0 unless the point is its writer's total.
    pub(super) stream: u64,
    /// The start time that identifies its writer.
    pub(super) start: u64,
    /// The time of its point; 0 if that is missing or wrong.
    pub(super) time: u64,
    pub(super) origin: Origin,
    pub(super) point: &'a dyn Point,
}

impl Row<'_> {
    /// `index_of` gives the position of a writer in the addition.
    pub(super) fn source(&self, points: u32, mut index_of: impl FnMut(WriterId) -> u32) -> Source {
        let header = self.point.header();
        let is_gauge = self.stream == 0 && self.rule == Rule::Latest;
        let time = if is_gauge || self.may_fall { self.time } else { 0 };
        let plain = Source { points, may_fall: self.may_fall, time, ..Source::default() };
        if self.stream == 0 {
            return Source { stream: if is_gauge { self.origin.of_gauges.0 } else { 0 }, ..plain };
        }
        let mut writer = |it: Identity, start| {
            if self.rule == Rule::Cumulative { index_of(it.writer(start)) } else { 0 }
        };
        let stable = (writer(self.origin.stable, self.start), self.stream);
        // The identity under which an earlier log format has stored its baseline.
        let former =
            if self.start == header.start { self.origin.exact } else { Some(self.origin.stable) };
        match former {
            Some(it) => Source {
                writer: writer(it, header.start),
                stream: it.stream(header.start, header.attributes),
                stable,
                ..plain
            },
            None => Source { writer: stable.0, stream: stable.1, ..plain },
        }
    }

    /// Whether this row replaces one that precedes it in the request. `latest` is the latest time of its
    /// process so far.
    fn replaces(&self, earlier: &Self, latest: u64) -> bool {
        match self.rule {
            Rule::Cumulative if !self.may_fall => {
                self.point.header().total >= earlier.point.header().total
            }
            _ if self.stream == 0 || self.rule == Rule::Cumulative => {
                !(1..latest).contains(&self.time)
            }
            _ => (self.origin.resource, self.time) >= (earlier.origin.resource, earlier.time),
        }
    }

    /// A warning, unless this row and the one before it are successive values of one stream.
    fn loss(&self, before: &Self) -> Option<&'static str> {
        let (old, new) = (before.point.header(), self.point.header());
        if self.rule == Rule::Cumulative {
            let (first, last) = if new.time >= old.time { (old, new) } else { (new, old) };
            // An equal point in another resource is a retry that a Collector has batched.
            let is_second = first.time == last.time
                && (last.total > first.total || self.origin.resource == before.origin.resource);
            return (is_second || last.total < first.total && !self.may_fall)
                .then_some(SAME_STREAM);
        }
        let is_history = (self.origin.resource, new.time) != (before.origin.resource, old.time)
            && self.origin.of_gauges.0 == before.origin.of_gauges.0
            && (self.rule, self.stream) == (before.rule, before.stream)
            && self.origin.stable.stream(0, new.attributes)
                == before.origin.stable.stream(0, old.attributes);
        (!is_history).then_some(if self.stream == 0 { COLLAPSED } else { TOTALS_COLLAPSED })
    }
}

/// Merges rows into one value. Its buffers are reused.
pub(super) struct PointMerger<'a> {
    bytes: &'a [u8],
    context: CombineContext,
    /// The result of [`PointMerger::merge`].
    pub(super) value: Vec<u8>,
    sum: Vec<u8>,
}

impl<'a> PointMerger<'a> {
    pub(super) fn new(bytes: &'a [u8], options: &Options) -> Self {
        let buckets_max = options.limits.buckets;
        let context = CombineContext { at: UnixNanos(0), mode: AddMode::Add, buckets_max };
        PointMerger { bytes, context, value: Vec::new(), sum: Vec::new() }
    }

    /// Adds deltas, and otherwise keeps the latest row. Returns that, and the number of accepted points.
    pub(super) fn merge<'r>(
        &mut self,
        (name, kind): (&str, MetricType),
        rows: &'r [Row<'r>],
        rejections: &mut Rejections,
        budget: &mut Budget<'_>,
    ) -> Result<(&'r Row<'r>, u32), ParseError> {
        let PointMerger { bytes, context, value, sum } = self;
        let mut kept = rows.first().expect("a series has a row");
        let mut points = 1;
        let mut latest = BTreeMap::new();
        part(bytes, &kept.value).clone_into(value);
        for [before, row] in rows.array_windows() {
            let pushed = part(bytes, &row.value);
            if kept.rule == Rule::Sum && row.rule == Rule::Sum {
                if kind == MetricType::Histogram {
                    budget.count_decoded(DECODED_PER_BYTE * value.len())?;
                }
                sum.clear();
                if combine(kind, Rule::Sum, Some(value), pushed, context, sum).is_err() {
                    rejections.add(1, name, NOT_ADDABLE);
                    continue;
                }
                std::mem::swap(value, sum);
                kept = std::cmp::max_by_key(kept, row, |it| it.point.header().time);
            } else {
                rejections.warn(name, row.loss(before));
                let time = latest.entry(before.origin.of_gauges.0).or_insert(0);
                *time = before.time.max(*time);
                if row.replaces(kept, latest.get(&row.origin.of_gauges.0).copied().unwrap_or(0)) {
                    pushed.clone_into(value);
                    kept = row;
                }
            }
            points += 1;
        }
        Ok((kept, points))
    }
}

#[inline]
pub(super) fn part<'a>(bytes: &'a [u8], range: &Range<usize>) -> &'a [u8] {
    bytes.get(range.clone()).expect("a row is in `bytes`")
}

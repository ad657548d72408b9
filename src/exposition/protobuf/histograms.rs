//! Arranges stored histograms so that Prometheus can read them as protobuf.
//!
//! Its parser has four assumptions that pushes need not meet:
//!
//! * The histograms of a family are all native or all classic. Otherwise it rejects the scrape, or
//!   ignores the native buckets. It accepts two families of one name.
//! * No classic bucket follows the one for `+Inf`. It ignores those that do.
//! * Adding up the offsets of native spans does not overflow. Otherwise it rejects the scrape.
//! * Classic buckets are cumulative, and end at the count. Otherwise it rejects the scrape, if it
//!   converts them to native histograms. It accepts the same samples as untyped families.
//!
//! This is done when rendering, so that it also covers data that earlier versions have stored.

use std::cmp::Ordering;

use prost::Message as _;

use crate::exposition::float::write_float;
use crate::exposition::wire::{Count, Fields, MetricRef, Wire, write_metric};
use crate::pb::client::{BucketSpan, Histogram, LabelPair, Metric, MetricType, Untyped};

/// Field numbers of `Metric`, `Histogram` and `Bucket`.
const METRIC_HISTOGRAM: u32 = 7;
const BUCKET: u32 = 3;
const ZERO_THRESHOLD: u32 = 6;
const ZERO_COUNT: u32 = 7;
const NEGATIVE_SPAN: u32 = 9;
const POSITIVE_SPAN: u32 = 12;
const UPPER_BOUND: u32 = 2;
/// Of both `Histogram` and `Bucket`.
const COUNT: u32 = 1;
const FLOAT_COUNT: u32 = 4;

/// The most that the offsets and lengths of all spans may add up to. Those of real buckets stay far below.
const SPAN_REACH_MAX: u64 = i32::MAX as u64;

/// Whether Prometheus can read these histograms as one family, just as they are stored.
pub(crate) fn is_readable<'a>(metrics: impl Iterator<Item = MetricRef<'a>>) -> bool {
    let mut first = None;
    metrics.map(Traits::of).all(|traits| {
        let form = traits.form();
        !traits.needs_repair() && form != Form::Samples && *first.get_or_insert(form) == form
    })
}

/// Whether scrapes omit the native buckets of this histogram.
pub(crate) fn has_overflowing_spans(histogram: &Histogram) -> bool {
    let spans = histogram.negative_span.iter().chain(&histogram.positive_span);
    spans.map(reach).sum::<u64>() > SPAN_REACH_MAX
}

/// What a pass over classic buckets finds. `falls` is meaningful only if they are sorted.
#[derive(Default)]
struct Buckets {
    /// The last upper bound and cumulative count.
    last: Option<(f64, f64)>,
    is_unsorted: bool,
    falls: bool,
}

impl Buckets {
    #[inline]
    fn add(&mut self, (bound, count): (f64, f64)) {
        let (below, before) = self.last.replace((bound, count)).unwrap_or((f64::NEG_INFINITY, 0.0));
        self.is_unsorted |= compare_bounds(below, bound).is_gt();
        self.falls |= bound.is_nan() || count.is_nan() || count < before;
    }

    fn contradict(&self, count: Count) -> bool {
        let ((bound, last), count) = (self.last.unwrap_or_default(), count.as_f64());
        self.falls || count.is_nan() || count < last || count > last && bound == f64::INFINITY
    }
}

#[inline]
fn read_bucket(bucket: &[u8]) -> (f64, f64) {
    // Nearly every bucket is an integer count and a bound, in this order.
    if let [0x08, rest @ ..] = bucket
        && let mut fields = Fields::new(rest)
        && let Some(count) = fields.varint()
        && let Ok([0x11, bound @ ..]) = <[u8; 9]>::try_from(fields.rest())
    {
        return (f64::from_le_bytes(bound), Count::Integer(count).as_f64());
    }
    let (mut bound, mut integer, mut float) = (None, None, None);
    for found in Fields::new(bucket) {
        match found {
            (UPPER_BOUND, value) => bound = value.double(),
            (COUNT, Wire::Varint(count)) => integer = Some(count),
            (FLOAT_COUNT, count) => float = count.double(),
            _ => {}
        }
    }
    (bound.unwrap_or_default(), Count::new(integer, float).as_f64())
}

/// Whether the counts of the classic buckets fall, or do not end at the histogram's, or a bound is NaN.
pub(crate) fn is_contradictory(histogram: &Histogram) -> bool {
    let (mut sorted, mut buckets) = (Vec::from_iter(&histogram.bucket), Buckets::default());
    sorted.sort_by(|a, b| compare_bounds(a.upper_bound(), b.upper_bound()));
    for it in sorted {
        buckets.add((
            it.upper_bound(),
            Count::new(it.cumulative_count, it.cumulative_count_float).as_f64(),
        ));
    }
    buckets.contradict(Count::new(histogram.sample_count, histogram.sample_count_float))
}

/// The families into which the histograms of one name are split.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Form {
    Classic,
    Native,
    /// An untyped family for each suffix.
    Samples,
}

pub(crate) fn form(metric: MetricRef<'_>) -> Form {
    Traits::of(metric).form()
}

/// Passes on each sample of a histogram that has this suffix, as an untyped metric.
pub(crate) fn samples(metric: MetricRef<'_>, wanted: &str, visit: &mut dyn FnMut(MetricRef<'_>)) {
    let Some(value) = metric.value(MetricType::Histogram) else { return };
    let pair = |(name, value): (&str, &str)| LabelPair {
        name: Some(name.into()),
        value: Some(value.into()),
    };
    value.for_each_sample(|suffix, bound, value| {
        if suffix != wanted {
            return;
        }
        let mut label: Vec<_> = metric.labels().map(pair).collect();
        if let Some((name, bound)) = bound {
            let mut text = Vec::new();
            write_float(&mut text, bound);
            // Prometheus spells the bounds of other histograms like this.
            if text.iter().all(|it| matches!(it, b'-' | b'0'..=b'9')) {
                text.extend(b".0");
            }
            label.push(pair((name, &String::from_utf8_lossy(&text))));
        }
        let untyped = Some(Untyped { value: Some(value) });
        visit(MetricRef::from_body(
            &Metric { label, untyped, ..Metric::default() }.encode_to_vec(),
        ));
    });
}

/// Writes a metric, repaired if necessary.
pub(crate) fn write_readable(out: &mut Vec<u8>, metric: MetricRef<'_>) {
    if !Traits::of(metric).needs_repair() {
        return write_metric(out, metric.body());
    }
    if let Some(mut metric) = metric.decode() {
        metric.histogram.iter_mut().for_each(|histogram| repair(histogram));
        write_metric(out, &metric.encode_to_vec());
    }
}

fn repair(histogram: &mut Histogram) {
    histogram.bucket.sort_by(|a, b| compare_bounds(a.upper_bound(), b.upper_bound()));
    if has_overflowing_spans(histogram) {
        *histogram = Histogram {
            sample_count: histogram.sample_count,
            sample_count_float: histogram.sample_count_float,
            sample_sum: histogram.sample_sum,
            created_timestamp: histogram.created_timestamp,
            bucket: std::mem::take(&mut histogram.bucket),
            ..Histogram::default()
        };
    }
}

/// What one pass over an encoded histogram finds.
#[derive(Debug, Clone, Copy, Default)]
struct Traits {
    is_native: bool,
    is_unsorted: bool,
    is_contradictory: bool,
    span_reach: u64,
}

impl Traits {
    fn of(metric: MetricRef<'_>) -> Traits {
        let mut traits = Traits::default();
        let (mut integer, mut float, mut buckets) = (None, None, Buckets::default());
        for found in Fields::new(field(metric.body(), METRIC_HISTOGRAM, Wire::bytes)) {
            match found {
                (BUCKET, Wire::Bytes(bucket)) => buckets.add(read_bucket(bucket)),
                (COUNT, Wire::Varint(count)) => integer = Some(count),
                (FLOAT_COUNT, count) => float = count.double(),
                (ZERO_THRESHOLD, Wire::Fixed64(bits)) => {
                    traits.is_native |= f64::from_bits(bits) > 0.0;
                }
                (ZERO_COUNT, Wire::Varint(count)) => traits.is_native |= count > 0,
                (NEGATIVE_SPAN | POSITIVE_SPAN, Wire::Bytes(span)) => {
                    traits.is_native = true;
                    traits.span_reach += reach(&BucketSpan::decode(span).unwrap_or_default());
                }
                _ => {}
            }
        }
        traits.is_unsorted = buckets.is_unsorted;
        traits.is_contradictory = if buckets.is_unsorted {
            metric.decode().and_then(|it| it.histogram).is_some_and(|it| is_contradictory(&it))
        } else {
            buckets.contradict(Count::new(integer, float))
        };
        traits
    }

    fn form(self) -> Form {
        match (self.is_native && self.span_reach <= SPAN_REACH_MAX, self.is_contradictory) {
            (true, _) => Form::Native,
            (false, true) => Form::Samples,
            (false, false) => Form::Classic,
        }
    }

    fn needs_repair(self) -> bool {
        self.is_unsorted || self.span_reach > SPAN_REACH_MAX
    }
}

/// The value of a field, or its default. A stored message has each field at most once.
#[inline]
fn field<'a, T: Default>(message: &'a [u8], number: u32, read: fn(Wire<'a>) -> Option<T>) -> T {
    let found = Fields::new(message).find(|(other, _)| *other == number);
    found.and_then(|(_, value)| read(value)).unwrap_or_default()
}

fn reach(span: &BucketSpan) -> u64 {
    u64::from(span.offset().unsigned_abs()) + u64::from(span.length())
}

/// Ascending order, with `NaN` just before `+Inf`.
#[inline]
fn compare_bounds(a: f64, b: f64) -> Ordering {
    let rank = |bound: f64| (bound == f64::INFINITY, bound.is_nan());
    a.partial_cmp(&b).unwrap_or_else(|| rank(a).cmp(&rank(b)))
}

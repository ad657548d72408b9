//! Arranges stored histograms so that Prometheus can read them as protobuf.
//!
//! Its parser has three assumptions that pushes need not meet:
//!
//! * The histograms of a family are all native or all classic. Otherwise it rejects the scrape, or
//!   ignores the native buckets. It accepts two families of one name.
//! * No classic bucket follows the one for `+Inf`. It ignores those that do.
//! * Adding up the offsets of native spans does not overflow. Otherwise it rejects the scrape.
//!
//! This is done when rendering, so that it also covers data that earlier versions have stored.

use std::cmp::Ordering;

use prost::Message as _;

use crate::exposition::wire::{Fields, MetricRef, Wire, write_metric};
use crate::pb::client::{BucketSpan, Histogram};

/// Field numbers of `Metric`, `Histogram` and `Bucket`.
const METRIC_HISTOGRAM: u32 = 7;
const BUCKET: u32 = 3;
const ZERO_THRESHOLD: u32 = 6;
const ZERO_COUNT: u32 = 7;
const NEGATIVE_SPAN: u32 = 9;
const POSITIVE_SPAN: u32 = 12;
const UPPER_BOUND: u32 = 2;

/// The most that the offsets and lengths of all spans may add up to. Those of real buckets stay far below.
const SPAN_REACH_MAX: u64 = i32::MAX as u64;

/// Whether Prometheus can read these histograms as one family, just as they are stored.
pub(crate) fn is_readable<'a>(metrics: impl Iterator<Item = MetricRef<'a>>) -> bool {
    let mut first = None;
    metrics.map(Traits::of).all(|traits| {
        !traits.needs_repair() && *first.get_or_insert(traits.is_native) == traits.is_native
    })
}

/// Whether scrapes omit the native buckets of this histogram.
pub(crate) fn has_overflowing_spans(histogram: &Histogram) -> bool {
    let spans = histogram.negative_span.iter().chain(&histogram.positive_span);
    spans.map(reach).sum::<u64>() > SPAN_REACH_MAX
}

/// Whether a histogram belongs to the native one of the two families into which its name is split.
pub(crate) fn is_native(metric: MetricRef<'_>) -> bool {
    let traits = Traits::of(metric);
    traits.is_native && traits.span_reach <= SPAN_REACH_MAX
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
    span_reach: u64,
}

impl Traits {
    fn of(metric: MetricRef<'_>) -> Traits {
        let mut traits = Traits::default();
        let mut before = f64::NEG_INFINITY;
        for found in Fields::new(field(metric.body(), METRIC_HISTOGRAM, Wire::bytes)) {
            match found {
                (BUCKET, Wire::Bytes(bucket)) => {
                    let bound = field(bucket, UPPER_BOUND, Wire::double);
                    traits.is_unsorted |= compare_bounds(before, bound).is_gt();
                    before = bound;
                }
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
        traits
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

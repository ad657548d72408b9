//! Expands the span and delta encoding of native histograms into explicit buckets, for display.

use crate::exposition::wire::{Count, MetricRef};
use crate::pb::client::{BucketSpan, Histogram};

/// The valid schemas. Adjacent bucket bounds differ by the factor 2^(2^-schema).
const SCHEMAS: std::ops::RangeInclusive<i32> = -4..=8;

/// An encoded metric up to this size is always decoded completely.
const DECODED_BYTES_MIN: usize = 64 << 10;

/// Which of its bounds a bucket includes. The values are the boundary rules of the JSON API.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Boundaries {
    Upper = 0,
    Lower = 1,
    Both = 3,
}

/// A native histogram bucket with a non-zero count.
#[derive(Debug, PartialEq)]
pub(crate) struct NativeBucket {
    pub(crate) boundaries: Boundaries,
    pub(crate) lower: f64,
    pub(crate) upper: f64,
    pub(crate) count: Count,
}

/// Up to `max` populated buckets in ascending order. Empty if the schema is unknown.
pub(crate) fn decode_buckets(metric: MetricRef<'_>, max: usize) -> Vec<NativeBucket> {
    // Each encoded bucket takes at least one byte.
    let decoded = metric.decode_truncated(max.max(DECODED_BYTES_MIN));
    let histogram = decoded.and_then(|metric| metric.histogram).unwrap_or_default();
    let mut buckets = buckets(&histogram);
    buckets.truncate(max);
    buckets
}

fn buckets(histogram: &Histogram) -> Vec<NativeBucket> {
    let schema = histogram.schema();
    if !SCHEMAS.contains(&schema) {
        return Vec::new();
    }
    let negative =
        populated(&histogram.negative_span, &histogram.negative_delta, &histogram.negative_count);
    let positive =
        populated(&histogram.positive_span, &histogram.positive_delta, &histogram.positive_count);
    let negative = negative.into_iter().rev().map(|(index, count)| NativeBucket {
        boundaries: Boundaries::Lower,
        lower: -bound(index, schema),
        upper: -bound(index.saturating_sub(1), schema),
        count,
    });
    let positive = positive.into_iter().map(|(index, count)| NativeBucket {
        boundaries: Boundaries::Upper,
        lower: bound(index.saturating_sub(1), schema),
        upper: bound(index, schema),
        count,
    });
    negative.chain(zero_bucket(histogram)).chain(positive).collect()
}

fn zero_bucket(histogram: &Histogram) -> Option<NativeBucket> {
    let count = match histogram.zero_count_float() {
        0.0 => Count::Integer(histogram.zero_count()),
        count => Count::Float(count),
    };
    let upper = histogram.zero_threshold();
    let bucket = NativeBucket { boundaries: Boundaries::Both, lower: -upper, upper, count };
    (count != Count::Integer(0)).then_some(bucket)
}

/// Indexes and counts of the populated buckets. The work is bounded by the number of counts, not by
/// the lengths that the spans claim.
fn populated(spans: &[BucketSpan], deltas: &[i64], floats: &[f64]) -> Vec<(i32, Count)> {
    let running = deltas.iter().scan(0_i64, |sum, delta| {
        *sum = sum.saturating_add(*delta);
        Some(Count::Integer(u64::try_from(*sum).unwrap_or_default()))
    });
    let counts = running.chain(floats.iter().map(|&count| Count::Float(count)));
    let is_empty = |count: &Count| matches!(count, Count::Integer(0) | Count::Float(0.0));
    indexes(spans).zip(counts).filter(|(_, count)| !is_empty(count)).collect()
}

fn indexes(spans: &[BucketSpan]) -> impl Iterator<Item = i32> {
    let mut next = 0_i32;
    spans.iter().flat_map(move |span| {
        let first = next.saturating_add(span.offset());
        next = first.saturating_add_unsigned(span.length());
        first..next
    })
}

/// The upper bound of the bucket with this index on the positive side.
fn bound(index: i32, schema: i32) -> f64 {
    let bound = if schema <= 0 {
        power_of_two(index.saturating_mul(1 << -schema))
    } else {
        let per_octave = 1 << schema;
        let octave = index.div_euclid(per_octave);
        let step = f64::from(index.rem_euclid(per_octave)) / f64::from(per_octave);
        step.exp2() * power_of_two(octave)
    };
    // The last finite bucket ends at `f64::MAX`; the next one holds infinity.
    let last = if schema <= 0 { f64::MAX_EXP >> -schema } else { f64::MAX_EXP << schema };
    if index == last { f64::MAX } else { bound }
}

fn power_of_two(exponent: i32) -> f64 {
    // In two steps, so that the smallest subnormal numbers come out exactly.
    let half = exponent.clamp(-3000, 3000) / 2;
    2_f64.powi(half) * 2_f64.powi(exponent.clamp(-3000, 3000) - half)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn spans(spans: &[(i32, u32)]) -> Vec<BucketSpan> {
        let span = |&(offset, length)| BucketSpan { offset: Some(offset), length: Some(length) };
        spans.iter().map(span).collect()
    }

    fn bucket_tuples(histogram: &Histogram) -> Vec<(u64, f64, f64, f64)> {
        let show = |bucket: NativeBucket| {
            (bucket.boundaries as u64, bucket.lower, bucket.upper, bucket.count.as_f64())
        };
        buckets(histogram).into_iter().map(show).collect()
    }

    #[test]
    fn lists_populated_buckets_from_low_to_high() {
        let histogram = Histogram {
            schema: Some(0),
            zero_threshold: Some(0.5),
            zero_count: Some(2),
            negative_span: spans(&[(0, 2)]),
            negative_delta: vec![1, 1],
            positive_span: spans(&[(1, 2), (1, 2)]),
            positive_delta: vec![3, -3, 1, 0],
            ..Histogram::default()
        };
        assert_eq!(
            bucket_tuples(&histogram),
            [
                (1, -2.0, -1.0, 2.0),
                (1, -1.0, -0.5, 1.0),
                (3, -0.5, 0.5, 2.0),
                (0, 1.0, 2.0, 3.0),
                (0, 8.0, 16.0, 1.0),
                (0, 16.0, 32.0, 1.0),
            ]
        );
    }

    #[test]
    fn shows_float_counts() {
        let histogram = Histogram {
            schema: Some(-1),
            zero_count_float: Some(0.5),
            positive_span: spans(&[(-1, 3)]),
            positive_count: vec![1.5, 0.0, 2.5],
            ..Histogram::default()
        };
        assert_eq!(
            bucket_tuples(&histogram),
            [(3, -0.0, 0.0, 0.5), (0, 0.0625, 0.25, 1.5), (0, 1.0, 4.0, 2.5)]
        );
    }

    #[test]
    fn computes_bucket_bounds() {
        for (index, schema, expected) in [
            (0, 0, 1.0),
            (1, 3, 1.090_507_732_665_257_7),
            (8, 3, 2.0),
            (-8, 3, 0.5),
            (-1, 1, std::f64::consts::FRAC_1_SQRT_2),
            (1, -4, 65536.0),
            (-68, -4, 0.0),
            (-1074, 0, 5e-324),
            (1023, 0, 2_f64.powi(1023)),
            (1024, 0, f64::MAX),
            (1025, 0, f64::INFINITY),
            (8192, 3, f64::MAX),
            (8193, 3, f64::INFINITY),
            (64, -4, f64::MAX),
            (65, -4, f64::INFINITY),
            (i32::MAX, 8, f64::INFINITY),
            (i32::MIN, -4, 0.0),
        ] {
            assert_eq!(bound(index, schema).to_bits(), f64::to_bits(expected), "{index} {schema}");
        }
    }

    #[test]
    fn handles_extreme_values() {
        let absurd = Histogram {
            schema: Some(8),
            negative_span: spans(&[(i32::MIN, u32::MAX), (-5, u32::MAX)]),
            negative_delta: vec![i64::MAX, i64::MAX, i64::MIN, 7],
            positive_span: spans(&[(i32::MAX, u32::MAX)]),
            positive_count: vec![f64::NAN, f64::INFINITY],
            ..Histogram::default()
        };
        assert!(buckets(&absurd).len() <= 6);
        assert_eq!(buckets(&Histogram { schema: Some(9), ..absurd }), []);
    }
}

//! Validates native histograms: a single inconsistent one makes Prometheus reject the entire scrape.

use crate::pb::client::{BucketSpan, Histogram};

/// Valid schemas: from a growth factor of 2^16 per bucket to 256 buckets per power of two.
const SCHEMAS: std::ops::RangeInclusive<i32> = -4..=8;

/// Returns an error text if the histogram has native buckets and they are inconsistent.
pub(super) fn error(h: &Histogram) -> Option<String> {
    let is_native = !h.positive_span.is_empty()
        || !h.negative_span.is_empty()
        || h.zero_threshold() > 0.0
        || h.zero_count() > 0;
    if !is_native {
        return None;
    }
    if !SCHEMAS.contains(&h.schema()) {
        return Some(format!("has a native histogram of the unknown schema {}", h.schema()));
    }
    let found = if h.sample_count_float() > 0.0 || h.zero_count_float() > 0.0 {
        float_error(h)
    } else {
        integer_error(h)
    };
    found.map(|error| format!("has a native histogram {error}"))
}

fn float_error(h: &Histogram) -> Option<String> {
    if h.zero_count_float() < 0.0 || h.sample_count_float() < 0.0 {
        return Some("with a negative count".to_owned());
    }
    let sides = [(&h.positive_span, &h.positive_count), (&h.negative_span, &h.negative_count)];
    sides.into_iter().find_map(|(spans, counts)| {
        spans_error(spans, counts.len())
            .or_else(|| counts.iter().any(|count| *count < 0.0).then(negative_bucket_text))
    })
}

fn integer_error(h: &Histogram) -> Option<String> {
    let mut sum = Some(h.zero_count());
    let sides = [(&h.positive_span, &h.positive_delta), (&h.negative_span, &h.negative_delta)];
    for (spans, deltas) in sides {
        if let Some(error) = spans_error(spans, deltas.len()) {
            return Some(error);
        }
        let mut count = 0_i64;
        for delta in deltas {
            let Some(next) = count.checked_add(*delta).filter(|next| *next >= 0) else {
                return Some(negative_bucket_text());
            };
            count = next;
            sum = sum.and_then(|sum| sum.checked_add(count.unsigned_abs()));
        }
    }
    // `NaN` observations are in the count but in no bucket.
    let fits = if h.sample_sum().is_nan() {
        sum.is_some_and(|sum| sum <= h.sample_count())
    } else {
        sum == Some(h.sample_count())
    };
    let sum = sum.map_or_else(|| "too many".to_owned(), |sum| sum.to_string());
    (!fits)
        .then(|| format!("with {sum} observations in buckets and a count of {}", h.sample_count()))
}

fn negative_bucket_text() -> String {
    "with a negative count in a bucket".to_owned()
}

fn spans_error(spans: &[BucketSpan], buckets: usize) -> Option<String> {
    if spans.iter().skip(1).any(|span| span.offset() < 0) {
        return Some("whose spans overlap".to_owned());
    }
    let mut index = 0_i64;
    for span in spans {
        index += i64::from(span.offset()) + i64::from(span.length());
        if i32::try_from(index).is_err() {
            return Some("whose spans go too far".to_owned());
        }
    }
    let spanned: u64 = spans.iter().map(|span| u64::from(span.length())).sum();
    (spanned != buckets as u64).then(|| format!("with {buckets} buckets in spans of {spanned}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn spans(spans: &[(i32, u32)]) -> Vec<BucketSpan> {
        let span = |&(offset, length): &(i32, u32)| BucketSpan {
            offset: Some(offset),
            length: Some(length),
        };
        spans.iter().map(span).collect()
    }

    /// Three observations: one in the zero bucket, two in one bucket of three.
    fn integers() -> Histogram {
        Histogram {
            sample_count: Some(3),
            zero_count: Some(1),
            positive_span: spans(&[(-2, 1), (4, 2)]),
            positive_delta: vec![0, 2, -2],
            ..Histogram::default()
        }
    }

    fn floats() -> Histogram {
        Histogram {
            sample_count_float: Some(2.5),
            negative_span: spans(&[(0, 2)]),
            negative_count: vec![0.5, 2.0],
            ..Histogram::default()
        }
    }

    #[test]
    fn valid_histograms_pass() {
        let classic = Histogram { sample_count: Some(7), ..Histogram::default() };
        // An empty span marks a histogram without observations as native.
        let empty = Histogram { positive_span: spans(&[(0, 0)]), ..Histogram::default() };
        let with_nan =
            Histogram { sample_count: Some(5), sample_sum: Some(f64::NAN), ..integers() };
        for histogram in [classic, empty, with_nan, integers(), floats()] {
            assert_eq!(error(&histogram), None, "{histogram:?}");
        }
    }

    #[test]
    fn inconsistent_histograms_are_rejected() {
        for (histogram, expected) in [
            (Histogram { schema: Some(9), ..integers() }, "of the unknown schema 9"),
            (Histogram { zero_count_float: Some(-1.0), ..floats() }, "with a negative count"),
            (
                Histogram {
                    positive_span: spans(&[(0, 1), (i32::MAX, 1), (1, 1)]),
                    positive_delta: vec![1, -1, 1],
                    ..integers()
                },
                "whose spans go too far",
            ),
            (
                Histogram { sample_count: Some(4), ..integers() },
                "with 3 observations in buckets and a count of 4",
            ),
            (
                Histogram { sample_count: Some(2), sample_sum: Some(f64::NAN), ..integers() },
                "with 3 observations in buckets and a count of 2",
            ),
            (
                Histogram { zero_count: Some(u64::MAX), ..integers() },
                "with too many observations in buckets and a count of 3",
            ),
            (
                Histogram { positive_delta: vec![0, 2], ..integers() },
                "with 2 buckets in spans of 3",
            ),
            (
                Histogram { positive_delta: vec![1, -2, 4], ..integers() },
                "with a negative count in a bucket",
            ),
            (
                Histogram { positive_delta: vec![i64::MAX, 1, 0], ..integers() },
                "with a negative count in a bucket",
            ),
            (
                Histogram { positive_span: spans(&[(0, 1), (-1, 2)]), ..integers() },
                "whose spans overlap",
            ),
            (Histogram { negative_count: vec![0.5], ..floats() }, "with 1 buckets in spans of 2"),
            (
                Histogram { negative_count: vec![0.5, -1.0], ..floats() },
                "with a negative count in a bucket",
            ),
        ] {
            let error = error(&histogram).unwrap();
            assert_eq!(error, format!("has a native histogram {expected}"));
        }
    }
}

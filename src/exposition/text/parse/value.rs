//! Metric types in the text format, and how the value of a sample line is stored in its metric.

use super::lexer::LineResult;
use crate::exposition::goquote::quote;
use crate::pb::client::{Bucket, Histogram, Metric, MetricType, Quantile};

/// 2^64, the first double that is too large for a u64.
pub(super) const U64_END: f64 = 18_446_744_073_709_551_616.0;

/// The role of a sample's value, as given by the suffix of its name.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Role {
    /// The value itself, or a quantile.
    Value,
    /// A `_bucket` of a histogram.
    Bucket,
    /// The `_count` of a summary or histogram.
    Count,
    /// The `_sum` of a summary or histogram.
    Sum,
}

/// The role of a sample whose name is that of a family plus `suffix`; `None` if it is not part of it.
#[inline]
pub(super) fn suffix_role(kind: MetricType, suffix: &str) -> Option<Role> {
    match (kind, suffix) {
        (MetricType::Histogram | MetricType::GaugeHistogram, "_bucket") => Some(Role::Bucket),
        (MetricType::Counter | MetricType::Gauge | MetricType::Untyped, _) => None,
        (_, "_count") => Some(Role::Count),
        (_, "_sum") => Some(Role::Sum),
        _ => None,
    }
}

/// Parses the last word of a TYPE line, except `info`, which also changes the name of the samples.
#[inline]
pub(super) fn parse_kind(word: &[u8]) -> Option<MetricType> {
    const KINDS: [(&[u8], MetricType); 9] = [
        (b"gauge", MetricType::Gauge),
        (b"counter", MetricType::Counter),
        (b"histogram", MetricType::Histogram),
        (b"summary", MetricType::Summary),
        (b"untyped", MetricType::Untyped),
        (b"gauge_histogram", MetricType::GaugeHistogram),
        (b"gaugehistogram", MetricType::GaugeHistogram),
        (b"unknown", MetricType::Untyped),
        (b"stateset", MetricType::Gauge),
    ];
    KINDS.iter().find(|(name, _)| word.eq_ignore_ascii_case(name)).map(|(_, kind)| *kind)
}

/// The value of a sample line, with its role and bound.
#[derive(Debug, Clone, Copy)]
pub(super) struct Number {
    pub(super) value: f64,
    pub(super) role: Role,
    /// The number in the `quantile` or `le` label.
    pub(super) bound: Option<f64>,
}

/// Stores a sample in a summary or histogram. `name` is the family name for error messages.
#[inline]
pub(super) fn set_part(
    metric: &mut Metric,
    kind: MetricType,
    number: Number,
    name: &str,
) -> LineResult<()> {
    if kind != MetricType::Summary {
        return set_histogram(metric.histogram.get_or_insert_default(), number, name);
    }
    let summary = metric.summary.get_or_insert_default();
    let value = Some(number.value);
    match number.role {
        Role::Count => summary.sample_count = Some(summary_count(number.value)),
        Role::Sum => summary.sample_sum = value,
        Role::Value | Role::Bucket => {
            let quantile = number.bound.map(|bound| Quantile { quantile: Some(bound), value });
            summary.quantile.extend(quantile);
        }
    }
    Ok(())
}

fn set_histogram(histogram: &mut Histogram, number: Number, name: &str) -> LineResult<()> {
    let negative = |what| format!("negative {what} for histogram {}", quote(name.as_bytes()));
    let count = |what| histogram_count(number.value).ok_or_else(|| negative(what));
    match number.role {
        Role::Sum => histogram.sample_sum = Some(number.value),
        Role::Count => {
            (histogram.sample_count, histogram.sample_count_float) = count("count")?;
        }
        Role::Value | Role::Bucket => {
            let Some(bound) = number.bound else { return Ok(()) };
            let (cumulative_count, cumulative_count_float) = count("bucket population")?;
            histogram.bucket.push(Bucket {
                upper_bound: Some(bound),
                cumulative_count,
                cumulative_count_float,
                ..Bucket::default()
            });
        }
    }
    Ok(())
}

/// Converts the count of a summary. As in the Pushgateway, fractions are truncated and negative
/// counts wrap. Cases that are CPU-dependent in Go are defined here, so that all replicas agree:
/// `NaN` is 0, and out-of-range values saturate.
#[expect(
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    reason = "saturation is intended"
)]
fn summary_count(value: f64) -> u64 {
    if value < 0.0 { (value as i64).cast_unsigned() } else { value as u64 }
}

/// A count of a histogram, as an integer if it is one, else as a float. `None` if it is negative.
fn histogram_count(value: f64) -> Option<(Option<u64>, Option<f64>)> {
    if value < 0.0 {
        return None;
    }
    #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "checked below")]
    let integer = value as u64;
    #[expect(
        clippy::float_cmp,
        clippy::cast_precision_loss,
        reason = "a truncated double converts back exactly"
    )]
    let is_integer = value < U64_END && integer as f64 == value;
    Some((is_integer.then_some(integer), (!is_integer).then_some(value)))
}

/// If one count of a histogram is a float, all of them become floats.
#[expect(clippy::cast_precision_loss, reason = "a float histogram holds doubles")]
pub(super) fn make_uniform(histogram: &mut Histogram) {
    let is_float = histogram.sample_count_float.is_some()
        || histogram.bucket.iter().any(|bucket| bucket.cumulative_count_float.is_some());
    if !is_float {
        return;
    }
    if let Some(count) = histogram.sample_count.take() {
        histogram.sample_count_float = Some(count as f64);
    }
    for bucket in &mut histogram.bucket {
        if let Some(count) = bucket.cumulative_count.take() {
            bucket.cumulative_count_float = Some(count as f64);
        }
    }
}

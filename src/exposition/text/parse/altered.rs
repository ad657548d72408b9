//! Detects text that does not fit the data model of a summary or histogram.
//!
//! Prometheus keeps each line as it is. The gateway folds the lines into one value, as the Pushgateway
//! does, which drops what does not fit and fills in what is missing.

use super::value::{Number, Role, U64_END};
use crate::exposition::alterations::Alteration;
use crate::pb::client::{Metric, MetricType};

/// How a line of a summary or histogram is altered when it is added to `metric`.
#[inline]
pub(super) fn of_sample(metric: &Metric, kind: MetricType, number: Number) -> Option<Alteration> {
    let is_summary = kind == MetricType::Summary;
    let is_whole = || (0.0..=U64_END).contains(&number.value) && number.value.fract() == 0.0;
    match (number.role, number.bound) {
        (Role::Bucket, Some(_)) => None,
        (Role::Value, Some(_)) if is_summary => None,
        (Role::Value | Role::Bucket, None) => Some(Alteration::SampleWithoutBound),
        (_, Some(_)) => Some(Alteration::MisplacedBound),
        (Role::Sum, None) => has_sum(metric).then_some(Alteration::RepeatedPart),
        (Role::Count, None) if has_count(metric) => Some(Alteration::RepeatedPart),
        (Role::Count, None) => (is_summary && !is_whole()).then_some(Alteration::InexactCount),
    }
}

/// Whether a scrape of a summary or histogram has lines that were not pushed.
#[inline]
pub(super) fn is_incomplete(metric: &Metric) -> bool {
    let has_infinity = metric.histogram.as_ref().is_none_or(|histogram| {
        histogram.bucket.iter().rev().any(|bucket| bucket.upper_bound == Some(f64::INFINITY))
    });
    !(has_sum(metric) && has_count(metric) && has_infinity)
}

fn has_sum(metric: &Metric) -> bool {
    metric.summary.as_ref().is_some_and(|it| it.sample_sum.is_some())
        || metric.histogram.as_ref().is_some_and(|it| it.sample_sum.is_some())
}

fn has_count(metric: &Metric) -> bool {
    let histogram = metric.histogram.as_ref();
    metric.summary.as_ref().is_some_and(|it| it.sample_count.is_some())
        || histogram.is_some_and(|it| it.sample_count.is_some() || it.sample_count_float.is_some())
}

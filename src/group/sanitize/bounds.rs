//! Detects duplicate quantiles and buckets in one metric. Each is a separate series to Prometheus,
//! which would drop the duplicate at every scrape.

use std::collections::BTreeSet;

use super::rules::SeriesError;
use crate::exposition::float::write_float;
use crate::pb::client::{Bucket, Metric, MetricType, Quantile};

/// Fails if a metric has a duplicate quantile or bucket.
pub(super) fn check(kind: MetricType, metric: &Metric) -> Result<(), SeriesError> {
    let (label, duplicate) = match (kind, &metric.summary, &metric.histogram) {
        (MetricType::Summary, Some(summary), _) => {
            ("quantile", find_duplicate(&summary.quantile, Quantile::quantile))
        }
        (MetricType::Histogram | MetricType::GaugeHistogram, _, Some(histogram)) => {
            ("le", find_duplicate(&histogram.bucket, Bucket::upper_bound))
        }
        _ => return Ok(()),
    };
    let Some(bound) = duplicate else { return Ok(()) };
    let mut shown = Vec::new();
    write_float(&mut shown, bound);
    Err(SeriesError::RepeatedBound { label, bound: String::from_utf8_lossy(&shown).into_owned() })
}

/// Drops duplicate quantiles and buckets, keeping the first as Prometheus does. For migrated data.
pub(crate) fn drop_repeated_bounds(metric: &mut Metric) {
    if let Some(summary) = &mut metric.summary {
        let mut is_new = first_occurrence();
        summary.quantile.retain(|quantile| is_new(quantile.quantile()));
    }
    if let Some(histogram) = &mut metric.histogram {
        let mut is_new = first_occurrence();
        histogram.bucket.retain(|bucket| is_new(bucket.upper_bound()));
    }
}

fn find_duplicate<T>(parts: &[T], bound: impl Fn(&T) -> f64) -> Option<f64> {
    // Fast path: client libraries send them sorted.
    if parts.is_sorted_by(|a, b| bound(a) < bound(b)) {
        return None;
    }
    let mut is_new = first_occurrence();
    parts.iter().map(bound).find(|bound| !is_new(*bound))
}

/// Returns a predicate that is true the first time it sees a bound. ±0 are equal, as are all `NaN`s.
fn first_occurrence() -> impl FnMut(f64) -> bool {
    let mut seen = BTreeSet::new();
    move |bound| seen.insert((!bound.is_nan()).then(|| (bound + 0.0).to_bits()))
}

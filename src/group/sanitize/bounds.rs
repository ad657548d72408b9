//! Detects duplicate quantiles and buckets in one metric. Each is a separate series to Prometheus,
//! which would drop the duplicate at every scrape.

use std::collections::BTreeSet;

use super::{BUCKET_BOUND, QUANTILE};
use crate::exposition::float::write_float;
use crate::pb::client::{Bucket, Metric, MetricType, Quantile};

/// Returns an error text if a metric has a duplicate quantile or bucket.
pub(super) fn error(kind: MetricType, metric: &Metric) -> Option<String> {
    let (label, bound) = match kind {
        MetricType::Summary => {
            (QUANTILE, find_duplicate(&metric.summary.as_ref()?.quantile, Quantile::quantile)?)
        }
        MetricType::Histogram | MetricType::GaugeHistogram => {
            (BUCKET_BOUND, find_duplicate(&metric.histogram.as_ref()?.bucket, Bucket::upper_bound)?)
        }
        _ => return None,
    };
    let mut shown = Vec::new();
    write_float(&mut shown, bound);
    let shown = String::from_utf8_lossy(&shown);
    Some(format!("{}: {label}=\"{shown}\" comes twice", super::COLLECTED_BEFORE))
}

/// Drops duplicate quantiles and buckets, keeping the first as Prometheus does. For migrated data.
pub fn drop_repeated_bounds(metric: &mut Metric) {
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

//! Quantiles and buckets that come twice in one metric: each is a series of its own to Prometheus, which
//! drops the second at every scrape.

use std::collections::BTreeSet;

use crate::exposition::float::write_float;
use crate::pb::client::{Bucket, Metric, MetricType, Quantile};

/// Says which quantile or bucket a metric has twice, if it has one.
pub(super) fn fault(kind: MetricType, metric: &Metric) -> Option<String> {
    let (label, bound) = match kind {
        MetricType::Summary => {
            (super::QUANTILE, repeated(&metric.summary.as_ref()?.quantile, Quantile::quantile)?)
        }
        MetricType::Histogram | MetricType::GaugeHistogram => (
            super::BUCKET_BOUND,
            repeated(&metric.histogram.as_ref()?.bucket, Bucket::upper_bound)?,
        ),
        _ => return None,
    };
    let mut shown = Vec::new();
    write_float(&mut shown, bound);
    let shown = String::from_utf8_lossy(&shown);
    Some(format!("{}: {label}=\"{shown}\" comes twice", super::COLLECTED_BEFORE))
}

/// Keeps the first of each, as Prometheus does: for what another gateway has accepted already.
pub fn drop_repeated_bounds(metric: &mut Metric) {
    if let Some(summary) = &mut metric.summary {
        let mut is_new = first_sight();
        summary.quantile.retain(|quantile| is_new(quantile.quantile()));
    }
    if let Some(histogram) = &mut metric.histogram {
        let mut is_new = first_sight();
        histogram.bucket.retain(|bucket| is_new(bucket.upper_bound()));
    }
}

fn repeated<T>(parts: &[T], bound: impl Fn(&T) -> f64) -> Option<f64> {
    // As every client library sends them.
    if parts.is_sorted_by(|a, b| bound(a) < bound(b)) {
        return None;
    }
    let mut is_new = first_sight();
    parts.iter().map(bound).find(|bound| !is_new(*bound))
}

/// Tells bounds apart as a scrape shows them, where there is one zero and one `NaN`.
fn first_sight() -> impl FnMut(f64) -> bool {
    let mut seen = BTreeSet::new();
    move |bound| seen.insert((!bound.is_nan()).then(|| (bound + 0.0).to_bits()))
}

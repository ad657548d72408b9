//! Estimates what a parsed push costs: memory until it is committed, and bytes in a scrape.
//!
//! The grouping labels appear once in the path, but are copied to every series.

use crate::group::GroupingKey;
use crate::pb::client::{Exemplar, Histogram, LabelPair, Metric, MetricFamily, Summary};

/// Allocator overhead per short string.
const ALLOCATION_BYTES: usize = 16;
/// Protobuf tags and lengths of an encoded label.
const ENCODED_BYTES: usize = 8;

/// Total bytes of labels that a scrape of this push contains. A scrape repeats them, including the
/// grouping labels, on every line, so this can far exceed the size of the body.
pub(crate) fn label_bytes(key: &GroupingKey, families: &[MetricFamily]) -> usize {
    let group_bytes: usize = key.labels().map(|(name, value)| name.len() + value.len()).sum();
    let metric_label_bytes = |metric: &Metric| {
        let quantiles = metric.summary.as_ref().map_or(0, |summary| summary.quantile.len() + 2);
        let buckets = metric.histogram.as_ref().map_or(0, |histogram| histogram.bucket.len() + 3);
        let series_bytes: usize =
            metric.label.iter().map(|l| l.name().len() + l.value().len()).sum();
        (quantiles + buckets).max(1).saturating_mul(series_bytes + group_bytes)
    };
    let all = families.iter().flat_map(|family| &family.metric).map(metric_label_bytes);
    all.fold(0, usize::saturating_add)
}

/// Estimates the peak memory of a push from now until it is committed, excluding its body.
pub(crate) fn parsed_bytes(key: &GroupingKey, families: &[MetricFamily]) -> usize {
    let label = |(name, value): (&str, &str)| {
        let texts = name.len() + value.len();
        (size_of::<LabelPair>() + 2 * ALLOCATION_BYTES + texts, ENCODED_BYTES + texts)
    };
    let labels = key.labels().map(label);
    // A `Vec` starts with a capacity of four.
    let none = (4 * size_of::<LabelPair>(), 0);
    let (imposed, encoded) = labels.fold(none, |sum, one| (sum.0 + one.0, sum.1 + one.1));
    let metrics = |family: &MetricFamily| family.metric.len();
    // Families get the grouping labels and are encoded one at a time.
    let largest = families.iter().map(metrics).max().unwrap_or_default();
    let all: usize = families.iter().map(metrics).sum();
    let parsed: usize = families.iter().map(family_bytes).sum();
    let group_bytes = largest.saturating_mul(imposed).saturating_add(all.saturating_mul(encoded));
    parsed.saturating_add(group_bytes)
}

/// The heap size of a `Vec`, including its spare capacity.
fn list_bytes<T>(list: &Vec<T>) -> usize {
    list.capacity() * size_of::<T>()
}

fn family_bytes(family: &MetricFamily) -> usize {
    let metrics: usize = family.metric.iter().map(metric_bytes).sum();
    // Once in parsed form, and once in the form for the Raft log.
    2 * size_of::<MetricFamily>() + list_bytes(&family.metric) + metrics
}

/// The heap memory that a metric owns, excluding its own size.
fn metric_bytes(metric: &Metric) -> usize {
    let summary = metric.summary.as_ref().map_or(0, |summary| summary_bytes(summary));
    let histogram = metric.histogram.as_ref().map_or(0, |histogram| histogram_bytes(histogram));
    let counter = metric.counter.as_ref().and_then(|counter| counter.exemplar.as_ref());
    let exemplar = counter.map_or(0, |exemplar| boxed_bytes(exemplar));
    list_bytes(&metric.label) + summary + histogram + exemplar
}

fn summary_bytes(summary: &Summary) -> usize {
    size_of::<Summary>() + list_bytes(&summary.quantile)
}

fn histogram_bytes(histogram: &Histogram) -> usize {
    let in_buckets = histogram.bucket.iter().filter_map(|bucket| bucket.exemplar.as_deref());
    let in_list = histogram.exemplars.iter().map(|exemplar| list_bytes(&exemplar.label));
    size_of::<Histogram>()
        + list_bytes(&histogram.bucket)
        + list_bytes(&histogram.negative_span)
        + list_bytes(&histogram.positive_span)
        + list_bytes(&histogram.negative_delta)
        + list_bytes(&histogram.positive_delta)
        + list_bytes(&histogram.negative_count)
        + list_bytes(&histogram.positive_count)
        + list_bytes(&histogram.exemplars)
        + in_list.chain(in_buckets.map(boxed_bytes)).sum::<usize>()
}

fn boxed_bytes(exemplar: &Exemplar) -> usize {
    size_of::<Exemplar>() + list_bytes(&exemplar.label)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::pb::client::{Bucket, Gauge, MetricType};

    fn key(labels: usize) -> GroupingKey {
        let label = |n| (format!("l{n}"), "v".to_owned());
        let job = ("job".to_owned(), "j".to_owned());
        GroupingKey::new(std::iter::once(job).chain((1..labels).map(label)))
    }

    fn family(metric: Metric, metrics: usize) -> MetricFamily {
        MetricFamily {
            name: Some("a".to_owned()),
            help: None,
            r#type: Some(MetricType::Gauge.into()),
            metric: vec![metric; metrics],
        }
    }

    /// 24 KB of gzip with 120 labels in the path take 93 MB.
    #[test]
    fn grouping_labels_count_once_per_series() {
        let gauge = Metric { gauge: Some(Gauge { value: Some(1.0) }), ..Metric::default() };
        let one = [family(gauge.clone(), 10_000)];
        let weight = parsed_bytes(&key(120), &one);
        assert!((93_000_000..200_000_000).contains(&weight), "{weight}");
        assert!(parsed_bytes(&key(1), &one) < 5_000_000);
        // Only one family at a time has the labels in parsed form.
        let many = vec![family(gauge, 100); 100];
        assert!(parsed_bytes(&key(120), &many) < weight / 4);
    }

    #[test]
    fn buckets_are_counted() {
        for (histogram, least) in [
            (Histogram { positive_delta: vec![0; 10_000], ..Histogram::default() }, 80_000),
            (Histogram { negative_count: vec![0.0; 10_000], ..Histogram::default() }, 80_000),
            (
                Histogram { bucket: vec![Bucket::default(); 10_000], ..Histogram::default() },
                400_000,
            ),
        ] {
            let metric = Metric { histogram: Some(histogram.into()), ..Metric::default() };
            let weight = parsed_bytes(&key(1), &[family(metric, 1)]);
            assert!((least..3 * least).contains(&weight), "{weight}");
        }
    }
}

//! The stored groups and their metrics in the JSON format of `/api/v1/metrics`.
//!
//! The Pushgateway builds groups and metrics as Go maps, so their keys are sorted. Sample values are
//! strings. One metric at a time is converted, while the document is written.

use std::collections::BTreeMap;

use serde::ser::SerializeSeq as _;
use serde::{Serialize, Serializer};

use super::native::{self, NativeBucket};
use crate::exposition::float;
use crate::exposition::wire::{Count, HistogramRef, MetricRef, MetricsIter, ValueRef};
use crate::group::{Group, GroupFamily, GroupingKey, View};
use crate::limits::API_BUCKETS_MAX;
use crate::pb::client::MetricType;
use crate::time::clock::rfc3339;

/// Serializes as the list of all groups.
pub(crate) struct AllGroups<'a>(pub(crate) &'a View);

impl Serialize for AllGroups<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(self.0.groups().map(|group| Members(self.0, group)))
    }
}

/// One member of a group's object.
#[derive(Serialize)]
#[serde(untagged)]
enum Member<'a> {
    Labels(BTreeMap<&'a str, &'a str>),
    Flag(bool),
    Time(String),
    Family {
        time_stamp: String,
        #[serde(rename = "type")]
        kind: &'static str,
        #[serde(skip_serializing_if = "str::is_empty")]
        help: &'a str,
        metrics: Metrics<'a>,
    },
}

/// The object of one group. Families share it with the fixed members, and win if names collide.
struct Members<'a>(&'a View, &'a Group);

impl Serialize for Members<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let Members(view, group) = *self;
        let deadlines = group.deadlines();
        let by_name = [
            group.is_aggregated().then_some(("aggregated", Member::Flag(true))),
            deadlines.expected.map(|push| ("expected_by", Member::Time(rfc3339(push.by)))),
            deadlines.expires_at.map(|at| ("expires_at", Member::Time(rfc3339(at)))),
            Some(("labels", Member::Labels(group.key().labels().collect()))),
            Some(("last_push_successful", Member::Flag(group.last_push_successful()))),
        ];
        let mut fixed = by_name.into_iter().flatten().peekable();
        let mut families = view.shown(group).peekable();
        serializer.collect_map(std::iter::from_fn(|| {
            let is_next =
                |it: &&GroupFamily| fixed.peek().is_none_or(|(name, _)| it.name() <= *name);
            let Some(family) = families.next_if(is_next) else { return fixed.next() };
            fixed.next_if(|(name, _)| *name == family.name());
            let member = Member::Family {
                time_stamp: rfc3339(family.pushed_at()),
                kind: family.kind().as_str_name(),
                help: family.help(),
                metrics: Metrics(group.key(), family),
            };
            Some((family.name(), member))
        }))
    }
}

struct Metrics<'a>(&'a GroupingKey, &'a GroupFamily);

impl Serialize for Metrics<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let (Metrics(key, family), mut list) = (self, serializer.serialize_seq(None)?);
        for encoded in family.each_metric(key) {
            for metric in MetricsIter::new(&encoded) {
                list.serialize_element(&MetricJson::new(metric, family.kind()))?;
            }
        }
        list.end()
    }
}

struct Labels<'a>(MetricRef<'a>);

impl Serialize for Labels<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_map(self.0.labels())
    }
}

#[derive(Serialize)]
#[serde(untagged)]
enum MetricJson<'a> {
    Number { labels: Labels<'a>, value: String },
    Summary { count: String, labels: Labels<'a>, quantiles: BTreeMap<String, String>, sum: String },
    Histogram { buckets: Buckets, count: String, labels: Labels<'a>, sum: String },
}

impl<'a> MetricJson<'a> {
    fn new(metric: MetricRef<'a>, kind: MetricType) -> Self {
        let labels = Labels(metric);
        // The Pushgateway does not show the contents of a gauge histogram.
        match metric.value(kind).filter(|_| kind != MetricType::GaugeHistogram) {
            None => MetricJson::Number { labels, value: format_float(0.0) },
            Some(ValueRef::Number(value)) => {
                MetricJson::Number { labels, value: format_float(value) }
            }
            Some(ValueRef::Summary(summary)) => MetricJson::Summary {
                count: summary.count().to_string(),
                labels,
                quantiles: by_bound(summary.quantiles(), format_float),
                sum: format_float(summary.sum()),
            },
            Some(ValueRef::Histogram(histogram)) => MetricJson::Histogram {
                buckets: Buckets::new(metric, histogram),
                count: format_count(histogram.count()),
                labels,
                sum: format_float(histogram.sum()),
            },
        }
    }
}

#[derive(Serialize)]
#[serde(untagged)]
enum Buckets {
    Classic(BTreeMap<String, String>),
    /// The boundary rule, the lower and the upper bound, and the count of each bucket.
    Native(Vec<(u8, String, String, String)>),
}

impl Buckets {
    fn new(metric: MetricRef<'_>, histogram: HistogramRef<'_>) -> Buckets {
        if !histogram.has_spans() {
            return Buckets::Classic(by_bound(histogram.buckets(), format_count));
        }
        let fields = |NativeBucket { boundaries, lower, upper, count }| {
            (boundaries as u8, format_float(lower), format_float(upper), format_count(count))
        };
        Buckets::Native(
            native::decode_buckets(metric, API_BUCKETS_MAX).into_iter().map(fields).collect(),
        )
    }
}

/// Quantiles or classic buckets by their bound. Of several equal bounds, the last one wins.
fn by_bound<T>(
    entries: impl Iterator<Item = (f64, T)>,
    format: fn(T) -> String,
) -> BTreeMap<String, String> {
    entries
        .take(API_BUCKETS_MAX)
        .map(|(bound, value)| (format_float(bound), format(value)))
        .collect()
}

fn format_count(count: Count) -> String {
    match count {
        Count::Integer(count) => count.to_string(),
        Count::Float(count) => format_float(count),
    }
}

fn format_float(value: f64) -> String {
    let mut text = Vec::new();
    float::write_float_signed_zero(&mut text, value);
    String::from_utf8(text).expect("a number is ASCII")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::api::json;
    use crate::exposition::wire::encode_metrics;
    use crate::pb::client::{
        Bucket, BucketSpan, Counter, Gauge, Histogram, LabelPair, Metric, Quantile, Summary,
        Untyped,
    };

    fn check(metric: &Metric, kind: MetricType, expected: &str) {
        let label = vec![LabelPair { name: Some("job".into()), value: Some("<j>".into()) }];
        let stored = encode_metrics(&[Metric { label, ..metric.clone() }]);
        let shown = MetricJson::new(MetricsIter::new(&stored).next().unwrap(), kind);
        let text = String::from_utf8(json::to_bytes(&shown).into()).unwrap();
        assert_eq!(text, expected);
    }

    #[test]
    fn shows_numbers() {
        let labels = r#""labels":{"job":"\u003cj\u003e"}"#;
        let gauge = |value| Metric { gauge: Some(Gauge { value }), ..Metric::default() };
        for (value, text) in [
            (Some(5.0), "5"),
            (Some(1e6), "1e+06"),
            (Some(-0.0), "-0"),
            (Some(f64::NAN), "NaN"),
            (Some(f64::NEG_INFINITY), "-Inf"),
            (None, "0"),
        ] {
            let expected = format!(r#"{{{labels},"value":"{text}"}}"#);
            check(&gauge(value), MetricType::Gauge, &expected);
        }
        let counter = Counter { value: Some(1.5), ..Counter::default() };
        let counter = Metric { counter: Some(counter), ..Metric::default() };
        check(&counter, MetricType::Counter, &format!(r#"{{{labels},"value":"1.5"}}"#));
        let untyped = Metric { untyped: Some(Untyped { value: Some(2.0) }), ..Metric::default() };
        check(&untyped, MetricType::Untyped, &format!(r#"{{{labels},"value":"2"}}"#));
        check(&Metric::default(), MetricType::Gauge, &format!(r#"{{{labels},"value":"0"}}"#));
        let histogram = Some(Histogram { sample_count: Some(3), ..Histogram::default() });
        let histogram = Metric { histogram: histogram.map(Box::new), ..Metric::default() };
        check(&histogram, MetricType::GaugeHistogram, &format!(r#"{{{labels},"value":"0"}}"#));
    }

    #[test]
    fn shows_summaries() {
        let quantile = |quantile, value| Quantile { quantile: Some(quantile), value: Some(value) };
        let summary = Summary {
            sample_count: Some(1_000_000),
            sample_sum: Some(123_456_789.0),
            quantile: vec![quantile(0.99, f64::INFINITY), quantile(0.5, 1.0), quantile(0.5, 2.0)],
            ..Summary::default()
        };
        check(
            &Metric { summary: Some(summary.into()), ..Metric::default() },
            MetricType::Summary,
            r#"{"count":"1000000","labels":{"job":"\u003cj\u003e"},"quantiles":{"0.5":"2","0.99":"+Inf"},"sum":"1.23456789e+08"}"#,
        );
        check(
            &Metric { summary: Some(Summary::default().into()), ..Metric::default() },
            MetricType::Summary,
            r#"{"count":"0","labels":{"job":"\u003cj\u003e"},"quantiles":{},"sum":"0"}"#,
        );
    }

    #[test]
    fn shows_histograms() {
        let bucket = |bound, count| Bucket {
            upper_bound: Some(bound),
            cumulative_count: Some(count),
            ..Bucket::default()
        };
        let histogram = Histogram {
            sample_count: Some(3),
            sample_sum: Some(4.5),
            bucket: vec![bucket(1.0, 1), bucket(2.5, 2), bucket(1e21, 3), bucket(f64::INFINITY, 3)],
            ..Histogram::default()
        };
        check(
            &Metric { histogram: Some(histogram.clone().into()), ..Metric::default() },
            MetricType::Histogram,
            r#"{"buckets":{"+Inf":"3","1":"1","1e+21":"3","2.5":"2"},"count":"3","labels":{"job":"\u003cj\u003e"},"sum":"4.5"}"#,
        );
        let native = Histogram {
            schema: Some(3),
            positive_span: vec![BucketSpan { offset: Some(1), length: Some(1) }],
            positive_delta: vec![2],
            ..histogram
        };
        check(
            &Metric { histogram: Some(native.into()), ..Metric::default() },
            MetricType::Histogram,
            r#"{"buckets":[[0,"1","1.0905077326652577","2"]],"count":"3","labels":{"job":"\u003cj\u003e"},"sum":"4.5"}"#,
        );
        let empty = Histogram { schema: Some(3), ..Histogram::default() };
        check(
            &Metric { histogram: Some(empty.into()), ..Metric::default() },
            MetricType::Histogram,
            r#"{"buckets":{},"count":"0","labels":{"job":"\u003cj\u003e"},"sum":"0"}"#,
        );
    }
}

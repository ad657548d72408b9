//! Layouts, quoting and truncation.

use super::*;
use crate::exposition::testing::{label, metric_of};
use crate::pb::client::Quantile;

fn family(layout: Layout, header: FamilyHeader<'_>, metrics: &[Metric]) -> String {
    let mut out = Vec::new();
    write_header(&mut out, layout, header, Escaping::Underscores);
    for metric in metrics {
        write_metric(&mut out, layout, metric, Escaping::Underscores);
    }
    out.push(b'\n');
    String::from_utf8(out).unwrap()
}

#[test]
fn metric_in_an_error_message() {
    let pairs = [("instance", ""), ("job", "j")];
    assert_eq!(
        dump(&metric_of(MetricType::Untyped, &pairs, 2.0), usize::MAX),
        r#"{ label:{name:"instance"  value:""}  label:{name:"job"  value:"j"}  untyped:{value:2}}"#
    );
    assert_eq!(dump(&Metric::default(), 0), "{ }");
    let mut metric = Metric { timestamp_ms: Some(-3), ..Metric::default() };
    *metric.summary.get_or_insert_default() = Summary {
        sample_count: Some(1),
        quantile: vec![Quantile { quantile: Some(f64::NAN), value: Some(-0.0) }],
        ..Summary::default()
    }
    .into();
    assert_eq!(
        dump(&metric, usize::MAX),
        "{ summary:{sample_count:1  quantile:{quantile:nan  value:-0}}  timestamp_ms:-3}"
    );
}

#[test]
fn families() {
    let header = FamilyHeader { name: "a.b", help: "say \"é\"", kind: MetricType::Gauge };
    let metrics = [
        metric_of(MetricType::Gauge, &[("x.y", "\n\x01\x7f\u{85}")], 1e6),
        Metric { gauge: Some(crate::pb::client::Gauge::default()), ..Metric::default() },
    ];
    assert_eq!(
        family(Layout::Multiline, header, &metrics),
        r#"name: "a_b"
help: "say \"é\""
type: GAUGE
metric: {
  label: {
    name: "x_y"
    value: "\n\x01\x7f\u0085"
  }
  gauge: {
    value: 1e+06
  }
}
metric: {
  gauge: {}
}

"#
    );
    assert_eq!(
        family(Layout::Compact, header, &metrics),
        "name:\"a_b\" help:\"say \\\"é\\\"\" type:GAUGE \
             metric:{label:{name:\"x_y\" value:\"\\n\\x01\\x7f\\u0085\"} gauge:{value:1e+06}} \
             metric:{gauge:{}}\n"
    );
    let header = FamilyHeader { name: "a", help: "", kind: MetricType::GaugeHistogram };
    assert_eq!(family(Layout::Compact, header, &[]), "name:\"a\" type:GAUGE_HISTOGRAM\n");
}

#[test]
fn histograms_in_the_order_of_the_definition() {
    let exemplar = Exemplar {
        label: vec![label("t.i", "v")],
        value: Some(f64::INFINITY),
        timestamp: Some(Timestamp { seconds: 5, nanos: 0 }),
    };
    let mut metric = Metric::default();
    let mut bucket =
        Bucket { cumulative_count: Some(3), upper_bound: Some(1.0), ..Bucket::default() };
    *bucket.exemplar.get_or_insert_default() = exemplar.clone().into();
    *metric.histogram.get_or_insert_default() = Histogram {
        sample_count: Some(7),
        sample_sum: Some(f64::NEG_INFINITY),
        bucket: vec![bucket],
        created_timestamp: Some(Timestamp { seconds: 0, nanos: 7 }),
        schema: Some(-4),
        zero_count: Some(2),
        negative_span: vec![BucketSpan { offset: Some(-1), length: Some(2) }],
        negative_delta: vec![1, -1],
        positive_count: vec![0.5],
        exemplars: vec![exemplar],
        ..Histogram::default()
    }
    .into();
    let exemplar_text =
        r#"exemplar:{label:{name:"t.i" value:"v"} value:inf timestamp:{seconds:5}}"#;
    let header = FamilyHeader { name: "h", help: "", kind: MetricType::Histogram };
    assert_eq!(
        family(Layout::Compact, header, &[metric]),
        format!(
            "name:\"h\" type:HISTOGRAM metric:{{histogram:{{sample_count:7 sample_sum:-inf \
                 bucket:{{cumulative_count:3 upper_bound:1 {exemplar_text}}} created_timestamp:{{nanos:7}} \
                 schema:-4 zero_count:2 negative_span:{{offset:-1 length:2}} negative_delta:1 \
                 negative_delta:-1 positive_count:0.5 exemplars:{}}}}}\n",
            exemplar_text.trim_start_matches("exemplar:")
        )
    );
}

/// For every kind of list, the truncated text is a prefix of the full text and has a bounded size.
#[test]
fn dump_is_truncated() {
    let many = |histogram: Histogram| Metric {
        histogram: Some(histogram.into()),
        ..metric_of(MetricType::Gauge, &[("job", "j")], 1.0)
    };
    let exemplar = Exemplar { label: vec![label("a", "b"); 30_000], ..Exemplar::default() };
    let none = Histogram::default;
    for metric in [
        metric_of(MetricType::Gauge, &[("job", &"é\u{85}".repeat(40_000))], 1.0),
        metric_of(MetricType::Gauge, &vec![("job", "j"); 30_000], 1.0),
        many(Histogram { bucket: vec![Bucket::default(); 30_000], ..none() }),
        many(Histogram { positive_span: vec![BucketSpan::default(); 30_000], ..none() }),
        many(Histogram { positive_delta: vec![0; 30_000], ..none() }),
        many(Histogram { negative_delta: vec![-1; 30_000], ..none() }),
        many(Histogram { positive_count: vec![0.5; 30_000], ..none() }),
        many(Histogram { negative_count: vec![0.5; 30_000], ..none() }),
        many(Histogram { exemplars: vec![exemplar], ..none() }),
    ] {
        let full = dump(&metric, usize::MAX);
        for bytes_max in [100, 10_000] {
            let truncated = dump(&metric, bytes_max);
            // Escaping makes the text longer.
            assert!(truncated.len() < 3 * bytes_max, "{}", truncated.len());
            assert_eq!(truncated.as_bytes()[..bytes_max], full.as_bytes()[..bytes_max]);
        }
    }
}

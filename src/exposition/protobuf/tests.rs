use proptest::prelude::*;
use prost::Message as _;

use super::*;
use crate::exposition::testing::{arb_metric, family_of, label, labels, metric_of};
use crate::exposition::wire::encode_metrics;
use crate::exposition::{ParseError, ParseRules};
use crate::limits::Limits;
use crate::pb::client::{
    Bucket, BucketSpan, Exemplar, Histogram, Metric, MetricFamily, MetricType, Quantile,
};

fn rules() -> ParseRules {
    ParseRules::new(&Limits::default(), false)
}

fn delimited(families: &[MetricFamily]) -> Vec<u8> {
    let mut out = Vec::new();
    for family in families {
        family.encode_length_delimited(&mut out).unwrap();
    }
    out
}

fn gauge(name: &str, value: f64) -> MetricFamily {
    let metric = metric_of(MetricType::Gauge, &[("k", "v")], value);
    family_of(name, Some("h"), MetricType::Gauge, vec![metric])
}

fn error_text(body: &[u8]) -> String {
    match parse_protobuf(body, &rules()) {
        Err(ParseError::Syntax(text)) => text,
        other => panic!("{other:?}"),
    }
}

#[test]
fn streams() {
    assert_eq!(parse_protobuf(b"", &rules()), Ok(vec![]));
    let families = [gauge("b", 1.0), gauge("a", 2.0)];
    assert_eq!(parse_protobuf(&delimited(&families), &rules()), Ok(families.to_vec()));
    // The last family of a name replaces the first, at the first one's position.
    let body = delimited(&[gauge("b", 1.0), gauge("a", 2.0), gauge("b", 3.0)]);
    let expected = vec![gauge("b", 3.0), gauge("a", 2.0)];
    assert_eq!(parse_protobuf(&body, &rules()), Ok(expected));
}

#[test]
fn missing_and_unknown_fields() {
    // Only a name: a counter without metrics.
    let expected = family_of("a", None, MetricType::Counter, vec![]);
    assert_eq!(parse_protobuf(b"\x03\x0a\x01a", &rules()), Ok(vec![expected.clone()]));
    // The unit (field 5) and an unknown field 100 are dropped.
    let body = b"\x0a\x0a\x01a\x2a\x01u\xa0\x06\x96\x01";
    assert_eq!(parse_protobuf(body, &rules()), Ok(vec![expected]));
    // A known field with another wire type is ignored, as is a group.
    let body = b"\x14\x0a\x01a\x08\x01\x10\x01\x1a\x01\x00\x20\x01\x0b\x08\x01\x0c\x23\x24\x2b\x2c";
    let expected = family_of("a", None, MetricType::Counter, vec![]);
    assert_eq!(parse_protobuf(body, &rules()), Ok(vec![expected]));
    // Names are not checked against a character set, and help may contain any bytes.
    let body = b"\x08\x0a\x03g x\x12\x01\xff";
    let family = &parse_protobuf(body, &rules()).unwrap()[0];
    assert_eq!((family.name(), family.help()), ("g x", "\u{fffd}"));
}

#[test]
fn rejected_streams() {
    let body = delimited(&[gauge("a", 1.0)]);
    for cut in 1..body.len() {
        assert_eq!(error_text(&body[..cut]), "unexpected EOF", "{cut}");
    }
    for (body, text) in [
        (&b"\xff\xff\xff\xff\x7f"[..], "unexpected EOF"),
        (b"\xff", "unexpected EOF"),
        (&[0xff; 9], "unexpected EOF"),
        (&[0xff; 11], "proto: variable length integer overflow"),
        (&[0xff; 10], "proto: variable length integer overflow"),
        // A malformed field is reported before a missing name.
        (b"\x01\x0a", "proto: cannot parse invalid wire-format data"),
        (b"\x02\xff\xff", "proto: cannot parse invalid wire-format data"),
        (b"\x02\x0f\x01", "proto: cannot parse invalid wire-format data"),
        (b"\x02\x00\x01", "proto: cannot parse invalid wire-format data"),
        (b"\x03\x0a\x7fa", "proto: cannot parse invalid wire-format data"),
        (b"\x03\x22\x01\x0a", "proto: cannot parse invalid wire-format data"),
        (b"\x04\x0a\x01a\x0a", "proto: cannot parse invalid wire-format data"),
        // Inside a metric, a wrong wire type is an error.
        (b"\x07\x0a\x01a\x22\x02\x10\x01", "proto: cannot parse invalid wire-format data"),
        (b"\x02\x08\x01", "metric family without a name"),
        (b"\x02\x0b\x0c", "metric family without a name"),
        (b"\x06\x0a\x01a\x22\x01\x0a", "proto: cannot parse invalid wire-format data"),
        (b"\x00", "metric family without a name"),
        (b"\x02\x0a\x00", "metric family without a name"),
        (b"\x04\x0a\x02a\xff", r#"metric family name "a\xff" is not valid UTF-8"#),
        (b"\x05\x0a\x01a\x18\x06", "metric family \"a\" has the unknown type 6"),
        (
            b"\x0e\x0a\x01a\x18\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01",
            "metric family \"a\" has the unknown type -1",
        ),
    ] {
        assert_eq!(error_text(body), text, "{}", body.escape_ascii());
    }
    // An error also discards the families before it.
    let body = [delimited(&[gauge("a", 1.0)]), b"\x05".to_vec()].concat();
    assert_eq!(error_text(&body), "unexpected EOF");
}

#[test]
fn labels_that_are_not_utf8() {
    for (from, to, text) in [
        (b'v', 0xff, r#"metric family "a": a label named "k" whose value is not utf8: "\xff""#),
        (b'k', 0xfe, r#"metric family "a": a label name is not utf8: "\xfe""#),
    ] {
        let mut body = delimited(&[gauge("a", 1.0)]);
        let at = body.iter().position(|byte| *byte == from).unwrap();
        body[at] = to;
        assert_eq!(error_text(&body), text);
    }
}

#[test]
fn limits() {
    let rules = ParseRules {
        utf8_names: false,
        series_max: 2,
        buckets_max: 3,
        labels_max: 2,
        name_bytes_max: 8,
        value_bytes_max: 4,
    };
    let family = |label: Vec<LabelPair>| {
        family_of("a", None, MetricType::Gauge, vec![Metric { label, ..Metric::default() }])
    };
    for (family, text) in [
        (gauge("abcdefghi", 1.0), "metric name of 9 bytes, 8 are allowed (--limits.name-bytes)"),
        (
            family(labels(&[("abcdefghi", "")])),
            "metric family \"a\": label name of 9 bytes, 8 are allowed (--limits.name-bytes)",
        ),
        (
            family(labels(&[("a", "12345")])),
            "metric family \"a\": value of label \"a\" of 5 bytes, 4 are allowed \
             (--limits.label-value-bytes)",
        ),
        (
            family(vec![label("a", ""); 3]),
            "metric family \"a\": more than 2 labels on one metric (--limits.labels-per-series)",
        ),
    ] {
        let parsed = parse_protobuf(&delimited(&[family]), &rules);
        assert_eq!(parsed, Err(ParseError::Syntax(text.to_owned())));
    }
    let three = [gauge("a", 1.0), gauge("b", 1.0), gauge("c", 1.0)];
    assert!(parse_protobuf(&delimited(&three[..2]), &rules).is_ok());
    assert_eq!(
        parse_protobuf(&delimited(&three), &rules),
        Err(ParseError::TooLarge(
            "more than 2 series in one push (--limits.series-per-push)".to_owned()
        ))
    );
}

#[test]
fn empty_messages_are_counted_before_decoding() {
    let rules = ParseRules { series_max: 2, ..rules() };
    let histogram = |parts: usize| {
        let mut metric = Metric::default();
        metric.histogram.get_or_insert_default().bucket = vec![Bucket::default(); parts];
        family_of("a", None, MetricType::Histogram, vec![metric])
    };
    assert!(parse_protobuf(&delimited(&[histogram(32)]), &rules).is_ok());
    let summary = {
        let mut metric = Metric::default();
        metric.summary.get_or_insert_default().quantile = vec![Quantile::default(); 33];
        family_of("a", None, MetricType::Summary, vec![metric])
    };
    let exemplars = {
        let mut metric = Metric::default();
        let label = vec![LabelPair::default(); 33];
        let exemplar = Exemplar { label, ..Exemplar::default() };
        metric.histogram.get_or_insert_default().exemplars = vec![exemplar];
        family_of("a", None, MetricType::Histogram, vec![metric])
    };
    for family in [histogram(33), summary, exemplars] {
        let parsed = parse_protobuf(&delimited(&[family]), &rules);
        assert!(matches!(parsed, Err(ParseError::TooLarge(_))));
    }
}

/// A megabyte of zeros is a million native buckets.
#[test]
fn native_buckets_are_counted() {
    let native = |histogram: Histogram| {
        let metric = Metric { histogram: Some(histogram.into()), ..Metric::default() };
        family_of("a", None, MetricType::Histogram, vec![metric])
    };
    let none = Histogram::default;
    let span = |length| vec![BucketSpan { offset: None, length: Some(length) }];
    let rules = ParseRules { buckets_max: 4, ..rules() };
    for (few, many) in [
        (
            Histogram { positive_delta: vec![300, 0, 0], positive_span: span(3), ..none() },
            Histogram { positive_delta: vec![300, 0, 0, 0], positive_span: span(4), ..none() },
        ),
        (
            Histogram { negative_delta: vec![i64::MIN; 4], ..none() },
            Histogram { negative_delta: vec![i64::MIN; 5], ..none() },
        ),
        (
            Histogram { negative_count: vec![0.5; 4], ..none() },
            Histogram { negative_count: vec![0.5; 4], positive_count: vec![0.5], ..none() },
        ),
    ] {
        assert!(parse_protobuf(&delimited(&[native(few)]), &rules).is_ok());
        let error_text =
            "more than 4 buckets or quantiles in one series (--limits.buckets-per-series)";
        let parsed = parse_protobuf(&delimited(&[native(many)]), &rules);
        assert_eq!(parsed, Err(ParseError::TooLarge(error_text.to_owned())));
    }
    // Not packed: a key and a byte for each.
    let unpacked = [&[0x68, 0x00][..]; 5].concat();
    let metric = [&[0x3a, 10][..], &unpacked].concat();
    let family = [&[0x0a, 1, b'a', 0x18, 4, 0x22, 12][..], &metric].concat();
    let body = [&[u8::try_from(family.len()).unwrap()][..], &family].concat();
    assert!(matches!(parse_protobuf(&body, &rules), Err(ParseError::TooLarge(_))));
}

fn encoded(header: FamilyHeader<'_>, metrics: &[u8], escaping: Escaping) -> MetricFamily {
    let mut out = Vec::new();
    write_delimited(&mut out, header, metrics, escaping);
    MetricFamily::decode_length_delimited(&out[..]).unwrap()
}

#[test]
fn scrapes_are_a_header_and_the_stored_bytes() {
    for family in [gauge("a", 1.0), MetricFamily { help: None, ..gauge("b", 1.0) }] {
        let metrics = encode_metrics(&family.metric);
        let header =
            FamilyHeader { name: family.name(), help: family.help(), kind: family.r#type() };
        let mut out = Vec::new();
        write_delimited_header(&mut out, header, metrics.len(), Escaping::Underscores);
        out.extend_from_slice(&metrics);
        assert_eq!(out, delimited(&[family]));
    }
}

#[test]
fn names_are_escaped() {
    let pairs = [("job", "a.b"), ("x.y", "z")];
    let mut metric = metric_of(MetricType::Counter, &pairs, 1.0);
    metric.timestamp_ms = Some(5);
    let other = metric_of(MetricType::Counter, &[("job", "j")], 1.0);
    let metrics = encode_metrics(&[metric.clone(), other.clone()]);
    let header = FamilyHeader { name: "foo.bar", help: "", kind: MetricType::Counter };
    for (escaping, name, label_name) in [
        (Escaping::AllowUtf8, "foo.bar", "x.y"),
        (Escaping::Underscores, "foo_bar", "x_y"),
        (Escaping::Dots, "foo_dot_bar", "x_dot_y"),
        (Escaping::Values, "U__foo_2e_bar", "U__x_2e_y"),
    ] {
        metric.label = labels(&[("job", "a.b"), (label_name, "z")]);
        let expected =
            family_of(name, None, MetricType::Counter, vec![metric.clone(), other.clone()]);
        assert_eq!(encoded(header, &metrics, escaping), expected);
    }
}

proptest! {
    #[test]
    fn round_trip(metrics in proptest::collection::vec(arb_metric(), 0..4)) {
        let family = family_of("a", None, MetricType::Histogram, metrics);
        let body = delimited(std::slice::from_ref(&family));
        let parsed = parse_protobuf(&body, &rules()).unwrap();
        prop_assert_eq!(delimited(&parsed), body);
        // Escaping changes only names, and is idempotent.
        let metrics = encode_metrics(&family.metric);
        let escaped = escape_metrics(&metrics, Escaping::Values);
        let again = escape_metrics(&escaped, Escaping::Values);
        prop_assert_eq!(&again, &escaped);
        let mut iter = MetricsIter::new(&escaped);
        for metric in &family.metric {
            let mut expected = metric.clone();
            for label in &mut expected.label {
                label.name = Some(Escaping::Values.escape_label(label.name()).into_owned());
            }
            let read = iter.next().unwrap().decode().unwrap();
            prop_assert_eq!(read.encode_to_vec(), expected.encode_to_vec());
        }
        prop_assert!(iter.is_at_end());
    }

    #[test]
    fn never_panics(body: Vec<u8>) {
        drop(parse_protobuf(&body, &rules()));
        drop(escape_metrics(&body, Escaping::Values));
    }
}

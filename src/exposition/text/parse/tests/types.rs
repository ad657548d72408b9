//! Metric types and values, and the folding of summaries and histograms.

use std::fmt::Write as _;

use super::*;
use crate::exposition::testing::label;
use crate::pb::client::Metric;

#[test]
fn help_and_types() {
    let help = |body: &[u8]| parse(body).first().and_then(|family| family.help.clone());
    for (body, expected) in [
        (&b"# HELP a x y \na 1\n"[..], Some("x y ")),
        (b"a 1\n#HELP a late\n", Some("late")),
        (b"# HELP a  \\\\ \\n \\\"\na 1\n", Some("\\ \n \"")),
        (b"# HELP a foo\r\na 1\n", Some("foo\r")),
        (b"# HELP a \xff!\na 1\n", Some("\u{fffd}!")),
        (b"# HELP a\na 1\n", None),
        (b"# HELP a   \na 1\n", None),
    ] {
        assert_eq!(help(body).as_deref(), expected, "{}", body.escape_ascii());
    }
    for (word, kind) in [
        ("counter", MetricType::Counter),
        ("Gauge", MetricType::Gauge),
        ("SUMMARY", MetricType::Summary),
        ("untyped", MetricType::Untyped),
        ("hisTOgram", MetricType::Histogram),
        ("gauge_histogram", MetricType::GaugeHistogram),
        ("gaugehistogram", MetricType::GaugeHistogram),
        ("cou\\nter", MetricType::Counter),
    ] {
        let families = parse(format!("#TYPE a {word}\na 1\n"));
        assert_eq!(families[0].r#type(), kind, "{word}");
        // A family without samples is dropped.
        assert_eq!(parse(format!("# TYPE a {word}\n")), []);
    }
    assert_eq!(parse("a 1\n")[0].r#type, Some(MetricType::Untyped.into()));
}

#[test]
fn values_and_timestamps() {
    let value = |token: &str| parse(format!("a {token}\n"))[0].metric[0].untyped.unwrap().value();
    for (token, expected) in [
        ("+1", 1.0),
        (".5", 0.5),
        ("1.", 1.0),
        ("1E3", 1000.0),
        ("Inf", f64::INFINITY),
        ("+Inf", f64::INFINITY),
        ("-inf", f64::NEG_INFINITY),
        ("INFINITY", f64::INFINITY),
        ("1e-400", 0.0),
    ] {
        assert_eq!(value(token).to_bits(), expected.to_bits(), "{token}");
    }
    assert!(value("NaN").is_nan() && value("nan").is_nan());
    assert!(value("-0").is_sign_negative());
    for token in ["-NaN", "+NaN", "0x1", "0x1p3", "1_000", "0b1", "1e400", "1,0", "é"] {
        let expected = format!("expected float as value, got \"{token}\"");
        check_errors(&[(&format!("a {token}\n"), &expected)], &rules());
    }
    for (token, timestamp_ms) in [("5", 5), ("+5", 5), ("-5", -5), ("0", 0)] {
        let families = parse(format!("a 1 {token}\n"));
        assert_eq!(families[0].metric[0].timestamp_ms, Some(timestamp_ms));
    }
}

#[test]
fn summaries() {
    for (lines, samples) in [
        (
            "s{quantile=\"0.9\",k=\"v\"} 3\ns{k=\"v\",quantile=\"0.5\"} 1\ns_sum{k=\"v\"} 9\n\
             s_count{k=\"v\"} 4\n",
            "s{k=\"v\",quantile=\"0.9\"} 3\ns{k=\"v\",quantile=\"0.5\"} 1\ns_sum{k=\"v\"} 9\n\
             s_count{k=\"v\"} 4",
        ),
        // Labels in any order; the last sum wins; quantiles keep their order.
        (
            "s{a=\"1\",b=\"2\",quantile=\"1\"} 1\nb 1\ns_sum{b=\"2\",a=\"1\"} 2\n\
             s{b=\"2\",quantile=\"1\",a=\"1\"} 1\ns_sum{a=\"1\",b=\"2\"} 3\n",
            "s{a=\"1\",b=\"2\",quantile=\"1\"} 1\ns{a=\"1\",b=\"2\",quantile=\"1\"} 1\n\
             s_sum{a=\"1\",b=\"2\"} 3\ns_count{a=\"1\",b=\"2\"} 0\nb 1",
        ),
        ("s_sum{quantile=\"1\"} 2\ns_count{quantile=\"1\"} 3\n", "s_sum 2\ns_count 3"),
        ("s 4\n", "s_sum 0\ns_count 0"),
        ("s{quantile=\"NaN\"} 4\n", "s_sum 0\ns_count 0"),
        ("s{quantile=\"1\",quantile=\"2\"} 4\n", "s{quantile=\"2\"} 4\ns_sum 0\ns_count 0"),
        ("s_bucket{le=\"1\"} 4\ns_sum 1\n", "s_sum 1\ns_count 0\ns_bucket{le=\"1\"} 4"),
        ("s_count 4.7\n", "s_sum 0\ns_count 4"),
        ("s_count -4\n", "s_sum 0\ns_count 1.8446744073709552e+19"),
        ("s_count NaN\n", "s_sum 0\ns_count 0"),
        ("s_count +Inf\n", "s_sum 0\ns_count 1.8446744073709552e+19"),
        ("s_count -1e30\n", "s_sum 0\ns_count 9.223372036854776e+18"),
        ("{\"s\",quantile=\"1\"} 4\n", "s{quantile=\"1\"} 4\ns_sum 0\ns_count 0"),
        ("{quantile=\"1\",s} 4\n", "s{quantile=\"1\"} 4\ns_sum 0\ns_count 0"),
        (
            "s_count{a=\"\"} 1\ns_count 2\n",
            "s_sum{a=\"\"} 0\ns_count{a=\"\"} 1\ns_sum 0\ns_count 2",
        ),
    ] {
        check_samples(format!("# TYPE s summary\n{lines}"), samples);
    }
    for (line, message) in [
        ("s{quantile=\"x\"} 1", "expected float as value for 'quantile' label, got \"x\""),
        ("s_sum{quantile=\"\"} 1", "expected float as value for 'quantile' label, got \"\""),
        ("{quantile=\"x\",s} 1", "expected float as value for 'quantile' label, got \"x\""),
    ] {
        let message = format!("2: {message}");
        check_errors(&[(&format!("# TYPE s summary\n{line}\n"), &message)], &rules());
    }
}

#[test]
fn suffixes_belong_to_a_family_only_if_its_type_came_first() {
    for (body, samples) in [
        ("s_sum 1\n# TYPE s summary\ns_sum 2\ns_count 1\n", "s_sum 1\ns_sum 2\ns_sum 0\ns_count 1"),
        ("# HELP s_sum x\n# TYPE s summary\ns_sum 2\n", "# HELP s_sum x\ns_sum 2"),
        ("# TYPE s gauge\ns_sum 2\n", "s_sum 2"),
        ("# TYPE s summary\n# HELP s_count x\ns_count 2\n", "# HELP s x\ns_sum 0\ns_count 2"),
        ("_sum 1\n_count 2\n", "_sum 1\n_count 2"),
    ] {
        check_samples(body, samples);
    }
}

#[test]
fn histograms() {
    for kind in ["histogram", "gaugehistogram"] {
        for (lines, samples) in [
            (
                "h_bucket{le=\"1\"} 1\nh_bucket{le=\"+Inf\"} 2\nh_sum 3\nh_count 2\n",
                "h_bucket{le=\"1\"} 1\nh_bucket{le=\"+Inf\"} 2\nh_sum 3\nh_count 2",
            ),
            (
                "h_bucket{k=\"b\",le=\"1\"} 1\nh_bucket{k=\"a\",le=\"1\"} 2\nh_sum{k=\"b\",le=\"9\"} 3\n",
                "h_bucket{k=\"b\",le=\"1\"} 1\nh_bucket{k=\"b\",le=\"+Inf\"} 0\nh_sum{k=\"b\"} 3\n\
                 h_count{k=\"b\"} 0\nh_bucket{k=\"a\",le=\"1\"} 2\nh_bucket{k=\"a\",le=\"+Inf\"} 0\n\
                 h_sum{k=\"a\"} 0\nh_count{k=\"a\"} 0",
            ),
            ("h 5\n", "h_bucket{le=\"+Inf\"} 0\nh_sum 0\nh_count 0"),
            (
                "h{le=\"1\"} 5\n",
                "h_bucket{le=\"1\"} 5\nh_bucket{le=\"+Inf\"} 0\nh_sum 0\nh_count 0",
            ),
            ("h_bucket{le=\"NaN\"} 5\n", "h_bucket{le=\"+Inf\"} 0\nh_sum 0\nh_count 0"),
            // One fraction makes all counts of the metric floats.
            (
                "h_bucket{le=\"1\"} 1\nh_bucket{le=\"2\"} 1.5\nh_count 2\n",
                "h_bucket{le=\"1\"} 1\nh_bucket{le=\"2\"} 1.5\nh_bucket{le=\"+Inf\"} 2\nh_sum 0\nh_count 2",
            ),
            ("h_count -0\n", "h_bucket{le=\"+Inf\"} 0\nh_sum 0\nh_count 0"),
            ("h_count 1e30\n", "h_bucket{le=\"+Inf\"} 1e+30\nh_sum 0\nh_count 1e+30"),
        ] {
            check_samples(format!("# TYPE h {kind}\n{lines}"), samples);
        }
        for (line, message) in [
            ("h_bucket{le=\"1\"} -1", "negative bucket population for histogram \"h\""),
            ("h_bucket{le=\"1\"} -0.5 x", "negative bucket population for histogram \"h\""),
            ("h_count -Inf", "negative count for histogram \"h\""),
            ("h_bucket{le=\"x\"} 1", "expected float as value for 'le' label, got \"x\""),
        ] {
            let message = format!("2: {message}");
            check_errors(&[(&format!("# TYPE h {kind}\n{line}\n"), &message)], &rules());
        }
    }
}

#[test]
fn float_histograms_hold_floats_only() {
    let families =
        parse("# TYPE h histogram\nh_bucket{le=\"1\"} 1\nh_count 1.5\nh_count{a=\"b\"} 1\n");
    let histograms: Vec<_> =
        families[0].metric.iter().filter_map(|metric| metric.histogram.as_ref()).collect();
    assert_eq!(histograms[0].sample_count, None);
    assert_eq!(histograms[0].sample_count_float, Some(1.5));
    assert_eq!(histograms[0].bucket[0].cumulative_count, None);
    assert_eq!(histograms[0].bucket[0].cumulative_count_float, Some(1.0));
    assert_eq!(histograms[1].sample_count, Some(1));
    assert_eq!(histograms[1].sample_count_float, None);
}

#[test]
fn many_families_and_metrics_stay_distinct() {
    let mut body = String::new();
    for round in 0..2 {
        for index in 0..500 {
            if round == 0 {
                writeln!(body, "# TYPE h{index} histogram").unwrap();
            }
            writeln!(body, "h{index}_count{{n=\"{round}\"}} {index}").unwrap();
            writeln!(body, "h0_bucket{{le=\"1\",a=\"{index}\",b=\"x\"}} {index}").unwrap();
        }
    }
    let families = parse(&body);
    assert_eq!(families.len(), 500);
    assert_eq!(families[0].metric.len(), 502);
    assert!(families[1..].iter().all(|family| family.metric.len() == 2));
    let buckets =
        |metric: &Metric| metric.histogram.as_ref().map_or(0, |histogram| histogram.bucket.len());
    assert_eq!(families[0].metric.iter().map(buckets).sum::<usize>(), 1000);
    assert_eq!(families[0].metric[1].label, [label("a", "0"), label("b", "x")]);
}

//! `OpenMetrics` types, suffixes, exemplars, escapes and timestamps.

use prost_types::Timestamp;

use super::*;
use crate::exposition::testing::label;

const WITH_FLAG: ParseOptions = ParseOptions { openmetrics: true, ..NO_FLAG };
const NO_FLAG: ParseOptions =
    ParseOptions { openmetrics: false, strip_timestamps: false, from_powershell: false };

struct ParsedText {
    families: Vec<MetricFamily>,
    warnings: Vec<String>,
}

fn parse_with(options: ParseOptions, body: &str) -> ParsedText {
    let texts = Bump::new();
    let parsed = parse_text_metered(body.as_bytes(), &texts, &rules(), options, &mut |_| true)
        .unwrap_or_else(|failure| panic!("{body:?}: {}", failure.error));
    ParsedText {
        warnings: parsed.alterations.warnings().collect(),
        families: parsed.into_messages(),
    }
}

/// Checks what each body renders to, and that it causes no warning.
fn check(options: ParseOptions, rows: &[(&str, &str)]) {
    for (body, expected) in rows {
        let ParsedText { families, warnings } = parse_with(options, body);
        assert_eq!((&*rendered(&families), warnings), (*expected, vec![]), "{body:?}");
    }
}

#[test]
fn syntax_that_the_text_format_rejects_needs_no_flag() {
    let rows = [
        (
            "# TYPE b info\n# HELP b h\nb_info{v=\"1\"} 1\n",
            "# HELP b_info h\n# TYPE b_info gauge\nb_info{v=\"1\"} 1\n",
        ),
        ("# TYPE b_info info\nb_info 1\n", "# TYPE b_info gauge\nb_info 1\n"),
        ("# TYPE b gauge\nb_info 1\n", "# TYPE b_info untyped\nb_info 1\n"),
        ("# TYPE s stateset\ns{s=\"up\"} 1\n", "# TYPE s gauge\ns{s=\"up\"} 1\n"),
        ("# TYPE u unknown\n# UNIT u x\nu 1\n# EOF", "# TYPE u untyped\nu 1\n"),
        ("# EOF", ""),
        (
            "# HELP a \\t\\\na{b=\"\\z\\n\"} 1\n# EOF\n",
            "# HELP a \\\\t\\\\\n# TYPE a untyped\na{b=\"\\\\z\\n\"} 1\n",
        ),
        ("a 1 1.5\n# EOF\n", "# TYPE a untyped\na 1 1500\n"),
    ];
    check(NO_FLAG, &rows);
    check(WITH_FLAG, &rows);
}

#[test]
fn the_flag_joins_samples_to_their_family() {
    check(
        WITH_FLAG,
        &[
            (
                "# HELP a h\n# TYPE a counter\na_total 3\na_created 17\n",
                "# HELP a_total h\n# TYPE a_total counter\na_total 3\n",
            ),
            (
                "# TYPE a counter\na_total{b=\"1\"} 1\n# TYPE a counter\n{\"a_total\"} 2\n",
                "# TYPE a_total counter\na_total{b=\"1\"} 1\na_total 2\n",
            ),
            (
                "# TYPE g gaugehistogram\ng_bucket{le=\"+Inf\"} 3\ng_gcount 3\ng_gsum -2\n",
                "# TYPE g histogram\ng_bucket{le=\"+Inf\"} 3\ng_sum -2\ng_count 3\n",
            ),
            // A timestamp does not vanish with its line.
            (
                "# TYPE a counter\na_total 3\na_created 1 5\n",
                "# TYPE a_total counter\na_total 3 5\n",
            ),
        ],
    );
}

#[test]
fn the_flag_keeps_samples_that_belong_to_no_series() {
    let bodies = [
        "# TYPE a counter\na 1\n",
        "# TYPE a_total counter\na_total 1\n# TYPE a_created gauge\na_created 1\n",
        "# TYPE a summary\na_sum 1\na_count 1\n# TYPE a_created gauge\na_created 1\n",
        "# TYPE a summary\na_sum 1\na_count 1\n# TYPE a_created untyped\na_created{b=\"c\"} 1\n",
        "# TYPE a summary\na_sum 1\na_count 1\n# TYPE a_created untyped\na_created NaN\n",
        "# TYPE a gauge\na 1\n# TYPE a_created untyped\na_created 1\n",
    ];
    check(WITH_FLAG, &bodies.map(|body| (body, body)));
}

#[test]
fn created_times_reach_the_series_with_their_labels() {
    let body = "# TYPE a counter\na_created{c=\"2\",b=\"1\"} 1700000000.123\na_total 1\n\
                a_total{b=\"1\",c=\"2\"} 1\n# TYPE s summary\ns_count 1\ns_created -0.25\n\
                # TYPE h histogram\nh_count 1\nh_created 16.9999999\n";
    let [a, s, h] = &*parse_with(WITH_FLAG, body).families else { panic!("other families") };
    let at = |seconds, nanos| Some(Timestamp { seconds, nanos });
    let counters = a.metric.iter().map(|it| it.counter.as_ref().unwrap().created_timestamp);
    assert_eq!(counters.collect::<Vec<_>>(), [None, at(1_700_000_000, 123_000_000)]);
    assert_eq!(s.metric[0].summary.as_ref().unwrap().created_timestamp, at(-1, 750_000_000));
    assert_eq!(h.metric[0].histogram.as_ref().unwrap().created_timestamp, at(17, 0));
}

#[test]
fn without_the_flag_samples_stay_untyped_with_a_warning() {
    for (body, name) in [
        ("# TYPE a counter\na_total 3\na_created 1\n", "a_total"),
        ("# TYPE g gaugehistogram\ng_gsum 3\n", "g_gsum"),
    ] {
        let ParsedText { families, warnings } = parse_with(NO_FLAG, body);
        assert!(families.iter().all(|family| family.r#type() == MetricType::Untyped), "{body}");
        let [warning] = &*warnings else { panic!("{warnings:?}") };
        assert!(warning.contains(name) && warning.contains("--push.openmetrics"), "{warning}");
    }
    let body = "# TYPE other counter\nother 1\n# TYPE a_total untyped\na_total 2\n";
    check(NO_FLAG, &[(body, body)]);
}

#[test]
fn exemplars_of_counters_and_buckets_are_stored() {
    let body = "# TYPE c counter\nc{a=\" # {\"} 1 5 # {id=\"x\",le=\"y\"} 0.5 1.25\n\
                # TYPE h histogram\nh_bucket{le=\"1\"} 1 # {} 2\nh_bucket{le=\"+Inf\"} 1\n\
                h_sum 1\nh_count 1\n";
    let ParsedText { families, warnings } = parse_with(NO_FLAG, body);
    assert_eq!(warnings, [""; 0]);
    let counter = &families[0].metric[0];
    assert_eq!((&*counter.label, counter.timestamp_ms), (&[label("a", " # {")][..], Some(5)));
    let exemplar = counter.counter.as_ref().unwrap().exemplar.as_ref().unwrap();
    assert_eq!(exemplar.label, [label("id", "x"), label("le", "y")]);
    assert_eq!(exemplar.value, Some(0.5));
    assert_eq!(exemplar.timestamp, Some(Timestamp { seconds: 1, nanos: 250_000_000 }));
    let buckets = &families[1].metric[0].histogram.as_ref().unwrap().bucket;
    let values: Vec<_> = buckets.iter().map(|it| it.exemplar.as_ref()?.value).collect();
    assert_eq!(values, [Some(2.0), None]);
}

#[test]
fn other_exemplars_are_dropped_with_a_warning() {
    let long =
        |characters| format!("# TYPE a counter\na 1 # {{b=\"{}\"}} 1\n", "é".repeat(characters));
    assert_eq!(parse_with(NO_FLAG, &long(127)).warnings, [""; 0]);
    for (body, expected) in [
        ("a 1 # {} 1\nb 1 # {} 1\n", "\"a\", \"b\": an exemplar is dropped"),
        ("# TYPE a histogram\na_bucket{le=\"1\"} 1\na_count 1 # {} 1\n", "only counters"),
        ("# TYPE a summary\na{quantile=\"1\"} 1 # {} 1\n", "only counters"),
        ("# TYPE a counter\na 1 # {} 1 1700000000000\n", "not in Unix seconds"),
        (long(128).as_str(), "exceed 128 characters"),
    ] {
        let ParsedText { families, warnings } = parse_with(WITH_FLAG, body);
        assert!(warnings.iter().any(|warning| warning.contains(expected)), "{body}: {warnings:?}");
        assert!(!format!("{families:?}").contains("Exemplar"), "{body}");
    }
}

#[test]
fn rejected_lines() {
    check_errors(
        &[
            ("a 1 # {}\n", r#"expected float as exemplar value, got """#),
            ("a 1 # {} 1 x\n", r#"expected float as exemplar timestamp, got "x""#),
            ("a 1 # {} 1 1 1\n", r#"spurious string after exemplar: "1""#),
            ("a 1 # {b} 1\n", "invalid label in an exemplar of metric \"a\""),
            ("a 1 # {b=\"1\",b=\"2\"} 1\n", "duplicate label names for metric \"a\""),
            ("a 1 # {} 1", "unexpected end of input stream"),
            ("a 1 NaN\n# EOF\n", r#"expected integer as timestamp, got "NaN""#),
            ("a 1\n# EO", "2: unexpected end of input stream"),
        ],
        &rules(),
    );
    let limited = ParseRules { series_max: 1, ..rules() };
    let labels: Vec<_> = (0..16).map(|n| format!("l{n}=\"\"")).collect();
    let error = error_text(format!("a 1 # {{{}}} 1\n", labels.join(",")), &limited);
    assert!(error.contains("--limits.series-per-push"), "{error}");
}

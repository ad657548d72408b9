//! The stored results of additions. Unit tests cover the arithmetic in depth.

use super::{assert_response, groups, push, samples, send};
use crate::harness::process::{Server, WAIT_TIMEOUT};
use crate::harness::{eventually, proto};

/// The type, the stored and the pushed samples, and the result; `None` for 400. `M` is the name.
type Row = (&'static str, &'static str, &'static str, Option<&'static str>);

const ROWS: &[Row] = &[
    ("counter", "M 5", "M 2", Some("M 7")),
    ("counter", "", "M 0", Some("M 0")),
    ("counter", "M 5", "M -1", None),
    ("counter", "M 5", "M NaN", None),
    ("counter", "M 5", "M +Inf", None),
    ("counter", "M 1e+308", "M 1e308", None),
    ("counter", "M 5", "M 1; M{a=\"b\"} -1", None),
    ("untyped", "M 5", "M -2", Some("M 3")),
    ("untyped", "M 5", "M NaN", None),
    ("gauge", "M 5", "M NaN", Some("M NaN")),
    ("gauge", "M 5", "M{clearmode=\"sum\"} -2", Some("M 3")),
    ("gauge", "M 5", "M{clearmode=\"aggregate\"} -2", Some("M 3")),
    ("gauge", "M 5", "M{clearmode=\"min\"} 2", Some("M 2")),
    ("gauge", "M 5", "M{clearmode=\"max\"} 2", Some("M 5")),
    ("gauge", "M 5", "M{clearmode=\"max\"} +Inf", None),
    ("counter", "M 5", "M{clearmode=\"replace\"} 2", Some("M 2")),
    ("gauge", "M{n=\"1\"} 1", "M{n=\"2\",clearmode=\"family\"} 1", Some("M{n=\"2\"} 1")),
    ("gauge", "M{n=\"1\"} 1", "M{n=\"2\",clearmode=\"info\"} 1", Some("M{n=\"2\"} 1")),
    ("gauge", "M 5", "M{clearmode=\"mean5m\"} 2", None),
    ("gauge", "M 5", "M{clearmode=\"sum\"} 2; M 2", None),
    (
        "summary",
        "M_sum 3; M_count 2",
        "M{quantile=\"0.5\"} 4; M_sum 4; M_count 1",
        Some("M_sum 7; M_count 3"),
    ),
    ("summary", "M_sum 3; M_count 2", "M_sum -4; M_count 1", Some("M_sum -1; M_count 3")),
    ("summary", "M_sum 3; M_count 2", "M_sum NaN; M_count 1", None),
    (
        "histogram",
        r#"M_bucket{le="1"} 4; M_bucket{le="5"} 6; M_bucket{le="+Inf"} 6; M_sum 8; M_count 6"#,
        r#"M_bucket{le="5"} 2; M_bucket{le="2"} 1; M_bucket{le="+Inf"} 3; M_sum 12; M_count 3"#,
        Some(
            "M_bucket{le=\"1\"} 4; M_bucket{le=\"2\"} 5; M_bucket{le=\"5\"} 8; \
             M_bucket{le=\"+Inf\"} 9; M_sum 20; M_count 9",
        ),
    ),
    ("histogram", "", r#"M_bucket{le="1"} 2; M_bucket{le="+Inf"} 1; M_sum 1; M_count 1"#, None),
    ("histogram", "", r#"M_bucket{le="+Inf"} 2; M_sum 1; M_count 1"#, None),
    ("histogram", "", r#"M_bucket{le="NaN"} 1; M_bucket{le="+Inf"} 1; M_sum 1; M_count 1"#, None),
    ("histogram", "", r#"M_bucket 1; M_bucket{le="+Inf"} 1; M_sum 1; M_count 1"#, None),
    (
        "summary",
        "M_sum 3; M_count 2",
        r#"M{quantile="0.5",clearmode="replace"} 4; M_sum{clearmode="replace"} 4; M_count{clearmode="replace"} 1"#,
        Some("M_sum 4; M_count 1"),
    ),
    ("summary", "", r#"M{quantile="NaN"} 1; M_sum 1; M_count 1"#, Some("M_sum 1; M_count 1")),
];

#[test]
fn each_type_has_its_rule() {
    let gate = Server::start(&[]);
    for (number, (kind, stored, pushed, result)) in ROWS.iter().enumerate() {
        let job = format!("m{number}");
        let named = |samples: &str| samples.replace('M', &job);
        let body =
            |samples| format!("# TYPE {job} {kind}\n{}\n", named(samples).replace("; ", "\n"));
        let line = format!("PUT /add/metrics/job/{job}");
        push(&gate, &line, &body(stored));
        let response = send(&gate, &line, &[], body(pushed));
        let status = if result.is_some() { 200 } else { 400 };
        assert_eq!(response.status, status, "{kind} {pushed}: {}", response.text());
        assert_eq!(samples(&gate, &job), named(result.unwrap_or(stored)), "{kind} {pushed}");
        assert_eq!(groups(&gate, &job)[0]["last_push_successful"], result.is_some(), "{pushed}");
    }

    // An invalid series of an ordinary group starts from zero.
    push(&gate, "PUT /metrics/job/j", "# TYPE c counter\nc{i=\"1\"} NaN\nc{i=\"2\"} 5\n");
    for _retry in 0..2 {
        let body = "# TYPE c counter\nc{i=\"1\"} 1\nc{i=\"2\"} 1\n";
        let response = send(&gate, "PUT /add/metrics/job/j", &[("Idempotency-Key", "k")], body);
        assert_response(&response, 200, "warning: metric \"c\" restarts from zero");
    }
    assert_eq!(samples(&gate, "j"), r#"c{i="1"} 1; c{i="2"} 6"#);

    let python = "# TYPE p_total counter\np_total 1\n# TYPE p_created gauge\np_created 1.7e9\n";
    push(&gate, "PUT /add/metrics/job/python", python);
    push(&gate, "PUT /sum/1-a/metrics/job/python", python);
    assert_eq!(samples(&gate, "python"), "p_total 2");
}

#[test]
fn native_histograms_are_merged_at_the_lower_schema() {
    const PROTOBUF: &str = "application/vnd.google.protobuf; proto=io.prometheus.client.MetricFamily; encoding=delimited";
    let gate = Server::start(&[]);
    // At schema 0, index 2 is (2, 4], which has the indexes 3 and 4 of schema 1.
    for (schema, index) in [(1, 3), (0, 2), (1, 4)] {
        let body = proto::delimited(&format!(
            "name:\"h\" type:HISTOGRAM metric:{{histogram:{{sample_count:1 sample_sum:3 \
             schema:{schema} positive_span:{{offset:{index} length:1}} positive_delta:1}}}}"
        ));
        let response = send(&gate, "PUT /add/metrics/job/j", &[("Content-Type", PROTOBUF)], body);
        assert_response(&response, 200, "");
    }
    let json = gate.send("GET", "/api/v1/metrics", "");
    assert_response(&json, 200, r#""buckets":[[0,"2","4","3"]]"#);
    let classic =
        "# TYPE h histogram\nh_bucket{le=\"1\"} 1\nh_bucket{le=\"+Inf\"} 1\nh_sum 1\nh_count 1\n";
    assert_response(&gate.send("PUT", "/add/metrics/job/j", classic), 400, "");
}

#[test]
fn a_busy_group_drops_the_series_that_outlive_its_ttl() {
    let gate = Server::start(&[]);
    let add = |ttl, body| {
        let response = send(&gate, "PUT /add/metrics/job/j", &[("X-Pushgateway-TTL", ttl)], body);
        assert_response(&response, 200, "");
    };
    add("1h", "m{i=\"old\"} 5\nother 1\n");
    eventually(WAIT_TIMEOUT, "the old series to expire", || {
        add("1s", "m{i=\"busy\"} 0\n");
        (samples(&gate, "j") == r#"m{i="busy"} 0"#).then_some(())
    });
    add("1h", "m{i=\"old\"} 1\n");
    assert!(samples(&gate, "j").ends_with(r#"m{i="old"} 1"#));
}

#[test]
fn every_value_is_added_or_has_a_warning() {
    let gate = Server::start(&["--add.gauges=sum"]);
    for (body, twice, warning) in [
        ("# TYPE batch_job_success counter; batch_job_success 1", "batch_job_success 2", ""),
        (
            r#"# TYPE D histogram; D_bucket{le="+Inf"} 1; D_sum 4; D_count 1"#,
            r#"D_bucket{le="+Inf"} 2; D_sum 8; D_count 2"#,
            "",
        ),
        ("# TYPE D summary; D_sum 4; D_count 1", "D_sum 8; D_count 2", ""),
        ("# TYPE D gauge; D 4", "D 4", "replaced instead of added"),
        ("D 4", "D 4", "replaced instead of added"),
        ("push_overdue 1", "", "replaced instead of added"),
        ("push_failure_time_seconds 1", "", "the gateway sets it"),
        (
            r#"# TYPE g gauge; g NaN; g{n="1"} 1; g{n="2"} -Inf; u 1"#,
            r#"g{n="1"} 2; u 2"#,
            "skipped",
        ),
        ("# TYPE g gauge; g +Inf", "", "skipped"),
        ("# TYPE x counter; x 1; # TYPE x_created gauge; x_created 3", "x 2; x_created 6", ""),
        (r#"a{x=""} 1; a{y="1"} 2"#, r#"a{x=""} 2; a{y="1"} 4"#, ""),
    ] {
        let [body, twice] = [body, twice].map(|it| it.replace('D', "batch_job_duration_seconds"));
        for _ in 0..2 {
            let response =
                gate.send("PUT", "/add/metrics/job/j", &(body.replace("; ", "\n") + "\n"));
            assert_response(&response, 200, warning);
            assert_eq!(response.body.is_empty(), warning.is_empty(), "{body}");
        }
        assert_eq!(samples(&gate, "j"), twice);
        assert_eq!(gate.send("DELETE", "/metrics/job/j", "").status, 202);
    }
    push(&gate, "PUT /add/metrics/job/j", "a{x=\"\"} 1\n");
    for body in ["a 1\n", "b 1\nb{x=\"\"} 1\n"] {
        assert_response(&gate.send("PUT", "/add/metrics/job/j", body), 200, "empty labels");
    }
}

#[test]
fn set_deletes_one_metric() {
    const DELETE: &str = "c{clearmode=\"delete\"} 0\n";
    let gate = Server::start(&[]);
    push(&gate, "PUT /add/metrics/job/j", "# TYPE c counter\nc 1\nc{n=\"1\"} 1\nd 1\nkept 9\n");
    for (mode, body, status, part) in [
        ("add", DELETE, 400, "only /set"),
        ("sum/1-a", DELETE, 400, "only /set"),
        ("set", &format!("{DELETE}c{{n=\"1\"}} 5\n"), 400, "send two pushes"),
        ("set", "d{n=\"1\",clearmode=\"delete\"} 0\n", 200, "whatever their labels"),
        ("set", "d{clearmode=\"delete\"} 0\n", 200, "was not deleted"),
    ] {
        assert_response(&gate.send("PUT", &format!("/{mode}/metrics/job/j"), body), status, part);
    }
    push(&gate, "PUT /set/metrics/job/j", &format!("{DELETE}new 1\n"));
    assert_eq!(samples(&gate, "j"), "kept 9; new 1");
}

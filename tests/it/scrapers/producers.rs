//! Bodies as real producers send them.

use super::{PROTOBUF, Push, TEXT, compare};
use crate::harness::process::Server;
use crate::harness::proto;

const DROPPED: &str = "a sample is dropped";
const MOVED: &str = "stored as another series";
const INCOMPLETE: &str = "a series is incomplete";

/// Type, sample lines and a part of the expected warning. `@` is the name, and `|` ends a line.
const TEXTS: &[(&str, &str, &str)] = &[
    ("histogram", r#"@{quantile="0.5"} 0.375|@_bucket{le="+Inf"} 2|@_sum 1|@_count 2"#, DROPPED),
    ("histogram", "@ 0.375", DROPPED),
    ("summary", "@ 0.375|@_sum 1|@_count 2", DROPPED),
    ("summary", r#"@{quantile="NaN"} 4|@_sum 1|@_count 2"#, DROPPED),
    ("histogram", r#"@_bucket 1|@_bucket{le="+Inf"} 2|@_sum 1|@_count 2"#, DROPPED),
    ("histogram", r#"@{le="+Inf"} 2|@_sum 1|@_count 2"#, MOVED),
    ("summary", r#"@_sum{quantile="0.5"} 1|@_count 2"#, MOVED),
    ("summary", "@_sum 1|@_sum 3|@_count 2", "is repeated"),
    ("histogram", r#"@_bucket{le="+Inf"} 2|@_sum 1|@_count 2|@_count 3"#, "is repeated"),
    ("summary", "@_sum 1|@_count 4.7", "_count is changed"),
    ("summary", "@_sum 1|@_count -4", "_count is changed"),
    ("summary", "@_sum 1|@_count NaN", "_count is changed"),
    ("summary", r#"@{quantile="0.5"} 1"#, INCOMPLETE),
    ("summary", "@_sum 1", INCOMPLETE),
    ("histogram", r#"@_bucket{le="1"} 1|@_sum 1|@_count 2"#, INCOMPLETE),
    ("histogram", r#"@_bucket{le="+Inf"} 2|@_count 2"#, INCOMPLETE),
    ("histogram", r#"@_bucket{le="+Inf"} 2|@_sum 1"#, INCOMPLETE),
    ("summary", r#"@_sum{a="1"} 1|@_sum{a="2"} 2|@_count{a="1"} 3|@_count{a="2"} 4"#, ""),
    (
        "histogram",
        r#"@_bucket{le="1.0"} 0.5|@_bucket{le="+Inf"} 2|@_sum NaN|@_count 2.5"#,
        "cumulative",
    ),
];

/// Buckets that are sorted as strings.
const UNSORTED: &str =
    r#"@_bucket{le="+Inf"} 9|@_bucket{le="16"} 5|@_bucket{le="4"} 1|@_sum 90|@_count 9"#;
const CLASSIC: &str = r#"@_bucket{le="1"} 1|@_bucket{le="+Inf"} 1|@_sum 1|@_count 1"#;
/// The default histogram of the Java client has both kinds of buckets.
const JAVA: &str = "type:HISTOGRAM metric:{histogram:{sample_count:1 sample_sum:1 \
    bucket:{cumulative_count:1 upper_bound:1} schema:5 positive_span:{length:1} positive_delta:1}}";

/// Families, which `|` separates, and a part of the expected warning.
const MESSAGES: &[(&str, &str)] = &[
    (
        "type:GAUGE metric:{gauge:{value:1}}|type:GAUGE metric:{gauge:{value:2}}",
        "repeats this family",
    ),
    ("type:GAUGE metric:{gauge:{value:1} counter:{value:2}}", "another type"),
    // Some encoders omit zeros.
    ("type:SUMMARY metric:{summary:{}}", ""),
    ("type:HISTOGRAM metric:{histogram:{bucket:{}}}", ""),
];

/// Prometheus adds the offsets around an empty span, which overflows.
const FAR_SPANS: &str = "type:HISTOGRAM metric:{histogram:{sample_count:2 \
    positive_span:{offset:-2147483647 length:1} positive_span:{offset:2147483638} \
    positive_span:{offset:2147483638 length:1} positive_delta:1 positive_delta:0}}";

fn text(job: &str, name: &str, kind: &str, lines: &str) -> Push {
    let body = format!("# TYPE @ {kind}|{lines}|").replace('@', name).replace('|', "\n");
    Push { job: job.to_owned(), media: TEXT, served: Some(body.clone().into()), body: body.into() }
}

fn protobuf(job: &str, name: &str, families: &str) -> Push {
    let encode = |family| proto::delimited(&format!("name:\"{name}\" {family}"));
    let body: Vec<u8> = families.split('|').flat_map(encode).collect();
    Push { job: job.to_owned(), media: PROTOBUF, served: Some(body.clone()), body }
}

/// Checks that each push gets a warning with its job's name and this text, or none. Then compares.
fn check(cases: Vec<(Push, &str)>) {
    let gateway = Server::start(&[]);
    let send = |(push, warning): (Push, &str)| {
        let response = push.send(&gateway);
        let (text, start) = (response.text(), format!("warning: \"{}\": ", push.job));
        let is_found = text.lines().any(|line| line.starts_with(&start) && line.contains(warning));
        let is_expected = if warning.is_empty() { text.is_empty() } else { is_found };
        assert!(response.status == 200 && is_expected, "{}: {text:?}, not {warning:?}", push.job);
        (push, text)
    };
    compare(&gateway, &cases.into_iter().map(send).collect::<Vec<_>>());
}

#[test]
#[ignore = "slow"]
fn an_altered_value_gets_a_warning_that_names_the_metric() {
    let mut cases = Vec::new();
    for (kind, lines, warning) in TEXTS {
        let name = format!("m{}", cases.len());
        cases.push((text(&name, &name, kind, lines), *warning));
    }
    for (families, warning) in MESSAGES {
        let name = format!("m{}", cases.len());
        cases.push((protobuf(&name, &name, families), *warning));
    }
    let time = text("push_time_seconds", "push_time_seconds", "gauge", "@ 1");
    cases.push((Push { served: None, ..time }, "the gateway sets it"));
    cases.push((Push { served: None, ..protobuf("far", "far", FAR_SPANS) }, "overflow"));
    check(cases);
}

#[test]
#[ignore = "slow"]
fn native_and_classic_histograms_share_a_name() {
    check(vec![
        (protobuf("a", "native_first", JAVA), ""),
        (text("b", "native_first", "histogram", CLASSIC), ""),
        (text("c", "classic_first", "histogram", CLASSIC), ""),
        (protobuf("d", "classic_first", JAVA), ""),
    ]);
}

#[test]
#[ignore = "slow"]
fn buckets_after_infinity_are_kept() {
    // In enough groups, a family is rendered in chunks.
    let names = std::iter::repeat_n("large", 20).chain(["small"]).enumerate();
    check(
        names
            .map(|(at, name)| (text(&format!("j{at}"), name, "histogram", UNSORTED), ""))
            .collect(),
    );
}

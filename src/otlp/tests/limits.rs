//! Limits apply before memory is spent, and small requests cannot grow into large results.

use super::*;
use crate::exposition::wire::put_delimited;
use crate::instrument::peak_memory::measure;
use crate::limits::{OTLP_ATTRIBUTE_DEPTH_MAX, OTLP_RESOURCES_MAX};

/// Wraps a message in the fields with these numbers, the outermost first.
fn nested(path: &[u8], message: Vec<u8>) -> Vec<u8> {
    path.iter().rev().fold(message, |inner, number| {
        let mut outer = vec![number << 3 | 2];
        put_delimited(&mut outer, &inner);
        outer
    })
}

/// `count` empty messages in the last field of `path`.
fn repeated(path: &[u8], count: usize) -> Vec<u8> {
    let (last, outer) = path.split_last().unwrap();
    nested(outer, [last << 3 | 2, 0].repeat(count))
}

fn small_options() -> Options {
    let mut options = options();
    options.rules = ParseRules {
        utf8_names: false,
        series_max: 100,
        buckets_max: 10,
        labels_max: 4,
        name_bytes_max: 20,
        value_bytes_max: 30,
    };
    options
}

#[track_caller]
fn assert_over_limit(result: Result<Vec<Resource>, ParseError>, expected: &str) {
    match result {
        Err(ParseError::TooLarge(text)) => assert!(text.contains(expected), "{text}"),
        other => panic!("not over the limit: {:?}", other.map(|it| it.len())),
    }
}

#[test]
fn too_many_elements_are_rejected_before_they_are_decoded() {
    let options = small_options();
    for (body, expected) in [
        (repeated(&[1], OTLP_RESOURCES_MAX + 1), "resources"),
        (repeated(&[1, 2, 2, 5, 1], 101), "--limits.series-per-push"),
        (repeated(&[1, 2, 2, 10, 1], 10_000), "--limits.series-per-push"),
        (repeated(&[1, 2, 2, 11, 1, 6], 1601), "buckets and quantiles"),
        (repeated(&[1, 2, 2, 7, 1, 5], 1601), "buckets and quantiles"),
        (nested(&[1, 2, 2, 9, 1, 6], vec![0; 8 * 1601]), "buckets and quantiles"),
        (nested(&[1, 2, 2, 10, 1, 8, 2], vec![0; 1601]), "buckets and quantiles"),
        (repeated(&[1, 2, 2], 1 << 21), "decode to more than"),
    ] {
        let (result, memory) =
            measure(|| translate(&body, Encoding::Protobuf, &options, &mut |_| true));
        assert_over_limit(result, expected);
        assert!(memory.peak < 1000, "{expected}: {memory:?}");
    }
    for body in [repeated(&[1], OTLP_RESOURCES_MAX), repeated(&[1, 2, 2, 5, 1], 100)] {
        translate(&body, Encoding::Protobuf, &options, &mut |_| true).unwrap();
    }
    let body = request(&[gauge("m", &vec![json!({}); 10_000])]).to_string();
    let (result, memory) =
        measure(|| translate(body.as_bytes(), Encoding::Json, &options, &mut |_| true));
    assert_over_limit(result, "--limits.series-per-push");
    assert!(memory.peak < 5000, "{memory:?}");
}

#[test]
fn the_memory_of_every_list_is_reserved_first() {
    const COUNT: usize = 20_000;
    let paths: [&[u8]; 15] = [
        &[1, 2],
        &[1, 2, 2],
        &[1, 1, 1],
        &[1, 1, 3],
        &[1, 1, 3, 3],
        &[1, 1, 3, 4],
        &[1, 2, 1, 3],
        &[1, 2, 2, 12],
        &[1, 2, 2, 5, 1, 7],
        &[1, 2, 2, 9, 1, 9],
        &[1, 2, 2, 10, 1, 1],
        &[1, 2, 2, 11, 1, 7],
        &[1, 2, 2, 9, 1, 8, 7],
        &[1, 1, 1, 2, 5, 1],
        &[1, 1, 1, 2, 6, 1],
    ];
    let protobuf = paths.map(|path| (repeated(path, COUNT), Encoding::Protobuf));
    let json = request(&[gauge("m", &[json!({ "attributes": vec![json!({}); COUNT] })])]);
    for (body, encoding) in protobuf.into_iter().chain([(json.to_string().into(), Encoding::Json)])
    {
        let (result, memory) = measure(|| translate(&body, encoding, &options(), &mut |_| false));
        assert_eq!(result, Err(ParseError::NoRoom), "{:?}", &body[..20]);
        assert!(memory.peak < 64 << 10, "{memory:?}");
    }
}

#[test]
fn the_nesting_of_attributes_is_limited() {
    for (depth, is_valid) in
        [(OTLP_ATTRIBUTE_DEPTH_MAX, true), (OTLP_ATTRIBUTE_DEPTH_MAX + 1, false)]
    {
        let array: fn(Value) -> Value = |it| json!({ "arrayValue": { "values": [it] } });
        let map: fn(Value) -> Value =
            |it| json!({ "kvlistValue": { "values": [{ "value": it }] } });
        for (wrap, path) in [(array, &[5, 1][..]), (map, &[6, 1, 2])] {
            let value = (0..depth).fold(json!({}), |inner, _| wrap(inner));
            let exemplar = json!({ "filteredAttributes": [{ "value": value }] });
            let json = request(&[gauge("m", &[json!({ "exemplars": [exemplar] })])]);
            let body = nested(&[&[1, 2, 2, 5, 1, 5, 7, 2], &*path.repeat(depth)].concat(), vec![]);
            let protobuf = translate(&body, Encoding::Protobuf, &options(), &mut |_| true);
            for result in [translate_json(&json, &options()), protobuf] {
                match result {
                    Err(ParseError::Syntax(text)) if !is_valid => assert!(text.contains("levels")),
                    other => assert!(is_valid && other.is_ok(), "{other:?}"),
                }
            }
        }
    }
    let unknown = format!("{{\"a\":{}{}}}", "[".repeat(100_000), "]".repeat(100_000));
    assert_eq!(
        translate(unknown.as_bytes(), Encoding::Json, &options(), &mut |_| true),
        Ok(vec![])
    );
}

#[test]
fn the_limits_of_a_series_reject_only_its_point() {
    let (options, long) = (small_options(), "x".repeat(31));
    let with = |pairs: &[(&str, &str)]| gauge("m", &[point(pairs, 777)]);
    let many = [("a", "1"), ("b", "1"), ("instance", "1"), ("job", "1"), ("d", ""), ("c", "1")];
    for (metric, flag) in [
        (with(&many), "--limits.labels-per-series"),
        (with(&[("a", &long)]), "--limits.label-value-bytes"),
        (with(&[("a", "x"); 16]), "--limits.label-value-bytes"),
        (with(&[(&long, "1")]), "--limits.name-bytes"),
        (metric(&"x".repeat(15), "sum", DELTA, &[point(&[], 777)]), "--limits.name-bytes"),
    ] {
        assert_rejected_with(metric, flag, &options);
    }
    let within = [with(&many[..5]), with(&[("a", &"x".repeat(30))])];
    assert_eq!(export_with(&mut Fixture::new(), &within, &options).accepted, 2);

    let half = "x".repeat(15);
    let named = resource(&[("service.name", &half), ("service.namespace", &half)], &within);
    let found = translate_json(&json!({ "resourceMetrics": [named] }), &options).unwrap();
    assert_eq!((&found[0].key, found[0].rejected), (&None, 2));

    let side = json!({ "bucketCounts": vec![0; 6] });
    let wide = [json!({ "positive": side, "negative": side })];
    let wide = metric("h", "exponentialHistogram", DELTA, &wide);
    assert_rejected_with(wide, "--limits.buckets-per-series", &options);
}

#[test]
fn what_a_scrape_repeats_is_limited() {
    let (options, long) = (Options { decoded_bytes_max: 50_000, ..options() }, "x".repeat(1000));
    let points = vec![point(&[], 1); 51];
    let bounds: Vec<_> = (0..50).collect();
    let histogram = json!({
        "attributes": attributes(&[("a", &long)]), "bucketCounts": vec![0; 51], "explicitBounds": bounds,
    });
    for resource in [
        resource(&[("service.name", &long)], &[gauge("m", &points)]),
        resource(&[("service.name", "j")], &[gauge(&long, &points)]),
        resource(&[("service.name", "j")], &[metric("h", "histogram", DELTA, &[histogram])]),
    ] {
        let result = translate_json(&json!({ "resourceMetrics": [resource] }), &options);
        assert_over_limit(result, "a scrape would repeat");
    }
}

#[test]
fn many_attributes_or_points_may_collide() {
    let mut store = Fixture::new();
    export(&mut store, &[gauge("m", &[point(&vec![("a", "x"); 20_000], 1)])]);
    assert_eq!(scraped_metric(&store, "m").label[0].value().len(), 2 * 20_000 - 1);
    let points = vec![json!({ "asInt": 1 }); 20_000];
    assert_eq!(stored(&[metric("m", "sum", DELTA, &points)]), ["m_total 20000"]);
}

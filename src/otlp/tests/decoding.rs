//! The two encodings of requests and responses.

use opentelemetry_proto::tonic::collector::metrics::v1::{
    ExportMetricsServiceRequest, ExportMetricsServiceResponse,
};
use opentelemetry_proto::tonic::common::v1::{AnyValue, KeyValue, any_value};
use opentelemetry_proto::tonic::metrics::v1::metric::Data;
use opentelemetry_proto::tonic::metrics::v1::{self as otlp, ResourceMetrics, ScopeMetrics};
use opentelemetry_proto::tonic::resource;
use prost::Message as _;

use super::*;
use crate::otlp::{status_body, success_body};

fn translate_body(body: impl AsRef<[u8]>, encoding: Encoding) -> Result<Vec<Resource>, ParseError> {
    translate(body.as_ref(), encoding, &Options { sum_cumulative: true, ..options() }, &mut |_| {
        true
    })
}

/// A request of the service `j` with one metric, given as text.
fn json_with(metric: &str) -> String {
    request(&[json!("METRIC")]).to_string().replace("\"METRIC\"", metric)
}

fn protobuf_with(data: Data) -> Vec<u8> {
    let value = Some(AnyValue { value: Some(any_value::Value::StringValue("j".to_owned())) });
    let attributes = vec![KeyValue { key: "service.name".to_owned(), value, key_strindex: 0 }];
    let metric = otlp::Metric { name: "m".to_owned(), data: Some(data), ..otlp::Metric::default() };
    let resource = ResourceMetrics {
        resource: Some(resource::v1::Resource { attributes, ..resource::v1::Resource::default() }),
        scope_metrics: vec![ScopeMetrics { metrics: vec![metric], ..ScopeMetrics::default() }],
        schema_url: String::new(),
    };
    ExportMetricsServiceRequest { resource_metrics: vec![resource] }.encode_to_vec()
}

#[test]
fn every_spelling_in_json_equals_protobuf() {
    // Without the feature `float_roundtrip`, serde_json reads this bound as its neighbour.
    let point = otlp::HistogramDataPoint {
        count: 9_007_199_254_740_993,
        sum: Some(100.0),
        bucket_counts: vec![9_007_199_254_740_983, 10],
        explicit_bounds: vec![51.248_178_375_505_404],
        ..otlp::HistogramDataPoint::default()
    };
    let data = otlp::Histogram { data_points: vec![point], aggregation_temporality: DELTA };
    let expected =
        translate_body(protobuf_with(Data::Histogram(data)), Encoding::Protobuf).unwrap();
    assert_eq!(expected[0].accepted, 1);
    for metric in [
        r#"{"name":"m","histogram":{"aggregationTemporality":1,"dataPoints":[{"sum":100,
            "count":9007199254740993,"bucketCounts":[9007199254740983,1e1],
            "explicitBounds":[51.248178375505404]}]}}"#,
        r#"{"histogram":{"dataPoints":[{"sum":"1e2","count":"9007199254740993",
            "bucketCounts":["9007199254740983","10.0"],"explicitBounds":["51.248178375505404"],
            "attributes":null,"flags":null,"min":"NaN","future":[{"a":[]}]}],
            "aggregationTemporality":"AGGREGATION_TEMPORALITY_DELTA"},
            "n\u0061me":"m","unit":null,"sum":null,"unknown":{"gauge":1}}"#,
        r#"{"name":"m","histogram":{"aggregation_temporality":"1","data_points":[{"sum":100.0,
            "count":9007199254740993,"bucket_counts":[9007199254740983,10],
            "explicit_bounds":[51.248178375505404]}]}}"#,
    ] {
        assert_eq!(
            translate_body(json_with(metric), Encoding::Json).unwrap(),
            expected,
            "{metric}"
        );
    }
}

#[test]
fn half_a_surrogate_pair_in_json_becomes_the_replacement_character() {
    let with_label = |text: &str| {
        let body = request(&[gauge("m", &[point(&[("a", "TEXT")], 1)])]).to_string();
        translate_body(body.replace("TEXT", text), Encoding::Json).unwrap()
    };
    for (text, expected) in [
        (r"a\ud83d", "a\u{fffd}"),
        (r"\uDE00\ud83d\n", "\u{fffd}\u{fffd}\\n"),
        (r"\ud83d\ud83d\ude00", "\u{fffd}\u{1f600}"),
        (r"\\ud83d", r"\u005cud83d"),
    ] {
        let mut replaced = with_label(text);
        assert_eq!(replaced[0].warnings.pop().is_some(), expected.contains('\u{fffd}'), "{text}");
        assert_eq!(replaced, with_label(expected), "{text}");
    }
}

#[test]
fn a_byte_that_is_not_utf8_is_replaced_with_a_warning() {
    // The bytes of this number are not UTF-8 either, and must stay.
    let value = Some(otlp::number_data_point::Value::AsInt(-1));
    let data_points = vec![otlp::NumberDataPoint { value, ..otlp::NumberDataPoint::default() }];
    for (body, encoding) in [
        (protobuf_with(Data::Gauge(otlp::Gauge { data_points })), Encoding::Protobuf),
        (request(&[gauge("m", &[point(&[], -1)])]).to_string().into(), Encoding::Json),
    ] {
        let with_job = |job| {
            let body: Vec<u8> = body.iter().map(|it| if *it == b'j' { job } else { *it }).collect();
            translate_body(body, encoding).unwrap().remove(0)
        };
        let mut repaired = with_job(0xe9);
        assert!(repaired.warnings.pop().unwrap().contains("not UTF-8"));
        assert_eq!((repaired.accepted, repaired), (1, with_job(b'?')));
    }
}

#[test]
fn an_empty_request_has_no_resources() {
    assert_eq!(translate_body("", Encoding::Protobuf), Ok(vec![]));
    for body in ["", "{}", r#"{"resourceMetrics":null}"#, r#" {"resourceMetrics":[],"a":1} "#] {
        assert_eq!(translate_body(body, Encoding::Json), Ok(vec![]), "{body}");
    }
}

#[test]
fn a_cumulative_point_has_the_same_writer_in_both_encodings() {
    let point = otlp::SummaryDataPoint { start_time_unix_nano: 7, ..Default::default() };
    let body = protobuf_with(Data::Summary(otlp::Summary { data_points: vec![point] }));
    let expected = translate_body(body, Encoding::Protobuf).unwrap();
    let mut json = request(&[metric("m", "summary", 0, &[json!({ "startTimeUnixNano": "7" })])]);
    json["resourceMetrics"][0]["scopeMetrics"][0]["scope"] = json!({ "name": "" });
    assert_eq!(expected[0].accepted, 1);
    assert_eq!(translate_body(json.to_string(), Encoding::Json).unwrap(), expected);
}

#[test]
fn an_integer_beyond_64_bits_becomes_a_double() {
    for (number, expected) in [
        (json!(10_000_000_000_000_000_000_u64), r#"m{a="10000000000000000000"} 1e+19"#),
        (json!("-10000000000000000000"), r#"m{a="-10000000000000000000"} -1e+19"#),
        (json!(1e300), r#"m{a="1e+300"} 1e+300"#),
    ] {
        let attributes = json!([{ "key": "a", "value": { "intValue": number } }]);
        let point = json!({ "asInt": number, "attributes": attributes, "exemplars": [{ "asInt": number }] });
        assert_eq!(stored(&[gauge("m", &[point])]), [expected]);
    }
}

#[test]
fn a_field_of_the_wrong_type_rejects_only_its_point() {
    for (point, reason) in [
        (json!({ "asDouble": "777x" }), "expected a number for asDouble"),
        (json!({ "asDouble": [777] }), "expected a number for asDouble"),
        (json!({ "asInt": 777.5 }), "64-bit integer for asInt"),
        (json!({ "asInt": "NaN" }), "64-bit integer for asInt"),
        (json!({ "asInt": 1, "timeUnixNano": -777 }), "unsigned 64-bit integer"),
        (json!({ "asDouble": 777, "asInt": 777 }), "asInt cannot follow asDouble"),
        (json!({ "asInt": 1, "attributes": { "a": 777 } }), "an array for attributes"),
        (json!({ "attributes": [[]] }), "an object for attributes"),
        (json!({ "asInt": true, "exemplars": [{}] }), "integer for asInt"),
    ] {
        assert_rejected(gauge("m", &[point]), reason);
    }
    let traced = json!({ "asInt": 1, "exemplars": [{ "traceId": "777!", "asInt": 1 }] });
    assert_eq!(stored(&[metric("m", "sum", DELTA, &[traced])]), ["m_total 1"]);
    let sum = json!({ "aggregationTemporality": "delta", "dataPoints": [point(&[], 777)] });
    assert_rejected(json!({ "name": "m", "sum": sum }), "temporality");
}

#[test]
fn malformed_json_is_an_error_that_quotes_no_value() {
    for (body, expected) in [
        (json_with(r#"{"gauge":{"dataPoints":[{"asDouble":777e777}]}}"#), "out of range"),
        (json_with(r#"{"gauge":{"dataPoints":{}}}"#), "an array for dataPoints"),
        (json_with(r#"{"name":777}"#), "a string for name"),
        (json_with(r#"{"gauge":{},"sum":{}}"#), "sum cannot follow gauge"),
        ("[777]".to_owned(), "an object for the request"),
        ("{} 777".to_owned(), "trailing"),
        (r#"{"resourceMetrics":[{"#.to_owned(), "EOF"),
    ] {
        let result = translate_body(&body, Encoding::Json);
        let Err(ParseError::Syntax(text)) = result else { panic!("{body}: {result:?}") };
        assert!(text.contains(expected) && !text.contains("777"), "{text}");
    }
}

#[test]
fn malformed_protobuf_is_an_error() {
    let body = protobuf_with(Data::Gauge(otlp::Gauge::default()));
    let truncated = (1..body.len()).map(|len| &body[..len]);
    for body in truncated.chain([&b"{}"[..], b"\x08\x01"]) {
        let result = translate_body(body, Encoding::Protobuf);
        assert!(matches!(result, Err(ParseError::Syntax(_))), "{body:?}: {result:?}");
    }
    let with_unknown_field = [&*body, b"\x7a\x01x"].concat();
    assert_eq!(translate_body(with_unknown_field, Encoding::Protobuf).unwrap().len(), 1);
}

#[test]
fn responses_are_in_the_encoding_of_the_request() {
    let parsed = |body: Vec<u8>| serde_json::from_slice::<Value>(&body).unwrap();
    assert_eq!(success_body(Encoding::Protobuf, None), b"");
    assert_eq!(parsed(success_body(Encoding::Json, None)), json!({}));

    let body = success_body(Encoding::Protobuf, Some((3, "why")));
    let partial = ExportMetricsServiceResponse::decode(&*body).unwrap().partial_success.unwrap();
    assert_eq!((partial.rejected_data_points, &*partial.error_message), (3, "why"));
    let partial = json!({ "partialSuccess": { "rejectedDataPoints": "3", "errorMessage": "\"" } });
    assert_eq!(parsed(success_body(Encoding::Json, Some((3, "\"")))), partial);

    let status =
        tonic_types::Status::decode(&*status_body(Encoding::Protobuf, 503, "why")).unwrap();
    assert_eq!((status.code, &*status.message), (14, "why"));
    let status = json!({ "code": 3, "message": "why" });
    assert_eq!(parsed(status_body(Encoding::Json, 400, "why")), status);
}

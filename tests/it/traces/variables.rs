//! The `OTEL_*` variables, against the rules of the OpenTelemetry specification.

use super::collector::{Collector, GRPC, HTTP};
use super::export::start_server;
use super::{PUSH, push, trace};

#[test]
fn an_empty_traces_variable_leaves_the_general_headers_in_effect() {
    for protocol in [GRPC, HTTP] {
        let collector = Collector::start(protocol);
        let server = start_server(&collector.variables(&[
            ("OTEL_EXPORTER_OTLP_HEADERS", "authorization=Bearer%20x, X-Key: secret"),
            ("OTEL_EXPORTER_OTLP_TRACES_HEADERS", ""),
        ]));
        push(server.addr(), &trace(1), true);
        collector.wait_for_span(PUSH, |_| true);
        assert_eq!(collector.headers()["authorization"], "Bearer x");
        let log = server.wait_for_log("variable=OTEL_EXPORTER_OTLP_HEADERS reason=\"item 2 is");
        assert!(!log.contains("X-Key"), "{log}");
    }
}

#[test]
fn resource_attributes_are_percent_decoded() {
    let collector = Collector::start(HTTP);
    let attributes = ("OTEL_RESOURCE_ATTRIBUTES", "team=batch%20jobs%2Ceu, a%3Db = %C3%A4+%2520");
    let server = start_server(&collector.variables(&[attributes]));
    push(server.addr(), &trace(1), true);
    let span = collector.wait_for_span(PUSH, |_| true);
    assert_eq!((span.get("team"), span.get("a=b")), ("batch jobs,eu", "ä+%20"));
}

#[test]
fn the_ratio_sampler_decides_by_the_id_of_the_new_trace() {
    let collector = Collector::start(HTTP);
    let sampler = [("OTEL_TRACES_SAMPLER", "traceidratio"), ("OTEL_TRACES_SAMPLER_ARG", "0.25")];
    let server = start_server(&collector.variables(&sampler));
    let roots = || collector.spans(|span| span.raw.name == "GET /metrics");
    for _ in 0..200 {
        assert_eq!(server.send("GET", "/metrics", "").status, 200);
    }
    collector.wait_for_span("GET /metrics", |_| roots().len() >= 10);
    for span in roots() {
        // Other samplers keep the quarter of all traces whose low 64 bits are smallest.
        let low = u64::from_str_radix(&span.trace[16..], 16).unwrap();
        assert!(span.parent.is_empty() && low < 1 << 62, "{span:?}");
    }
}

#[test]
fn limits_and_propagators_apply_and_an_invalid_value_is_ignored() {
    let collector = Collector::start(HTTP);
    let server = start_server(&collector.variables(&[
        ("OTEL_TRACES_SAMPLER", "sometimes"),
        ("OTEL_PROPAGATORS", "none"),
        ("OTEL_BSP_SCHEDULE_DELAY", "0"),
        ("OTEL_ATTRIBUTE_COUNT_LIMIT", "2"),
        ("OTEL_SPAN_ATTRIBUTE_VALUE_LENGTH_LIMIT", "3"),
    ]));
    server.wait_for_log("ignoring an OpenTelemetry setting\" variable=OTEL_TRACES_SAMPLER");
    // The push of `start_server` has an unsampled `traceparent`, which is not read.
    let span = collector.wait_for_span(PUSH, |_| true);
    assert!(span.parent.is_empty() && span.trace != trace(0), "{span:?}");
    assert!(span.raw.attributes.len() == 2 && span.raw.dropped_attributes_count > 0, "{span:?}");
    assert_eq!((span.get("url.scheme"), span.get("service.name")), ("htt", "quorumgate"));
}

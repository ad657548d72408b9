//! Span export from one replica, with a working, rejecting, hanging or absent collector.

use super::collector::{Behavior, Collector, GRPC, HTTP, THROTTLE};
use super::{CLIENT, PUSH, push, send, trace};
use crate::harness::eventually;
use crate::harness::process::{Server, WAIT_TIMEOUT};

const EXPORTED: &str = "quorumgate_trace_spans_exported_total";
const DROPPED: &str = "quorumgate_trace_spans_dropped_total";
/// The number of spans of a push to a standalone replica.
const SPANS: u32 = 10;
/// Makes a batch of exactly [`SPANS`] spans.
const ONE_BATCH_PER_PUSH: [(&str, &str); 2] =
    [("OTEL_BSP_MAX_EXPORT_BATCH_SIZE", "10"), ("OTEL_BSP_SCHEDULE_DELAY", "3600000")];
/// A push with a timestamp, which is rejected and logged.
const INVALID_PUSH: &str = "a 1 5\n";

pub(super) fn start_server(variables: &[(&str, &str)]) -> Server {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start_with_env(dir.path(), &[], variables).with_temp_dir(dir);
    // After this push a leader is known, so later traces have no span that waits for one.
    push(server.addr(), &trace(0), false);
    server
}

fn until_counted(server: &Server, metric: &str, least: u32) {
    eventually(WAIT_TIMEOUT, metric, || server.metric(metric).filter(|n| *n >= f64::from(least)));
}

fn stop(server: &mut Server) {
    server.signal("TERM");
    assert!(server.wait().success());
}

#[test]
fn both_protocols_honor_the_otel_variables_and_flush_at_shutdown() {
    for protocol in [GRPC, HTTP] {
        let collector = Collector::start(protocol);
        let mut server = start_server(&collector.variables(&[
            ("OTEL_BSP_SCHEDULE_DELAY", "3600000"),
            ("OTEL_EXPORTER_OTLP_HEADERS", "x-tenant=a%20b"),
            ("OTEL_EXPORTER_OTLP_COMPRESSION", "gzip"),
            ("OTEL_SERVICE_NAME", "gateway"),
            ("OTEL_RESOURCE_ATTRIBUTES", "service.name=other,service.instance.id=pod-0"),
        ]));
        assert_eq!(server.send("PUT", "/metrics/job/j", "a 1\n").status, 200);
        assert_eq!(server.metric(EXPORTED), Some(0.0));
        stop(&mut server);
        let request = collector.wait_for_span(PUSH, |span| span.parent.is_empty());
        assert_eq!((request.get("service.name"), request.replica()), ("gateway", "pod-0"));
        assert_eq!(collector.headers()["x-tenant"], "a b");
        assert_eq!(collector.headers()["content-encoding"], "gzip");
        // Unsampled pushes and probes have no spans.
        assert!(collector.spans(|span| span.trace != request.trace).is_empty());
        assert_eq!(collector.spans(|_| true).len(), SPANS as usize);
    }
}

#[test]
fn a_rejection_is_recorded_in_its_trace_and_logged_with_the_trace_id() {
    let collector = Collector::start(HTTP);
    let server = start_server(&collector.variables(&[]));
    let push_invalid = |body, number, sampled| {
        let response = send(server.addr(), "PUT /metrics/job/j", body, &trace(number), sampled);
        assert_eq!(response.status, 400);
    };
    push_invalid(INVALID_PUSH, 1, true);
    let request = collector.wait_for_span(PUSH, |span| span.trace == trace(1));
    assert!(request.get("quorumgate.refusal").contains("timestamp"), "{request:?}");
    collector.wait_for_span("commit", |span| span.parent == request.id && span.error.is_some());
    server.wait_for_log(&format!(" trace_id={} span_id={}\n", trace(1), request.id));

    push_invalid(INVALID_PUSH, 2, false);
    server.wait_for_log(&format!(" trace_id={} span_id={CLIENT}\n", trace(2)));
    push_invalid("a{ 1\n", 3, true);
    let parse = collector.wait_for_span("parse", |span| span.trace == trace(3));
    assert!(parse.error.unwrap().contains("line 1"));
    assert!(collector.spans(|span| span.trace == trace(2)).is_empty());
}

#[test]
#[ignore = "slow"]
fn a_hanging_collector_blocks_neither_pushes_nor_shutdown() {
    let mut collector = Collector::stopped(GRPC);
    collector.set_behavior(Behavior::Hang);
    let mut server = start_server(&collector.variables(&[
        ("OTEL_BSP_MAX_QUEUE_SIZE", "16"),
        ("OTEL_EXPORTER_OTLP_TIMEOUT", "3600000"),
        ("OTEL_BSP_EXPORT_TIMEOUT", "3600000"),
    ]));
    for number in 1..=50 {
        push(server.addr(), &trace(number), true);
    }
    // The exporter holds at most a full queue and one batch in flight.
    until_counted(&server, &format!("{DROPPED}{{reason=\"queue_full\"}}"), 50 * SPANS - 2 * 16);
    stop(&mut server);
}

#[test]
#[ignore = "slow"]
fn failed_exports_are_counted_until_the_collector_recovers() {
    for protocol in [GRPC, HTTP] {
        let mut collector = Collector::stopped(protocol);
        let server = start_server(&collector.variables(&[("OTEL_EXPORTER_OTLP_TIMEOUT", "500")]));
        for (pushes, next) in [(1, Behavior::Reject), (2, Behavior::Hang), (3, Behavior::Accept)] {
            push(server.addr(), &trace(1), true);
            until_counted(
                &server,
                &format!("{DROPPED}{{reason=\"export_failed\"}}"),
                pushes * SPANS,
            );
            collector.set_behavior(next);
        }
        let counted = (server.metric(DROPPED), server.metric(EXPORTED));
        assert_eq!(counted, (Some(f64::from(3 * SPANS)), Some(0.0)), "{protocol}");
        server.wait_for_log("cannot export spans to the collector");
        eventually(WAIT_TIMEOUT, "spans to be exported", || {
            push(server.addr(), &trace(2), true);
            server.metric(EXPORTED).filter(|spans| *spans > 0.0)
        });
    }
}

#[test]
fn a_partial_success_is_logged_and_counted() {
    for protocol in [GRPC, HTTP] {
        let mut collector = Collector::stopped(protocol);
        collector.set_behavior(Behavior::RejectOneSpan);
        let server = start_server(&collector.variables(&ONE_BATCH_PER_PUSH));
        push(server.addr(), &trace(1), true);
        until_counted(&server, EXPORTED, 1);
        let rejected = server.metric(&format!("{DROPPED}{{reason=\"rejected\"}}"));
        assert_eq!((server.metric(EXPORTED), rejected), (Some(f64::from(SPANS - 1)), Some(1.0)));
        server.wait_for_log("rejected=1 err=\"quota exceeded\"");
        assert_eq!(collector.arrivals().len(), 1, "a partial success must not be retried");
    }
}

#[test]
#[ignore = "slow"]
fn a_throttled_batch_is_retried_after_the_requested_delay() {
    for protocol in [GRPC, HTTP] {
        let mut collector = Collector::stopped(protocol);
        collector.set_behavior(Behavior::ThrottleOnce);
        let unlimited = [("OTEL_EXPORTER_OTLP_TIMEOUT", "0"), ("OTEL_BSP_EXPORT_TIMEOUT", "0")];
        let server = start_server(&collector.variables(&[ONE_BATCH_PER_PUSH, unlimited].concat()));
        push(server.addr(), &trace(1), true);
        until_counted(&server, EXPORTED, SPANS);
        let arrivals = collector.arrivals();
        // A slow machine can only lengthen the pause.
        assert!(arrivals[1] - arrivals[0] >= THROTTLE, "{protocol}: {arrivals:?}");
    }
}

#[test]
fn an_invalid_endpoint_is_logged_and_disables_tracing() {
    let mut server = start_server(&[("OTEL_EXPORTER_OTLP_ENDPOINT", "127.0.0.1")]);
    server.wait_for_log(
        "msg=\"tracing disabled: cannot start the exporter\" err=\"OTEL_EXPORTER_OTLP_ENDPOINT must",
    );
    send(server.addr(), "PUT /metrics/job/j", INVALID_PUSH, &trace(1), true);
    stop(&mut server);
    assert!(!server.wait_for_log("timestamp").contains("trace_id"));
}

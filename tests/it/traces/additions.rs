//! The spans of additions show their mode, and contain no sample values.

use super::collector::{Collector, HTTP};
use super::{send, trace};
use crate::harness::process::Server;
use crate::otlp::{counter, export, request, resource};

/// Has a decimal point, so that it cannot occur in an id or a timestamp by accident.
const VALUE: &str = "731.25";

#[test]
fn an_addition_has_its_route_and_mode_but_no_values() {
    let (collector, dir) = (Collector::start(HTTP), tempfile::tempdir().unwrap());
    let flags = ["--add.default-job=j"];
    let gate = Server::start_with_env(dir.path(), &flags, &collector.variables(&[]));
    let (valid, negative) = (format!("m {VALUE}\n"), format!("# TYPE c counter\nc -{VALUE}\n"));
    for (number, (line, body, name, mode)) in (1..).zip([
        ("PUT /add/metrics/job/j", &valid, "PUT /add/metrics/{group}", "add"),
        ("POST /set/metrics/job@base64/ag", &valid, "POST /set/metrics/{group}", "set"),
        ("PUT /sum/1-w/metrics/job/w", &valid, "PUT /sum/START-ID/metrics/{group}", "sum"),
        ("PUT /metrics", &negative, "PUT /metrics/{group}", "add"),
    ]) {
        let trace = trace(number);
        send(gate.addr(), line, body, &trace, true);
        let span = collector.wait_for_span(name, |span| span.trace == trace);
        assert_eq!(span.get("quorumgate.mode"), mode);
        assert!(mode != "sum" || span.get("quorumgate.writer") == "1-w");
        assert!(!format!("{span:?}").contains(VALUE), "{span:?}");
    }
}

#[test]
fn an_otlp_export_has_its_route_and_group_but_no_values() {
    let (collector, dir) = (Collector::start(HTTP), tempfile::tempdir().unwrap());
    let gate = Server::start_with_env(dir.path(), &["--otlp.enable"], &collector.variables(&[]));
    let value: f64 = VALUE.parse().unwrap();
    let body = request(&[resource("j", &[counter("a", value), counter("b", -value)])]);
    let parent = format!("00-{}-0000000000000001-01", trace(1));
    assert_eq!(export(&gate, &[("traceparent", &parent)], &body).status, 200);
    let span = collector.wait_for_span("POST /v1/metrics", |span| {
        span.trace == trace(1) && span.get("http.response.status_code") == "200"
    });
    let found = ["resources", "series", "group"].map(|key| span.get(&format!("quorumgate.{key}")));
    assert_eq!(found, ["1", "2", r#"{job="j"}"#]);
    assert!(span.get("quorumgate.refusal").contains("negative"), "{span:?}");
    assert!(!format!("{span:?}").contains(VALUE), "{span:?}");
    collector.wait_for_span("commit", |span| span.trace == trace(1));
}

//! Redaction: spans, the log and the audit log contain neither sample values nor secrets.

use super::collector::{Collector, HTTP};
use super::{PUSH, send, trace};
use crate::audit;
use crate::harness::process::Server;

/// Has a decimal point, so that it cannot occur in an id or a timestamp by accident.
const VALUE: &str = "731.25";
const SECRET: &str = "open-sesame";

#[test]
fn sample_values_appear_in_responses_but_not_in_logs_or_spans() {
    let (collector, dir) = (Collector::start(HTTP), tempfile::tempdir().unwrap());
    let header = format!("authorization={SECRET}");
    let variables = collector.variables(&[("OTEL_EXPORTER_OTLP_HEADERS", &header)]);
    let flags = ["--audit.log=audit.log", "--log.level=debug"];
    let mut gate = Server::start_with_env(dir.path(), &flags, &variables);
    let log = dir.path().join("audit.log");
    let bodies = [
        "a V\na V\n",
        "# TYPE a gauge\na{__b=\"\\\"}\"} V\na{__b=\"c\"} V\n",
        "# TYPE a summary\na_sum{__b=\"c\"} V\n",
        "# TYPE stored counter\nstored V\n",
        "a V,0\n",
        "a 1 V\n",
        "a{b=\"c} V\n",
    ];
    gate.send("PUT", "/metrics/job/other", &format!("stored {VALUE}\n"));
    for (number, body) in (1..).zip(bodies) {
        let (body, trace) = (body.replace('V', VALUE), trace(number));
        let error = send(gate.addr(), "PUT /metrics/job/j", &body, &trace, true).text();
        assert!(error.contains(VALUE), "{error}");
        collector.wait_for_span(PUSH, |span| span.trace == trace);
        assert_eq!(audit::line(&log, number)["trace_id"], trace);
    }
    let headers = ["Authorization", "Cookie", "Idempotency-Key"].map(|name| (name, SECRET));
    for path in ["/metrics/job/j", "/metrics/job//j", "/-/quit"] {
        gate.send_with("PUT", &format!("{path}?token={SECRET}"), &headers);
    }
    gate.signal("TERM");
    gate.wait();
    let spans = format!("{:?}", collector.spans(|_| true));
    for text in [spans, gate.stderr(), std::fs::read_to_string(log).unwrap()] {
        assert!(text.contains("was collected before") && text.contains("expected float"), "{text}");
        assert!(!text.contains(VALUE) && !text.contains(SECRET), "{text}");
    }
}

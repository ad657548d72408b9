//! Traces as a collector gets them: `cluster` has their shape across replicas, `export` their way out.

mod cluster;
mod collector;
mod discretion;
mod export;
mod tls;

use std::net::SocketAddr;

use crate::harness::http;

/// The span of the client.
const CLIENT: &str = "00000000000000aa";
const PUSH: &str = "PUT /metrics/{group}";
const INDEX: &str = "quorumgate.log.index";
const TERM: &str = "quorumgate.term";

/// The id of a client's trace.
fn trace(number: usize) -> String {
    format!("5eed5eed5eed5eed{number:016x}")
}

/// A request such as `GET /metrics`, of a client that has a trace.
fn send(to: SocketAddr, line: &str, body: &str, trace: &str, sampled: bool) -> http::Response {
    let parent = format!("00-{trace}-{CLIENT}-0{}", u8::from(sampled));
    let headers = [("traceparent", &*parent), ("tracestate", "vendor=1")];
    let (method, target) = line.split_once(' ').unwrap();
    http::exchange(to, &http::request(method, target, &headers, body.as_bytes())).unwrap()
}

/// A push that must succeed; its index in the log.
fn push(to: SocketAddr, trace: &str, sampled: bool) -> String {
    let answer = send(to, "PUT /metrics/job/nightly/zone/a", "a 1\nb 2\n", trace, sampled);
    assert_eq!(answer.status, 200, "{}", answer.text());
    answer.header("X-Quorumgate-Index").unwrap().to_owned()
}

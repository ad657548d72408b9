//! The OTLP route, end to end: `responses` tests statuses and encodings, `layers` permissions, limits,
//! expiry and the audit log, `retries` order, deduplication, outages and upgrades, `cumulative` the totals
//! of writers, and `mistakes` bad points and settings.

mod cumulative;
mod layers;
mod mistakes;
mod responses;
mod retries;

use serde_json::{Value, json};

use crate::adding::groups;
use crate::harness::http::{self, Response};
use crate::harness::process::Server;

type Headers<'a> = &'a [(&'a str, &'a str)];

const PATH: &str = "/v1/metrics";
const JSON: (&str, &str) = ("Content-Type", "application/json");
const PROTOBUF: (&str, &str) = ("Content-Type", "application/x-protobuf");

/// A metric with one point, monotonic and a delta if its type can be.
fn metric(name: &str, kind: &str, mut point: Value) -> Value {
    point["timeUnixNano"] = 1.into();
    json!({"name": name, kind: {"aggregationTemporality": 1, "isMonotonic": true, "dataPoints": [point]}})
}

pub(crate) fn counter(name: &str, value: f64) -> Value {
    metric(name, "sum", json!({"asDouble": value}))
}

fn gauge(name: &str, value: usize) -> Value {
    metric(name, "gauge", json!({"asInt": value.to_string()}))
}

pub(crate) fn resource(service: &str, metrics: &[Value]) -> Value {
    resource_with(&[("service.name", service)], metrics)
}

fn resource_with(attributes: &[(&str, &str)], metrics: &[Value]) -> Value {
    let attribute =
        |(key, value): &(&str, &str)| json!({"key": key, "value": {"stringValue": value}});
    let attributes: Vec<_> = attributes.iter().map(attribute).collect();
    json!({"resource": {"attributes": attributes}, "scopeMetrics": [{"metrics": metrics}]})
}

pub(crate) fn request(resources: &[Value]) -> Vec<u8> {
    json!({"resourceMetrics": resources}).to_string().into_bytes()
}

fn post(server: &Server, path: &str, headers: Headers<'_>, body: &[u8]) -> Response {
    http::exchange(server.addr(), &http::request("POST", path, headers, body)).unwrap()
}

/// Sends a JSON body to the default path.
pub(crate) fn export(server: &Server, headers: Headers<'_>, body: &[u8]) -> Response {
    post(server, PATH, &[&[JSON], headers].concat(), body)
}

#[track_caller]
fn document(response: &Response, status: u16) -> Value {
    let found = (response.status, response.header("Content-Type"));
    assert_eq!(found, (status, Some(JSON.1)), "{}", response.text());
    serde_json::from_slice(&response.body).unwrap()
}

#[track_caller]
fn assert_stored(response: &Response) {
    assert_eq!(document(response, 200), json!({}));
}

#[track_caller]
fn assert_partial(response: &Response, points: u64, part: &str) {
    let partial = &document(response, 200)["partialSuccess"];
    assert_eq!(partial["rejectedDataPoints"], points.to_string(), "{partial}");
    assert!(partial["errorMessage"].as_str().unwrap().contains(part), "{partial}");
}

/// Checks for a `google.rpc.Status` in JSON.
#[track_caller]
fn assert_error(response: &Response, status: u16, part: &str) {
    let error = document(response, status);
    assert!(error["code"].as_u64().unwrap() > 0, "{error}");
    assert!(error["message"].as_str().unwrap().contains(part), "{error}");
    assert!(response.header("X-Quorumgate-Error").is_some());
}

/// Whether the only group of a job shows a failure.
fn has_failed(server: &Server, job: &str) -> bool {
    groups(server, job)[0]["last_push_successful"] == false
}

fn points(server: &Server, outcome: &str) -> u64 {
    let value = server.metric(&format!("quorumgate_otlp_points_total{{outcome=\"{outcome}\"}}"));
    value.unwrap().to_string().parse().unwrap()
}

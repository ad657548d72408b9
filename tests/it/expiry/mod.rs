//! Group expiry (TTL), overdue pushes, and deletion by selector.

mod cleanup;
mod clocks;
mod expressions;
mod selectors;
mod ttl;

use serde_json::Value;

use crate::harness::http::Response;
use crate::harness::process::{Server, quorumgate_command};

const TTL: &str = "X-Pushgateway-TTL";
const EVERY: &str = "X-Pushgateway-Expect-Every";

fn push(server: &Server, group: &str, headers: &[(&str, &str)]) {
    let response = server.send_with("PUT", &format!("/metrics/job/{group}"), headers);
    assert_eq!(response.status, 200, "{}", response.text());
}

fn data(response: &Response) -> Value {
    assert_eq!(response.status, 200, "{}", response.text());
    serde_json::from_slice::<Value>(&response.body).unwrap()["data"].take()
}

/// The groups in a response, each as its job followed by its label `i`.
fn names(response: &Response) -> String {
    let name = |group: &Value| {
        ["job", "i"].map(|label| group["labels"][label].as_str().unwrap_or_default()).concat()
    };
    data(response)["groups"].as_array().unwrap().iter().map(name).collect::<Vec<_>>().join(" ")
}

fn stored(server: &Server) -> String {
    names(&server.send("GET", "/api/v1/groups", ""))
}

/// Runs `ctl`. Returns the exit code and the combined output.
fn ctl(server: &Server, args: &[&str]) -> (i32, String) {
    let endpoint = format!("--endpoint=http://{}", server.addr());
    let ran = quorumgate_command().arg("ctl").args(args).arg(endpoint).output().unwrap();
    (ran.status.code().unwrap(), String::from_utf8([ran.stdout, ran.stderr].concat()).unwrap())
}

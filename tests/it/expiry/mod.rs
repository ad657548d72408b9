//! What is pushed and forgotten: deadlines, and groups by selector.

mod cleanup;
mod clocks;
mod deadlines;
mod expressions;
mod selectors;

use serde_json::Value;

use crate::harness::http::Response;
use crate::harness::process::{Server, gate_command};

const TTL: &str = "X-Pushgateway-TTL";
const EVERY: &str = "X-Pushgateway-Expect-Every";

fn push(server: &Server, group: &str, headers: &[(&str, &str)]) {
    let answer = server.send_with("PUT", &format!("/metrics/job/{group}"), headers);
    assert_eq!(answer.status, 200, "{}", answer.text());
}

fn data(answer: &Response) -> Value {
    assert_eq!(answer.status, 200, "{}", answer.text());
    serde_json::from_slice::<Value>(&answer.body).unwrap()["data"].take()
}

/// The groups of an answer, each as its job and its label `i`.
fn names(answer: &Response) -> String {
    let name = |group: &Value| {
        ["job", "i"].map(|label| group["labels"][label].as_str().unwrap_or_default()).concat()
    };
    data(answer)["groups"].as_array().unwrap().iter().map(name).collect::<Vec<_>>().join(" ")
}

fn stored(server: &Server) -> String {
    names(&server.send("GET", "/api/v1/groups", ""))
}

/// The exit code, and all that it says.
fn ctl(server: &Server, args: &[&str]) -> (i32, String) {
    let endpoint = format!("--endpoint=http://{}", server.addr());
    let ran = gate_command().arg("ctl").args(args).arg(endpoint).output().unwrap();
    (ran.status.code().unwrap(), String::from_utf8([ran.stdout, ran.stderr].concat()).unwrap())
}

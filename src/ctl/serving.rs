//! What a replica serves to clients, for who has no other tool at hand, such as in its container.

use std::io::Write;

use bytes::Bytes;
use http::Method;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::{Value, json};

use super::client;
use super::endpoint::Endpoint;
use super::invocation::Invocation;
use super::table::{columns, or_dash};
use super::{Done, Failure, table};
use crate::api::ServerStatus;
use crate::time::clock::Clock;

/// Asks a health endpoint, which says why when it is not well.
pub(super) async fn health(asked: &Invocation, path: &str) -> Result<Done, Failure> {
    let told = client::read(asked, path).await?;
    let text = String::from_utf8_lossy(&told.body);
    if told.status.is_success() {
        return Ok(Done::well(format!("{}\n", text.trim_end())));
    }
    Err(told.failure(text.into_owned()))
}

/// What Prometheus would see, as it comes: the server may have little memory to spare beside it.
pub(super) async fn metrics(asked: &Invocation, out: &mut dyn Write) -> Result<Done, Failure> {
    let path = match asked.metrics_at {
        Some(path) => path.to_owned(),
        None => server_status(asked).await?.telemetry_path().to_owned(),
    };
    let mut opened = client::get(asked, &path, &[]).await?;
    if !opened.response.status().is_success() {
        return Err(opened.read().await.map_err(Failure::NoAnswer)?.to_failure());
    }
    let shown = opened.endpoint.clone();
    let silent = |why| Failure::NoAnswer(format!("{shown}: {why}"));
    while let Some(text) = opened.next().await.map_err(silent)? {
        out.write_all(&text).map_err(Failure::Output)?;
    }
    Ok(Done::well(String::new()))
}

pub(super) async fn server_status(asked: &Invocation) -> Result<ServerStatus, Failure> {
    client::read(asked, "/api/v1/status").await?.data()
}

/// The job whose group is pushed and deleted again.
const JOB: &str = "quorumgate_check";

/// Pushes a group to the first endpoint, reads it at every one, and deletes it.
pub(super) async fn check(asked: &Invocation) -> Result<Done, Failure> {
    let Some(first) = asked.endpoints.first() else { return Ok(Done::well(String::new())) };
    let here = rustix::system::uname().nodename().to_string_lossy().into_owned();
    // Of this call alone, also when several run at once.
    let instance = format!("{here}-{}-{}", std::process::id(), Clock::System.now().0);
    let escaped = utf8_percent_encode(&instance, NON_ALPHANUMERIC);
    let group = format!("/metrics/job/{JOB}/instance/{escaped}");
    let sample = format!("{JOB}{{instance=\"{instance}\",job=\"{JOB}\"}} 1");
    let server = server_status(asked).await?;
    let pushed = change(first, Method::PUT, &group, format!("{JOB} 1\n"), asked).await;
    let mut rows = Vec::new();
    if pushed.is_ok() {
        for endpoint in &asked.endpoints {
            rows.push(read_back(endpoint, server.telemetry_path(), &sample, asked).await);
        }
    }
    // Also after a push without an answer, which may have been made.
    let deleted = change(first, Method::DELETE, &group, String::new(), asked).await;
    pushed.and(deleted)?;
    Ok(told(asked, &rows))
}

async fn change(
    endpoint: &Endpoint,
    method: Method,
    group: &str,
    body: String,
    asked: &Invocation,
) -> Result<(), Failure> {
    let stream = client::open(endpoint, &method, group, &[], body.into(), asked.timeout).await;
    let stream = stream.map_err(|err| Failure::NoAnswer(err.to_string()))?;
    let response = stream.read().await.map_err(Failure::NoAnswer)?;
    if response.status.is_success() { Ok(()) } else { Err(response.to_failure()) }
}

/// What one endpoint had of the push.
struct Found {
    endpoint: String,
    replica: String,
    /// What is wrong, if anything is.
    fault: Option<String>,
}

async fn read_back(endpoint: &Endpoint, path: &str, sample: &str, asked: &Invocation) -> Found {
    let found = |replica, fault| Found { endpoint: endpoint.shown.clone(), replica, fault };
    let opened = client::open(endpoint, &Method::GET, path, &[], Bytes::new(), asked.timeout);
    let mut opened = match opened.await {
        Ok(opened) => opened,
        Err(err) => return found(String::new(), Some(err.to_string())),
    };
    let (replica, status) = (opened.replica(), opened.response.status());
    if !status.is_success() {
        return found(replica, Some(format!("answered {status}")));
    }
    let fault = match opened.has_line(|line| line == sample.as_bytes()).await {
        Ok(true) => None,
        Ok(false) => Some("the push is not there".to_owned()),
        Err(why) => Some(why),
    };
    found(replica, fault)
}

fn told(asked: &Invocation, rows: &[Found]) -> Done {
    let out = if asked.json {
        let rows = rows.iter().map(|found| {
            json!({ "endpoint": found.endpoint, "replica": found.replica, "fault": found.fault })
        });
        table::json(&Value::Array(rows.collect()))
    } else {
        let row = |found: &Found| {
            let fault = found.fault.clone().unwrap_or_else(|| "ok".to_owned());
            vec![found.endpoint.clone(), or_dash(&found.replica), fault]
        };
        columns(&["ENDPOINT", "REPLICA", "PUSH"], &rows.iter().map(row).collect::<Vec<_>>())
    };
    let faulty = rows.iter().filter(|found| found.fault.is_some()).count();
    match faulty {
        0 => Done::well(out),
        _ => Done::but(out, 3, &format!("{faulty} of {} endpoints lack the push", rows.len())),
    }
}

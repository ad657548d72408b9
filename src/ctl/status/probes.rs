//! `ctl healthy`, `ready`, `metrics` and `check`: client requests for containers without curl.

use std::io::Write;

use bytes::Bytes;
use http::{Method, StatusCode};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::json;

use crate::api::ServerStatus;
use crate::client::{self, Endpoint};
use crate::ctl::args::{Metrics, Online};
use crate::ctl::remote::failover::check_status;
use crate::ctl::remote::flags::Remote;
use crate::ctl::table::{columns, or_dash};
use crate::ctl::{Answer, Failure, host_name, table};
use crate::time::clock::Clock;

/// Queries a health endpoint. On failure, the response body is the error message.
pub(in crate::ctl) async fn health(remote: &Remote, path: &str) -> Result<Answer, Failure> {
    let response = remote.read(path).await?;
    let text = String::from_utf8_lossy(&response.body);
    if response.status.is_success() {
        return Ok(Answer::ok(format!("{}\n", text.trim_end())));
    }
    let text = if response.is_web_page() { response.first_line() } else { text.into_owned() };
    Err(response.rejection(text).into())
}

/// Streams a scrape to `out` without buffering: `ctl` may share the server's memory limit.
pub(in crate::ctl) async fn metrics(
    args: &Metrics,
    out: &mut dyn Write,
) -> Result<Answer, Failure> {
    let path = if args.own {
        "/-/metrics".to_owned()
    } else if let Some(path) = &args.path {
        format!("/{}", path.trim_matches('/'))
    } else {
        let response = args.remote.read("/api/v1/status").await?;
        // A client with `restrict_read` may scrape, but may not read the server's flags.
        if response.status == StatusCode::FORBIDDEN {
            "/metrics".to_owned()
        } else {
            response.data::<ServerStatus>()?.telemetry_path().to_owned()
        }
    };
    let mut stream = check_status(args.remote.get(&path, &[]).await?).await?;
    while let Some(text) = stream.next().await? {
        out.write_all(&text).map_err(Failure::Stdout)?;
    }
    Ok(Answer::ok(String::new()))
}

pub(in crate::ctl) async fn server_status(remote: &Remote) -> Result<ServerStatus, Failure> {
    Ok(remote.read("/api/v1/status").await?.data()?)
}

/// The job of the temporary group that `ctl check` pushes.
const JOB: &str = "quorumgate_check";

/// Pushes a group to the first endpoint, reads it back from every endpoint, and deletes it.
pub(in crate::ctl) async fn check(args: &Online) -> Result<Answer, Failure> {
    let Some(first) = args.remote.endpoints.first() else { return Ok(Answer::ok(String::new())) };
    // Unique to this run, so that concurrent checks do not interfere.
    let instance = format!("{}-{}-{}", host_name(), std::process::id(), Clock::System.now().0);
    let escaped = utf8_percent_encode(&instance, NON_ALPHANUMERIC);
    let group = format!("/metrics/job/{JOB}/instance/{escaped}");
    let sample = format!("{JOB}{{instance=\"{instance}\",job=\"{JOB}\"}} 1");
    let server = server_status(&args.remote).await?;
    let send = async |method, body: String| {
        let stream = client::open(first, &method, &group, &[], body.into(), args.remote.timeout);
        Ok::<_, Failure>(check_status(stream.await?).await?.read().await?)
    };
    let pushed = send(Method::PUT, format!("{JOB} 1\n")).await;
    let mut rows = Vec::new();
    if pushed.is_ok() {
        for endpoint in &args.remote.endpoints {
            rows.push(read_back(endpoint, server.telemetry_path(), &sample, args).await);
        }
    }
    // Delete even if the push failed: without a response, it may have been applied.
    let deleted = send(Method::DELETE, String::new()).await;
    pushed.and(deleted)?;
    Ok(render_output(args, &rows))
}

/// The result of reading the test push back from one endpoint.
#[derive(serde::Serialize)]
struct ReadBack {
    endpoint: String,
    replica: String,
    /// `None` if the push was found.
    #[serde(rename = "fault")]
    error: Option<String>,
}

async fn read_back(endpoint: &Endpoint, path: &str, sample: &str, args: &Online) -> ReadBack {
    let result = |replica, error| ReadBack { endpoint: endpoint.url.clone(), replica, error };
    let stream = client::open(endpoint, &Method::GET, path, &[], Bytes::new(), args.remote.timeout);
    let mut stream = match stream.await {
        Ok(stream) => stream,
        Err(err) => return result(String::new(), Some(err.to_string())),
    };
    let (replica, status) = (stream.replica(), stream.status());
    if !status.is_success() {
        return result(replica, Some(format!("returned {status}")));
    }
    let error = match stream.has_line(|line| line == sample.as_bytes()).await {
        Ok(true) => None,
        Ok(false) => Some("the push is not there".to_owned()),
        Err(err) => Some(err.cause.to_string()),
    };
    result(replica, error)
}

fn render_output(args: &Online, rows: &[ReadBack]) -> Answer {
    let out = if args.output.json {
        table::json(&json!(rows))
    } else {
        let row = |result: &ReadBack| {
            let error = result.error.clone().unwrap_or_else(|| "ok".to_owned());
            vec![result.endpoint.clone(), or_dash(&result.replica), error]
        };
        columns(&["ENDPOINT", "REPLICA", "PUSH"], &rows.iter().map(row).collect::<Vec<_>>())
    };
    let failed = rows.iter().filter(|result| result.error.is_some()).count();
    if failed == 0 {
        return Answer::ok(out);
    }
    Answer::with_notice(out, 3, &format!("{failed} of {} endpoints lack the push", rows.len()))
}

//! The requests of a drill.

use std::time::Duration;

use http::{HeaderMap, Method, StatusCode};
use serde::de::DeserializeOwned;
use tokio::time::Instant;

use super::error::Error;
use super::record::{GroupValues, Outcome};
use crate::api::error::{Effect, ErrorHeader};
use crate::client::{self, Client, Endpoint, RequestError, Response};

/// The `job` label of every group that a drill pushes.
pub(super) const JOB: &str = "quorumgate_drill";
const METRIC: &str = "quorumgate_drill_push";
/// The scrape that has every acknowledged push, whatever the server's `--read.consistency`.
pub(super) const LINEARIZABLE_SCRAPE: &str = "/metrics?consistency=linearizable";

/// Fetches the `data` of an API response on a new connection. An error names the endpoint.
pub(super) async fn fetch_data<T: DeserializeOwned + Default>(
    endpoint: &Endpoint,
    path: &str,
    timeout: Duration,
) -> Result<T, Error> {
    let response = client::fetch(endpoint, path, timeout).await.map_err(Error::Client)?;
    response.data().map_err(Error::client)
}

/// Sends a request without a body, and returns the response, whatever its status.
pub(super) async fn send(
    client: &mut Client,
    method: Method,
    path: &str,
    timeout: Duration,
) -> Result<Response, Error> {
    client.exchange(method, path, &[], "", Instant::now() + timeout).await.map_err(Error::client)
}

pub(super) async fn scrape(
    client: &mut Client,
    path: &str,
    timeout: Duration,
) -> Result<Response, Error> {
    let response = send(client, Method::GET, path, timeout).await?;
    if response.status == StatusCode::OK {
        Ok(response)
    } else {
        Err(Error::Client(response.summary()))
    }
}

/// Pushes a value to the group at `path`. Returns the outcome and, unless acknowledged, the error.
pub(super) async fn push(
    client: &mut Client,
    path: &str,
    value: u64,
    timeout: Duration,
) -> (Outcome, Option<String>) {
    let body = format!("# TYPE {METRIC} gauge\n{METRIC} {value}\n");
    match client.exchange(Method::PUT, path, &[], body, Instant::now() + timeout).await {
        Ok(response) if response.status.is_success() => (Outcome::Acknowledged, None),
        Ok(response) => {
            (classify_error(response.status, &response.headers), Some(response.summary()))
        }
        Err(err @ RequestError::NotSent(_)) => (Outcome::Failed, Some(err.to_string())),
        Err(err) => (Outcome::Unknown, Some(err.to_string())),
    }
}

/// The URL path for pushing to, or deleting, a group of this run.
pub(super) fn group_path(run: &str, group: u64) -> String {
    format!("/metrics/job/{JOB}/run/{run}/push/{group}")
}

/// Classifies an error response as `Failed` (definitely not applied) or `Unknown`. A proxy or an
/// older replica sends no error header; then only the status decides.
pub(super) fn classify_error(status: StatusCode, headers: &HeaderMap) -> Outcome {
    let has_failed = match ErrorHeader::read(headers) {
        Some(error) => error.effect == Effect::NotApplied,
        None => status.is_client_error() || status == StatusCode::INSUFFICIENT_STORAGE,
    };
    if has_failed { Outcome::Failed } else { Outcome::Unknown }
}

/// Extracts the value of each of this run's groups from a scrape body.
pub(super) fn parse_group_values(body: &[u8], run: &str) -> GroupValues {
    let run_label = format!("run=\"{run}\"");
    let lines = body.split(|byte| *byte == b'\n');
    let ours = lines.filter(|line| line.starts_with(METRIC.as_bytes()));
    let ours = ours.filter_map(|line| std::str::from_utf8(line).ok());
    ours.filter(|line| line.contains(&run_label)).filter_map(parse_sample).collect()
}

/// Parses a sample line into its group number and value.
fn parse_sample(line: &str) -> Option<(u64, u64)> {
    let (_, rest) = line.split_once(",push=\"")?;
    let (group, rest) = rest.split_once('"')?;
    let value: f64 = rest.rsplit_once(' ')?.1.parse().ok()?;
    // Pushed values are integers far below 2^53.
    #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "converts exactly")]
    let value = value as u64;
    Some((group.parse().ok()?, value))
}

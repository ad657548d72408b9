//! The push and scrape requests of a drill.

use http::{HeaderMap, Method, StatusCode};
use tokio::time::Instant;

use super::record::{GroupValues, Outcome};
use crate::api::error::{Effect, ErrorHeader};
use crate::ctl::remote::client::{Client, RequestError, Response};

/// The `job` label of every group that a drill pushes.
pub(super) const JOB: &str = "quorumgate_drill";
const METRIC: &str = "quorumgate_drill_push";

impl Client {
    /// Pushes a value to a group. Returns the outcome and, unless acknowledged, the error.
    pub(super) async fn push(
        &mut self,
        run: &str,
        (group, value): (u64, u64),
        deadline: Instant,
    ) -> (Outcome, Option<String>) {
        let body = format!("# TYPE {METRIC} gauge\n{METRIC} {value}\n");
        let path = group_path(run, group);
        match self.exchange(Method::PUT, &path, &[], body, deadline).await {
            Ok(response) if response.status.is_success() => (Outcome::Acknowledged, None),
            Ok(response) => {
                (classify_error(response.status, &response.headers), Some(response.summary()))
            }
            Err(RequestError::NotSent(why)) => (Outcome::Failed, Some(why)),
            Err(RequestError::Unanswered(why)) => (Outcome::Unknown, Some(why)),
        }
    }

    /// Scrapes all groups with every acknowledged push, whatever the server's `--read.consistency`.
    pub(super) async fn scrape(&mut self, deadline: Instant) -> Result<Response, String> {
        self.scrape_path("/metrics?consistency=linearizable", deadline).await
    }

    pub(super) async fn scrape_path(
        &mut self,
        path: &str,
        deadline: Instant,
    ) -> Result<Response, String> {
        let response = self.exchange(Method::GET, path, &[], "", deadline).await;
        let response = response.map_err(|err| err.to_string())?;
        if response.status == StatusCode::OK { Ok(response) } else { Err(response.summary()) }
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

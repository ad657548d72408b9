//! What a drill pushes and scrapes.

use http::{HeaderMap, Method, StatusCode};
use tokio::time::Instant;

use super::record::{Outcome, Shown};
use crate::api::error::{Effect, ErrorHeader};
use crate::ctl::client::{Client, RequestError, Response};

/// The job of all groups of all drills.
pub(super) const JOB: &str = "quorumgate_drill";
const METRIC: &str = "quorumgate_drill_push";

impl Client {
    /// Pushes a value to a group; how it ended, and if not well, why.
    pub(super) async fn push(
        &mut self,
        run: &str,
        (group, value): (u64, u64),
        deadline: Instant,
    ) -> (Outcome, Option<String>) {
        let body = format!("# TYPE {METRIC} gauge\n{METRIC} {value}\n");
        let path = group_path(run, group);
        match self.exchange(Method::PUT, &path, &[], body, deadline).await {
            Ok(answer) if answer.status.is_success() => (Outcome::Acknowledged, None),
            Ok(answer) => (judged(answer.status, &answer.headers), Some(answer.summary())),
            Err(RequestError::NotSent(why)) => (Outcome::Failed, Some(why)),
            Err(RequestError::Unanswered(why)) => (Outcome::Unknown, Some(why)),
        }
    }

    /// Scrapes everything; only what is as new as any acknowledged push will do.
    pub(super) async fn scrape(&mut self, deadline: Instant) -> Result<Response, String> {
        let answer = self.exchange(Method::GET, "/metrics", &[], "", deadline).await;
        let answer = answer.map_err(|err| err.to_string())?;
        if answer.status == StatusCode::OK { Ok(answer) } else { Err(answer.summary()) }
    }
}

/// The path of a group.
pub(super) fn group_path(run: &str, group: u64) -> String {
    format!("/metrics/job/{JOB}/run/{run}/push/{group}")
}

/// Whether a push with this error response failed for certain. A proxy or an older replica sends no
/// error header; then only the status decides.
pub(super) fn judged(status: StatusCode, headers: &HeaderMap) -> Outcome {
    let has_failed = match ErrorHeader::read(headers) {
        Some(error) => error.effect == Effect::NotApplied,
        None => status.is_client_error() || status == StatusCode::INSUFFICIENT_STORAGE,
    };
    if has_failed { Outcome::Failed } else { Outcome::Unknown }
}

/// What the groups of a run show in a scrape.
pub(super) fn shown(body: &[u8], run: &str) -> Shown {
    let of_run = format!("run=\"{run}\"");
    let lines = body.split(|byte| *byte == b'\n');
    let ours = lines.filter(|line| line.starts_with(METRIC.as_bytes()));
    let ours = ours.filter_map(|line| std::str::from_utf8(line).ok());
    ours.filter(|line| line.contains(&of_run)).filter_map(group_and_value).collect()
}

fn group_and_value(line: &str) -> Option<(u64, u64)> {
    let (_, rest) = line.split_once(",push=\"")?;
    let (group, rest) = rest.split_once('"')?;
    let value: f64 = rest.rsplit_once(' ')?.1.parse().ok()?;
    #[expect(
        clippy::cast_possible_truncation,
        clippy::cast_sign_loss,
        reason = "what was pushed is a whole number far below 2^53; all else becomes another one"
    )]
    let value = value as u64;
    Some((group.parse().ok()?, value))
}

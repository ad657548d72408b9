//! Sends operations to a replica and classifies their outcome as ok, fail or info.

mod scrape;

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use crate::history::totals::series_and_value;
use crate::history::{Action, Cells, LogPosition, OpError, Outcome, ScrapeContents};
use crate::support::http::{self, RequestError, Response};

/// Padding per series of a large family, so that the cost of a large body is not all parsing.
const PADDING: usize = 360;

/// The family of the increments.
const COUNTER: &str = "increments_total";
/// The family of the cumulative writers.
const SUM: &str = "steps_total";
/// The start time of writer 0, in Unix seconds. Only the order of start times matters.
const FIRST_START: u64 = 1_700_000_000;

/// `CODE; applied=no|unknown|yes`; see `docs/errors.md`.
const ERROR_HEADER: &str = "X-Quorumgate-Error";

/// Performs one action at one replica.
pub(crate) fn perform(
    to: SocketAddr,
    action: &Action,
    key: Option<&str>,
    job: &str,
    timeout: Duration,
) -> (Outcome, Option<Arc<ScrapeContents>>) {
    let path = |group: &str| format!("/metrics/job/{job}/group/{group}");
    let (method, target, body) = match action {
        Action::Put { group, cells } => ("PUT", path(group), render_body(cells)),
        Action::Post { group, cells } => ("POST", path(group), render_body(cells)),
        Action::Delete { group } => ("DELETE", path(group), String::new()),
        Action::Inconsistent { group } => ("POST", path(group), "twice 1\ntwice 2\n".to_owned()),
        Action::Add { increment } => {
            let (series, value) = series_and_value(*increment);
            let body =
                format!("# TYPE {COUNTER} counter\n{COUNTER}{{series=\"{series}\"}} {value}\n");
            let method = if increment.is_multiple_of(2) { "PUT" } else { "POST" };
            (method, format!("/add/metrics/job/counters/group/{}", series % 2), body)
        }
        Action::Sum(total) => {
            let ((series, value), start) = (total.series_and_value(), FIRST_START + total.writer);
            let body = format!("# TYPE {SUM} counter\n{SUM}{{series=\"{series}\"}} {value}\n");
            let method = if total.step.is_multiple_of(2) { "PUT" } else { "POST" };
            (method, format!("/sum/{start}-w/metrics/job/counters/group/{}", series % 2), body)
        }
        Action::Wipe => ("PUT", "/api/v1/admin/wipe".to_owned(), String::new()),
        Action::Scrape => ("GET", "/metrics".to_owned(), String::new()),
    };
    let key: Vec<_> = key.iter().map(|key| ("Idempotency-Key", *key)).collect();
    let request = http::request(method, &target, &key, body.as_bytes());
    match http::exchange(to, &request, timeout) {
        Ok(response) => classify(action, &response, job),
        Err(RequestError::NotSent(err)) => (Outcome::Rejected(transport_error(&err)), None),
        Err(RequestError::Sent(err)) => (Outcome::Unknown(transport_error(&err)), None),
    }
}

fn transport_error(err: &std::io::Error) -> OpError {
    OpError { status: None, detail: err.to_string() }
}

/// Renders a push in the text format. All series of a family have the same value.
fn render_body(cells: &Cells) -> String {
    let mut body = String::new();
    let pad = "x".repeat(PADDING);
    for (family, cell) in cells {
        for number in 0..cell.series {
            body.push_str(family);
            if cell.series > 1 {
                body.extend(["{n=\"", &number.to_string(), "\",pad=\"", &pad, "\"}"]);
            }
            body.extend([" ", &cell.value.to_string(), "\n"]);
        }
    }
    body
}

/// Classifies a response.
fn classify(
    action: &Action,
    response: &Response,
    job: &str,
) -> (Outcome, Option<Arc<ScrapeContents>>) {
    let detail: String = response.text().trim_end().chars().take(200).collect();
    let error = |detail| OpError { status: Some(response.status), detail };
    let success = match action {
        Action::Scrape
        | Action::Put { .. }
        | Action::Post { .. }
        | Action::Add { .. }
        | Action::Sum(_) => 200,
        Action::Delete { .. } | Action::Wipe => 202,
        Action::Inconsistent { .. } => 400,
    };
    if response.status == success {
        let Some(stamp) = stamp(response) else { return (failure(response, detail), None) };
        if *action != Action::Scrape {
            let is_uncounted = response.text().contains("was not counted");
            return (Outcome::Ok(LogPosition { is_uncounted, ..stamp }), None);
        }
        return match scrape::parse(&response.body, job) {
            Ok(scraped) => (Outcome::Ok(stamp), Some(Arc::new(scraped))),
            Err(text) => (Outcome::Unknown(error(text)), None),
        };
    }
    // A write that was applied despite a 503 is ok, so that the checkers require its effect.
    // A writer's total is not, because that response lacks the warnings.
    let is_applied = response.status == 503 && applied(response) == Some("yes");
    match stamp(response) {
        Some(stamp) if is_applied && !matches!(action, Action::Scrape | Action::Sum(_)) => {
            (Outcome::Ok(stamp), None)
        }
        _ => (failure(response, detail), None),
    }
}

/// Decides between fail and info. `applied=no` always means fail, so that the checkers verify it.
fn failure(response: &Response, detail: String) -> Outcome {
    let is_definite = if response.header(ERROR_HEADER).is_some() {
        applied(response) == Some("no")
    } else {
        // The HTTP layer rejects a malformed request without the header.
        (400..500).contains(&response.status)
    };
    let error = OpError { status: Some(response.status), detail };
    if is_definite { Outcome::Rejected(error) } else { Outcome::Unknown(error) }
}

/// The `applied` parameter of the error header.
fn applied(response: &Response) -> Option<&str> {
    let mut parameters = response.header(ERROR_HEADER)?.split(';').skip(1);
    parameters.find_map(|parameter| parameter.trim().strip_prefix("applied="))
}

fn stamp(response: &Response) -> Option<LogPosition> {
    let number = |name: &str| response.header(name)?.parse().ok();
    Some(LogPosition::new(
        number("X-Quorumgate-Index")?,
        number("X-Quorumgate-Term")?,
        response.header("X-Quorumgate-Replica")?,
    ))
}

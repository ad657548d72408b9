//! PUT and POST: parse, check what needs no state, commit, answer.

use std::ops::ControlFlow;

use axum::Extension;
use axum::extract::State;
use axum::response::IntoResponse as _;
use http::header::CONTENT_TYPE;
use http::{Method, StatusCode};
use tokio::time::Instant;

use crate::exposition::media::{BodyFormat, body_format};
use crate::exposition::{ParseError, ParseRules, Understood, understand};
use crate::group::{Change, Outcome, PushMode, PushRules, is_showable, prepare_push};
use crate::http::answer::error::ApiError;
use crate::http::answer::reply::Reply;
use crate::http::budget::Lease;
use crate::http::edge::{Call, Edge, EdgeState, Stamp, offload};
use crate::http::request::body::{Decoded, Encoded};
use crate::http::request::import::{IMPORT, ImportMode};
use crate::http::request::path::PathLabels;
use crate::http::request::weight::{label_bytes, parsed_bytes};
use crate::http::request::{doubts, request_id, schedule};
use crate::http::routing::GroupPath;
use crate::http::spans;
use crate::limits::{ENTRY_BYTES_MAX, Limits};
use crate::pb::client::{MetricFamily, MetricType};
use crate::telemetry::audit::Notes;
use crate::telemetry::trace::{self, Span};

/// The one own family that is in every scrape; the others are elsewhere, or give way.
const ALWAYS_SHOWN: &[(&str, MetricType)] = &[("pushgateway_build_info", MetricType::Gauge)];

/// Answers a push.
pub(crate) async fn push(
    State(edge): EdgeState,
    route: GroupPath,
    mut call: Call,
) -> Result<Reply, ApiError> {
    let options = &edge.options;
    let labels = PathLabels::parse(&route, options.utf8_names)?;
    labels.check_limits(&options.limits)?;
    let mut schedule = schedule::asked(&call.head.headers)?;
    let mode = if call.head.method == Method::PUT { PushMode::Replace } else { PushMode::Merge };
    let import = ImportMode::of(&call.head.headers, mode)?;
    let mut body = call.exchange.body.lock().await;
    let encoded = spans::end(Span::step("read body"), body.read_all().await)?;
    call.waited = body.waited;
    let content_type = call.head.headers.get(CONTENT_TYPE).and_then(|value| value.to_str().ok());
    let pushed = Pushed {
        labels,
        mode,
        format: body_format(content_type),
        rules: ParseRules::new(&options.limits, options.utf8_names),
        limits: options.limits.clone(),
        beside_own: options.inline_self_metrics,
        audit: Notes::current(),
    };
    let deadline = edge.deadline(&call);
    // The lease is held until the change is committed: until then it is in memory.
    let (mut change, _lease, mut warnings) =
        Box::pin(pushed.prepare(&edge, encoded, deadline)).await?;
    if let Some(key) = change.key() {
        schedule.ttl_by_rule = options.ttl.of(key.job());
    }
    change.set_schedule(schedule);
    if let Some(import) = import {
        change = import.import(change)?;
    }

    let id = request_id::of_group_change(&call.head, &call.caller.principal, &route);
    let applied = edge.replica.propose(id, change, deadline).await?;
    let stamp = Stamp::after(&applied);
    let success = if options.checked { StatusCode::OK } else { StatusCode::ACCEPTED };
    let mut reply = match applied.outcome {
        Outcome::Applied => {
            warnings.extend(doubts::of_slashes(call.head.uri.path()));
            call.accept(success, &warnings)
        }
        outcome if outcome.is_group_exists() => ApiError::GroupExists.into_response(),
        Outcome::Rejected(reason) if options.checked || import.is_some() => {
            ApiError::Rejected(reason).into_response()
        }
        // The client gets a success status, as from the Pushgateway, but the layers log the error.
        Outcome::Rejected(reason) => {
            (success, Extension(ApiError::Rejected(reason))).into_response()
        }
        Outcome::OverLimit(text) => ApiError::OverLimit(text).into_response(),
    };
    reply.headers_mut().extend(call.head.headers.get(IMPORT).map(|mode| (IMPORT, mode.clone())));
    Ok(edge.stamp(reply, stamp))
}

/// A push before its body is looked at.
struct Pushed {
    labels: PathLabels,
    mode: PushMode,
    format: BodyFormat,
    rules: ParseRules,
    limits: Limits,
    /// Whether scrapes have the metrics of the process, too.
    beside_own: bool,
    audit: Notes,
}

/// What is to be committed, what that takes of the budget for bodies, and what the client may have meant
/// otherwise.
type Prepared = (Change, Lease, Vec<String>);

impl Pushed {
    /// Decodes and parses the body when it is its turn.
    async fn prepare(
        mut self,
        edge: &Edge,
        mut encoded: Encoded,
        deadline: Instant,
    ) -> Result<Prepared, ApiError> {
        let mut bytes = encoded.expected_bytes();
        loop {
            let turn = edge.parsers.turn(bytes, deadline).await?;
            let (heavy, within) = (turn.is_heavy(), turn.bytes_max);
            let work = move || {
                // The turn lasts as long as the work, also when nobody waits for it any more.
                let _turn = turn;
                Ok::<_, ApiError>(match encoded.decode(&self.limits, within)? {
                    ControlFlow::Break(body) => ControlFlow::Break(self.into_change(body)?),
                    ControlFlow::Continue(encoded) => ControlFlow::Continue((self, encoded)),
                })
            };
            match offload(heavy, move || spans::end(Span::step("parse"), work())).await?? {
                ControlFlow::Break(prepared) => return Ok(prepared),
                ControlFlow::Continue(longer) => (self, encoded) = longer,
            }
            bytes = within.saturating_add(1);
        }
    }

    fn into_change(self, Decoded { bytes, mut lease }: Decoded) -> Result<Prepared, ApiError> {
        let (len, all) = (bytes.len(), self.limits.inflight_bytes);
        let mut room = |more| lease.unfold_to(len.saturating_add(more), all).is_ok();
        let understood = understand(self.format, &bytes, &self.rules, &mut room);
        let Understood { families, clean, warning } = understood.map_err(|error| match error {
            ParseError::NoRoom => ApiError::OutOfBodyMemory,
            ParseError::TooLarge(text) => ApiError::TooManySeries(text),
            ParseError::Syntax(text) => ApiError::Parse(text),
        })?;
        let key = self
            .labels
            .into_key()
            .map_err(|fault| ApiError::Rejected(fault.reason(first_name(&families))))?;
        spans::group(&key);
        let series: usize = families.iter().map(|family| family.metric.len()).sum();
        Span::current().number(trace::key::SERIES, series).number(trace::key::BYTES, len);
        self.audit.note(|line| (line.series, line.bytes) = (Some(series), Some(len as u64)));
        let (exposed, max) = (label_bytes(&key, &families), self.limits.decoded_body_bytes);
        if exposed > max {
            return Err(ApiError::TooManySeries(format!(
                "a scrape would repeat {exposed} bytes of labels for this push, {max} are allowed \
                 (--limits.decoded-body-bytes)"
            )));
        }
        if !room(parsed_bytes(&key, &families)) {
            return Err(ApiError::OutOfBodyMemory);
        }
        let mut warnings = Vec::from_iter(warning.map(str::to_owned));
        if self.format == BodyFormat::Text {
            warnings.extend(doubts::of_format(&clean, &families));
        }
        if self.beside_own {
            warnings.extend(doubts::of_own_names(&families));
        }
        drop(clean);
        drop(bytes);
        let rules = PushRules { labels_max: self.rules.labels_max, own: ALWAYS_SHOWN };
        match prepare_push(key, self.mode, families, &rules) {
            Change::FailedPush { key, reason, .. } if !is_showable(&key) => {
                Err(ApiError::Rejected(reason))
            }
            change => {
                check_entry(&change)?;
                Ok((change, lease, warnings))
            }
        }
    }
}

/// Refuses what the leader could not send to the others: with it in its log, it would wait for them for
/// ever.
fn check_entry(change: &Change) -> Result<(), ApiError> {
    let bytes = change.encoded_len();
    if bytes <= ENTRY_BYTES_MAX {
        return Ok(());
    }
    Err(ApiError::BodyTooLarge(format!(
        "this push would be {bytes} bytes in the log, {ENTRY_BYTES_MAX} are possible"
    )))
}

/// The family that a refusal blames: there is at least the one of push times.
fn first_name(families: &[MetricFamily]) -> &str {
    families.first().map_or("push_time_seconds", |family| family.name())
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;
    use crate::group::{GroupingKey, PushedFamily};

    /// The bytes are not looked at, so the system never has to find them.
    #[test]
    fn what_no_replica_could_be_sent_is_too_large() {
        let push = |bytes: usize| Change::Push {
            key: GroupingKey::new([("job".to_owned(), "j".to_owned())]),
            mode: PushMode::Merge,
            schedule: None,
            families: vec![PushedFamily {
                name: "a".to_owned(),
                help: String::new(),
                kind: MetricType::Gauge,
                metrics: Bytes::from(vec![0; bytes]),
            }],
        };
        assert_eq!(check_entry(&push(ENTRY_BYTES_MAX - 1000)), Ok(()));
        let refused = check_entry(&push(ENTRY_BYTES_MAX)).unwrap_err();
        assert_eq!(refused.status(), StatusCode::PAYLOAD_TOO_LARGE);
    }
}

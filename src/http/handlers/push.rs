//! PUT and POST: parse, check what needs no state, commit, answer.

use http::StatusCode;
use http::header::CONTENT_TYPE;

use crate::exposition::media::{BodyFormat, body_format};
use crate::exposition::{ParseError, ParseRules, parse_body};
use crate::group::{Change, Outcome, PushMode, PushRules, is_showable, prepare_push};
use crate::http::answer::error::ApiError;
use crate::http::answer::reply::{self, Reply};
use crate::http::budget::Lease;
use crate::http::edge::{Call, Edge, Stamp, offload};
use crate::http::request::body::{BodyReader, ContentEncoding, Encoded};
use crate::http::request::path::PathLabels;
use crate::http::request::weight::{label_bytes, parsed_bytes};
use crate::http::request::{doubts, request_id};
use crate::http::router::{GroupRoute, GroupVerb};
use crate::http::spans;
use crate::limits::{ENTRY_BYTES_MAX, Limits};
use crate::pb::client::MetricFamily;
use crate::telemetry;
use crate::telemetry::trace::{self, Span};

/// A longer body is parsed outside the runtime's threads.
const HEAVY_BYTES: usize = 16 << 10;

/// Answers a push.
pub(crate) async fn push(
    edge: &Edge,
    call: Call<'_>,
    body: &mut BodyReader<'_>,
    route: &GroupRoute,
) -> Result<Reply, ApiError> {
    let options = &edge.options;
    let labels = PathLabels::parse(route, options.utf8_names)?;
    labels.check_limits(&options.limits)?;
    let encoded = spans::end(Span::step("read body"), body.read_all().await)?;
    let content_type = call.head.headers.get(CONTENT_TYPE).and_then(|value| value.to_str().ok());
    let pushed = Pushed {
        labels,
        mode: if route.verb == GroupVerb::Put { PushMode::Replace } else { PushMode::Merge },
        format: body_format(content_type),
        rules: ParseRules::new(&options.limits, options.utf8_names),
        limits: options.limits.clone(),
    };
    // Two thousand compressed bytes can be two million.
    let compressed = encoded.encoding != ContentEncoding::Identity;
    let heavy = compressed || encoded.bytes.len() > HEAVY_BYTES;
    let deadline = edge.deadline(call);
    let turn = if heavy { Some(edge.parser_turn(deadline).await?) } else { None };
    // The turn lasts as long as the work, also when nobody waits for it any more. The lease is held
    // until the change is committed: until then it is in memory.
    let work = move || (spans::end(Span::step("parse"), pushed.into_change(encoded)), turn);
    let (change, _lease, doubt) = offload(heavy, work).await?.0?;

    let id = request_id::of_group_change(call.head, route);
    let applied = edge.replica.propose(id, change, deadline).await?;
    let stamp = Stamp::after(&applied);
    let success = if options.checked { StatusCode::OK } else { StatusCode::ACCEPTED };
    let reply = match applied.outcome {
        Outcome::Applied => {
            let doubts = [doubts::of_slashes(call.head.uri.path()), doubt];
            call.accept(success, &doubts.into_iter().flatten().collect::<Vec<_>>())
        }
        Outcome::Rejected(reason) => {
            let refusal = edge.refuse(call, &ApiError::Rejected(reason));
            if options.checked { refusal } else { reply::empty(success) }
        }
        Outcome::OverLimit(text) => edge.refuse(call, &ApiError::OverLimit(text)),
    };
    Ok(edge.stamp(reply, stamp))
}

/// A push before its body is looked at.
struct Pushed {
    labels: PathLabels,
    mode: PushMode,
    format: BodyFormat,
    rules: ParseRules,
    limits: Limits,
}

impl Pushed {
    /// Makes of the body what is to be committed, and what that takes of the budget for bodies; with
    /// what the client may have meant otherwise.
    fn into_change(self, encoded: Encoded) -> Result<(Change, Lease, Option<String>), ApiError> {
        let mut body = encoded.decode(&self.limits)?;
        let families = parse_body(self.format, &body.bytes, &self.rules);
        let families = families.map_err(|error| match error {
            ParseError::TooLarge(text) => ApiError::TooManySeries(text),
            ParseError::Syntax(text) => ApiError::Parse(text),
        })?;
        let key = self
            .labels
            .into_key()
            .map_err(|fault| ApiError::Rejected(fault.reason(first_name(&families))))?;
        spans::group(&key);
        let series: usize = families.iter().map(|family| family.metric.len()).sum();
        Span::current()
            .number(trace::key::SERIES, series)
            .number(trace::key::BYTES, body.bytes.len());
        let (exposed, max) = (label_bytes(&key, &families), self.limits.decoded_body_bytes);
        if exposed > max {
            return Err(ApiError::TooManySeries(format!(
                "a scrape would repeat {exposed} bytes of labels for this push, {max} are allowed \
                 (--limits.decoded-body-bytes)"
            )));
        }
        let needed = body.bytes.len().saturating_add(parsed_bytes(&key, &families));
        body.lease.grow_to(needed).map_err(|_| ApiError::OutOfBodyMemory)?;
        let is_text = self.format == BodyFormat::Text;
        let doubt = is_text.then(|| doubts::of_format(&body.bytes, &families)).flatten();
        let lease = body.lease;
        drop(body.bytes);
        let rules = PushRules { labels_max: self.rules.labels_max, own: telemetry::own_families() };
        match prepare_push(key, self.mode, families, &rules) {
            Change::FailedPush { key, reason } if !is_showable(&key) => {
                Err(ApiError::Rejected(reason))
            }
            change => {
                check_entry(&change)?;
                Ok((change, lease, doubt))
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
    use crate::pb::client::MetricType;

    /// The bytes are not looked at, so the system never has to find them.
    #[test]
    fn what_no_replica_could_be_sent_is_too_large() {
        let push = |bytes: usize| Change::Push {
            key: GroupingKey::new([("job".to_owned(), "j".to_owned())]),
            mode: PushMode::Merge,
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

//! Which requests get a line in the audit log, and what it says of them.

use std::pin::Pin;

use http::{HeaderValue, StatusCode};
use tokio::time::timeout;

use super::access::Principal;
use super::admission::Admission;
use super::answer::error::ApiError;
use super::answer::reply::Reply;
use super::edge::{Call, Edge};
use super::request::parameters::Parameters;
use super::request::path::PathLabels;
use super::request::{schedule, selection};
use super::router::{Decision, GroupVerb, MemberVerb, Route};
use crate::raft::Unavailable;
use crate::telemetry::audit::{self, Ending, Line, Record};
use crate::telemetry::trace::Span;

/// Of a query, only selectors and these are written: a proxy's token may stand beside them.
const PARAMETERS: &[&str] =
    &[selection::KEEP_SCHEDULED, "member", "address", "older_than", "dry_run"];

/// What the log calls the requests of a route, if they have a name.
fn verb(route: &Route) -> Option<&'static str> {
    Some(match route {
        Route::Group(group) if group.verb == GroupVerb::Delete => "delete",
        Route::Group(_) => "push",
        Route::ApiDeleteGroups => "delete-matching",
        Route::ApiWipe => "wipe",
        Route::Quit => "quit",
        Route::ApiSnapshot => "snapshot",
        Route::ApiMember(MemberVerb::Add) => "member-add",
        Route::ApiMember(MemberVerb::Remove) => "member-remove",
        Route::ApiMember(MemberVerb::Promote) => "member-promote",
        Route::ApiMember(MemberVerb::FinishUpgrade) => "upgrade-finish",
        Route::ApiMember(MemberVerb::Unfence) => "unfence",
        Route::ApiMember(MemberVerb::Lead) => "leader-transfer",
        _ => return None,
    })
}

/// Whether a request depends on its line. What operators mend a cluster with never does.
fn needs_line(route: &Route) -> bool {
    audit::is_required()
        && verb(route).is_some()
        && !matches!(route, Route::Quit | Route::ApiSnapshot | Route::ApiMember(_))
}

/// Refuses a change whose line could not be written, where that is required.
pub(super) fn check(route: &Route) -> Result<(), ApiError> {
    if needs_line(route) && audit::forbids_changes() {
        return Err(ApiError::Unaudited("nothing was changed"));
    }
    Ok(())
}

/// Has a request answered, and writes its line if it is to have one.
pub(super) async fn around(
    edge: &Edge,
    admission: &Admission,
    call: Call<'_>,
    announced_bytes: Option<u64>,
    answering: Pin<&mut impl Future<Output = Reply>>,
) -> Reply {
    if !audit::is_on() {
        return answering.await;
    }
    let decision = admission.decision(call.head);
    let route = if let Decision::Handle(route) = &decision { Some(route) } else { None };
    let Some(mut line) = line_of(edge, call, route) else { return answering.await };
    line.bytes = announced_bytes;
    let record = Record::begin(line);
    let reply = record.around(answering).await;
    record.note(|line| conclude(line, reply.status()));
    if reply.status().is_success()
        && route.is_some_and(needs_line)
        && timeout(edge.options.limits.request_timeout, record.written()).await != Ok(true)
    {
        let mut refusal =
            edge.refuse(call, &ApiError::Unaudited("the change has taken effect all the same"));
        if let Some(guard) = &edge.options.guard {
            guard.finish(call.head, &mut refusal);
        }
        return refusal;
    }
    reply
}

/// What the head of a request says.
fn line_of(edge: &Edge, call: Call<'_>, route: Option<&Route>) -> Option<Line> {
    // Such as a wipe without the admin API, or a push to a path that is redirected.
    let astray = (!call.head.method.is_safe()).then_some("other");
    let verb = route.and_then(verb).or(astray)?;
    let address = call.peer.address().map_or_else(|| call.peer.to_string(), |at| at.to_string());
    let mut line = Line::new(verb, address, Span::current().context());
    line.principal(&call.caller.principal.to_string());
    line.method(call.head.method.as_str());
    if let Some(Route::Group(group)) = route
        && let Ok(Ok(key)) =
            PathLabels::parse(group, edge.options.utf8_names).map(PathLabels::into_key)
    {
        // An expiry has no line, so this one tells who has asked for it.
        for (name, header) in [("ttl", schedule::TTL), ("expect_every", schedule::EXPECT_EVERY)] {
            if let Some(Ok(value)) = call.head.headers.get(header).map(HeaderValue::to_str) {
                line.detail(name, value);
            }
        }
        // The job first, so that no number of other labels pushes it out.
        let (job, others): (Vec<_>, Vec<_>) = key.labels().partition(|(name, _)| *name == "job");
        job.into_iter().chain(others).for_each(|(name, value)| line.label(name, value));
        return Some(line);
    }
    line.detail("path", call.head.uri.path());
    for (name, value) in
        selection::parameters(call.query()).unwrap_or_else(|_| Parameters::of(call.query())).0
    {
        if selection::MATCH.contains(&name.as_str()) {
            line.detail(selection::MATCH[0], &value);
        } else if PARAMETERS.contains(&name.as_str()) {
            line.detail(&name, &value);
        }
    }
    Some(line)
}

/// Says who has been proven to make the current request; at once, since it may never get an answer.
pub(super) fn asked_by(principal: &Principal) {
    audit::note(|line| line.principal(&principal.to_string()));
}

/// Says why the current request is refused.
pub(super) fn refused(error: &ApiError, text: &str) {
    let result = match error {
        ApiError::Unavailable(Unavailable::Timeout(_) | Unavailable::Fatal(_)) => Ending::Unknown,
        _ => Ending::Refused,
    };
    audit::note(|line| line.fail(result, text));
}

fn conclude(line: &mut Line, status: StatusCode) {
    line.status = Some(status.as_u16());
    line.result = match status {
        StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN => Ending::Denied,
        // Also with a status of success, which unchecked pushes always get.
        _ if line.has_failed() => line.result,
        _ if status.is_success() => Ending::Done,
        _ => Ending::Refused,
    };
}

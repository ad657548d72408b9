//! The audit layer: writes one audit log line for each request that changes something, or tries to.

use axum::response::IntoResponse as _;
use http::request::Parts;
use http::{HeaderValue, StatusCode};
use tokio::time::timeout;

use super::{RouteContext, auth, errors};
use crate::api::error::Effect;
use crate::auth::{Principal, has_certificate};
use crate::http::request::parameters::Parameters;
use crate::http::request::path::PathLabels;
use crate::http::request::{adding, schedule, selection};
use crate::http::response::error::ApiError;
use crate::http::response::reply::Reply;
use crate::http::routing::Permission;
use crate::http::state::RequestContext;
use crate::telemetry::audit::{self, AuditOutcome, Line, Record};
use crate::telemetry::client_log::Peer;
use crate::telemetry::trace::Span;

/// The query parameters that are logged besides selectors. Others may hold a proxy's token.
const PARAMETERS: &[&str] =
    &[selection::KEEP_SCHEDULED, "member", "address", "duration", "older_than", "dry_run"];

pub(super) async fn audit(route: &RouteContext, ctx: &mut RequestContext) -> Reply {
    match audit::is_enabled().then(|| start_line(route, &ctx.head, ctx.peer)).flatten() {
        Some(line) => Box::pin(with_line(route, ctx, line)).await,
        None => auth::authorize(route, ctx).await,
    }
}

async fn with_line(route: &RouteContext, ctx: &mut RequestContext, mut line: Line) -> Reply {
    line.bytes = ctx.content_length;
    let record = Record::new(line);
    let reply = record.scope(auth::authorize(route, ctx)).await;
    record.update(|line| finish_line(line, &reply));
    if reply.status().is_success()
        && route.spec.changes_groups
        && audit::is_required()
        && timeout(ctx.timeout, record.finish()).await != Ok(true)
    {
        // An unchecked push that was rejected has a success status, too.
        let rejection = reply.extensions().get::<ApiError>();
        if let Some(rejection) = rejection {
            errors::report(
                &route.state.metrics,
                rejection,
                &ctx.head.method,
                ctx.head.uri.path(),
                ctx.peer,
            );
        }
        let effect = rejection.map_or(Effect::Applied, ApiError::effect);
        let mut error = ApiError::Unaudited(effect).into_response();
        if let Some(guard) = &route.state.options.guard {
            guard.add_response_headers(has_certificate(&ctx.head.extensions), &mut error);
        }
        return error;
    }
    reply
}

/// The part of the line that the request head determines; None if the request is not audited.
fn start_line(route: &RouteContext, head: &Parts, peer: Peer) -> Option<Line> {
    // For example a wipe without the admin API, or a push to a path that is redirected.
    let unmatched = (!head.method.is_safe()).then_some("other");
    let group = route.group(&head.uri);
    let pushed_to = group.as_ref().filter(|_| route.spec.permission == Permission::PushJob);
    let mode = pushed_to.and_then(|group| {
        Some(adding::mode_name(route.state.options.add.mode(group, &head.headers)?, group.kind))
    });
    let verb = mode.or(route.spec.audit_verb).or(unmatched)?;
    let address = peer.address().map_or_else(|| peer.to_string(), |at| at.to_string());
    let mut line = Line::new(verb, address, Span::current().context());
    line.set_principal(&Principal::Anonymous.to_string());
    line.set_method(head.method.as_str());
    if let Some(group) = group
        && let Ok(Ok(key)) =
            PathLabels::parse(&group, route.state.settings().utf8_names).map(PathLabels::into_key)
    {
        add_schedule(&mut line, head);
        line.set_group(key.labels());
        if !group.writer.is_empty() {
            line.add_detail("writer", &String::from_utf8_lossy(&group.writer));
        }
        return Some(line);
    }
    if route.spec.permission == Permission::PushNamed {
        add_schedule(&mut line, head);
        return Some(line);
    }
    line.add_detail("path", head.uri.path());
    let query = head.uri.query();
    let parameters = selection::parameters(query).unwrap_or_else(|_| Parameters::from_query(query));
    for (name, value) in parameters.0 {
        if selection::MATCH.contains(&name.as_str()) {
            line.add_detail(selection::MATCH[0], &value);
        } else if PARAMETERS.contains(&name.as_str()) {
            line.add_detail(&name, &value);
        }
    }
    Some(line)
}

/// An expiry has no principal, so the line of a push records which client set the TTL.
fn add_schedule(line: &mut Line, head: &Parts) {
    for (name, header) in [("ttl", schedule::TTL), ("expect_every", schedule::EXPECT_EVERY)] {
        if let Some(Ok(value)) = head.headers.get(header).map(HeaderValue::to_str) {
            line.add_detail(name, value);
        }
    }
}

/// Adds the result of the request to its line.
fn finish_line(line: &mut Line, reply: &Reply) {
    if let Some(error) = reply.extensions().get::<ApiError>() {
        let is_unknown = error.effect() == Effect::Unknown;
        let outcome = if is_unknown { AuditOutcome::Unknown } else { AuditOutcome::Refused };
        line.fail(outcome, &error.redacted_text());
    }
    let status = reply.status();
    line.status = Some(status.as_u16());
    line.result = match status {
        StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN => AuditOutcome::Denied,
        // Keep a failure even with a success status, which unchecked pushes always get.
        _ if line.has_failed() => line.result,
        _ if status.is_success() => AuditOutcome::Done,
        _ => AuditOutcome::Refused,
    };
}

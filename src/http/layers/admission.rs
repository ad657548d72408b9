//! The admission layer: checks the request head, and limits how many requests are served at once.

use std::time::Duration;

use axum::response::IntoResponse as _;
use http::Method;
use http::header::CONTENT_ENCODING;
use tokio::sync::OwnedSemaphorePermit;
use tokio::time::Instant;

use super::{RouteContext, head};
use crate::api::error::Effect;
use crate::auth::denial::Denial;
use crate::auth::is_cross_site_write;
use crate::http::response::document;
use crate::http::response::error::{ApiError, ApiResult};
use crate::http::response::reply::{self, Reply};
use crate::http::routing::{Permission, Slot};
use crate::http::state::RequestContext;
use crate::limits::{EXPRESSION_BYTES_MAX, PAGE_BYTES_MAX, PAGES_PER_MEMORY};
use crate::memory::{self, Lease, Use};
use crate::raft::Unavailable;
use crate::telemetry::Handler;
use crate::telemetry::audit;
use crate::telemetry::trace::Span;

pub(super) async fn admit(route: &RouteContext, ctx: &mut RequestContext) -> Reply {
    let start = Instant::now();
    let span = Span::child_of_current("admission");
    let spec = &route.spec;
    let fail = |reply: Reply| {
        span.fail(reply.status());
        reply
    };
    if let Some(reply) = head::rejection(&route.state, &ctx.head) {
        return fail(reply);
    }
    if is_cross_site_write(&ctx.head, route.state.settings().external_url.as_deref()) {
        return fail(format_error(route, ApiError::Denied(Denial::CrossSite).into_response()));
    }
    if ctx.head.headers.contains_key(CONTENT_ENCODING)
        && route.state.paths.checks_encoding(ctx.head.uri.path())
    {
        // An empty push would clear its group, and more likely comes from a failed compressor.
        let may_be_empty = !matches!(ctx.head.method, Method::PUT | Method::POST);
        if let Err(error) = Box::pin(ctx.body.get_mut().check_gzip_header(may_be_empty)).await {
            return fail(error.into_response());
        }
    }
    ctx.admitted = Some(start);
    let (mut slot, mut lease) = (None, None);
    if spec.slot != Slot::None {
        match Box::pin(acquire(route, ctx.query(), ctx.timeout)).await {
            Ok((permit, memory, waited)) => {
                ctx.waited += waited;
                (slot, lease) = (Some(permit), memory);
            }
            Err(error) => return fail(format_error(route, error.into_response())),
        }
    }
    drop(span);
    let delay = ctx.arrival.initial_delay;
    let reply = if delay >= ctx.timeout && !ctx.head.method.is_safe() {
        let why = format!("the request may have waited {delay:.1?} to be read, past its timeout");
        ApiError::Unavailable(Unavailable::Stalled(why)).into_response()
    } else if spec.changes_groups && audit::forbids_changes() {
        ApiError::Unaudited(Effect::NotApplied).into_response()
    } else {
        route.handler.call(&route.state, ctx).await
    };
    let reply = format_error(route, reply);
    if lease.is_some() {
        reply::hold(reply, (lease, slot.filter(|_| spec.slot == Slot::Response)))
    } else {
        reply
    }
}

/// Waits for a slot, and for memory if the route reads the state. Also returns the time waited for the
/// slot. That for memory may exceed the read timeout, and would leave no time to reach a healthy quorum.
async fn acquire(
    route: &RouteContext,
    query: Option<&str>,
    timeout: Duration,
) -> ApiResult<(OwnedSemaphorePermit, Option<Lease>, Duration)> {
    let (permit, waited) = route.state.slots.acquire(timeout).await?;
    let used_for = match (route.spec.permission, route.spec.slot) {
        (Permission::DeleteSelected, _) => Use::Deleting,
        (Permission::ReadGroups, _) | (_, Slot::Response) => Use::Reading,
        _ => return Ok((permit, None, waited)),
    };
    let mut lease = Lease::new(used_for, 0);
    let bytes = memory_to_read(route, query.unwrap_or_default());
    lease.grow(bytes, timeout.saturating_sub(waited)).await.map_err(ApiError::Memory)?;
    Ok((permit, Some(lease), waited))
}

/// The working memory of a read. Its response is buffered only in spare memory.
fn memory_to_read(route: &RouteContext, query: &str) -> usize {
    /// For a thread, a compressor and the frames of a stream.
    const BUFFER_BYTES: usize = 768 << 10;
    let state = route.state.replica.footprint();
    // For copies of the largest family, and for lists of groups.
    let for_state =
        state.largest_write / if route.spec.slot == Slot::Response { 2 } else { 8 } + state.listing;
    let has_regex = ["~", "%7E", "%7e"].iter().any(|it| query.contains(it));
    let is_page = route.spec.handler_label == Some(Handler::Status);
    BUFFER_BYTES
        + usize::try_from(for_state).unwrap_or(0)
        + usize::from(has_regex) * 3 * EXPRESSION_BYTES_MAX
        + usize::from(is_page) * 8 * memory::limit().share(PAGES_PER_MEMORY, PAGE_BYTES_MAX)
}

/// Turns an error into a JSON document, if the route uses those.
fn format_error(route: &RouteContext, reply: Reply) -> Reply {
    let error = route.spec.json_errors.then(|| reply.extensions().get::<ApiError>()).flatten();
    match error.map(ApiError::to_string) {
        Some(text) => document::json_error(reply, text),
        None => reply,
    }
}

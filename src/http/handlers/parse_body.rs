//! Decompresses and parses a request body, within the limits on parsers and memory.

use std::ops::ControlFlow;

use bytes::Bytes;
use tokio::time::Instant;

use crate::exposition::ReserveMemory;
use crate::http::capacity::budget::Lease;
use crate::http::request::body::{Decoded, Encoded};
use crate::http::response::error::ApiResult;
use crate::http::spans;
use crate::http::state::{AppState, offload};
use crate::limits::Limits;
use crate::telemetry::trace::Span;

/// Everything needed to parse one body, on any thread.
pub(super) trait BodyParser: Sized + Send + 'static {
    type Parsed: Send + 'static;

    /// The decompressed size up to which a body is parsed on an async worker.
    fn inline_bytes_max(&self) -> usize;

    fn limits(&self) -> &Limits;

    /// Parses a decompressed body.
    fn parse(self, body: Bytes, reserve: ReserveMemory<'_>) -> ApiResult<Self::Parsed>;
}

/// What a parser returns, and the lease on the memory budget that covers it.
type Leased<P> = (<P as BodyParser>::Parsed, Lease);

/// Decompresses and parses the body. Queues again if it is larger than its parser permit allows.
pub(super) async fn parse_body<P: BodyParser>(
    state: &AppState,
    mut parser: P,
    mut body: Encoded,
    deadline: Instant,
) -> ApiResult<Leased<P>> {
    let mut bytes = body.expected_bytes();
    loop {
        let permit = state.parsers.acquire(bytes, parser.inline_bytes_max(), deadline).await?;
        let heavy = permit.is_heavy();
        let bytes_max = permit.bytes_max;
        let work = move || {
            // Hold the permit until the work ends, even if the request is cancelled.
            let _permit = permit;
            attempt(parser, body, bytes_max)
        };
        let traced = move || spans::end_step(Span::child_of_current("parse"), work());
        match offload(heavy, traced).await?? {
            ControlFlow::Break(done) => return Ok(done),
            ControlFlow::Continue(larger) => (parser, body) = larger,
        }
        bytes = bytes_max.saturating_add(1);
    }
}

/// Returns the parser and its body again if the permit does not cover the work.
fn attempt<P: BodyParser>(
    parser: P,
    body: Encoded,
    bytes_max: usize,
) -> ApiResult<ControlFlow<Leased<P>, (P, Encoded)>> {
    let Decoded { bytes, mut lease } = match body.decode(parser.limits(), bytes_max)? {
        ControlFlow::Break(decoded) => decoded,
        ControlFlow::Continue(body) => return Ok(ControlFlow::Continue((parser, body))),
    };
    let len = bytes.len();
    let budget = parser.limits().inflight_bytes;
    let reserve = &mut |more| lease.grow_leaving_reserve(len.saturating_add(more), budget).is_ok();
    Ok(ControlFlow::Break((parser.parse(bytes, reserve)?, lease)))
}

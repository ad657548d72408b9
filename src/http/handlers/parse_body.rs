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
use crate::limits::{BODY_BYTES_SMALL, Limits};
use crate::telemetry::trace::Span;

/// Everything needed to parse one body, on any thread.
pub(super) trait BodyParser: Sized + Send + 'static {
    type Parsed: Send + 'static;

    fn limits(&self) -> &Limits;

    /// Parses a decompressed body. Unless `may_be_slow`, it may return itself and the body instead, and
    /// is then called again on a blocking thread.
    fn try_parse(
        self,
        body: Bytes,
        may_be_slow: bool,
        reserve: ReserveMemory<'_>,
    ) -> ApiResult<ControlFlow<Self::Parsed, (Self, Bytes)>>;
}

/// A body that waits to be parsed.
enum Waiting {
    Encoded(Encoded),
    Decoded(Decoded),
}

/// What a parser returns, and the lease on the memory budget that covers it.
type Leased<P> = (<P as BodyParser>::Parsed, Lease);

/// Decompresses and parses the body. Queues again if it is larger than its parser permit allows.
pub(super) async fn parse_body<P: BodyParser>(
    state: &AppState,
    mut parser: P,
    encoded: Encoded,
    deadline: Instant,
) -> ApiResult<Leased<P>> {
    let (mut bytes, mut body) = (encoded.expected_bytes(), Waiting::Encoded(encoded));
    loop {
        let permit = state.parsers.acquire(bytes, deadline).await?;
        let (heavy, bytes_max) = (permit.is_heavy(), permit.bytes_max);
        let work = move || {
            // Hold the permit until the work ends, even if the request is cancelled.
            let _permit = permit;
            attempt(parser, body, bytes_max, heavy)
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
    body: Waiting,
    bytes_max: usize,
    heavy: bool,
) -> ApiResult<ControlFlow<Leased<P>, (P, Waiting)>> {
    let Decoded { bytes, mut lease } = match body {
        Waiting::Decoded(body) => body,
        Waiting::Encoded(encoded) => match encoded.decode(parser.limits(), bytes_max)? {
            ControlFlow::Break(body) => body,
            ControlFlow::Continue(it) => {
                return Ok(ControlFlow::Continue((parser, Waiting::Encoded(it))));
            }
        },
    };
    let (len, budget) = (bytes.len(), parser.limits().inflight_bytes);
    let reserve = &mut |more| lease.grow_leaving_reserve(len.saturating_add(more), budget).is_ok();
    Ok(match parser.try_parse(bytes, heavy || len <= BODY_BYTES_SMALL, reserve)? {
        ControlFlow::Break(done) => ControlFlow::Break((done, lease)),
        ControlFlow::Continue((parser, bytes)) => {
            ControlFlow::Continue((parser, Waiting::Decoded(Decoded { bytes, lease })))
        }
    })
}

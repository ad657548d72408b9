//! Decompresses and parses a request body, within the limits on parsers and memory.

use std::ops::ControlFlow;

use bytes::Bytes;
use tokio::time::Instant;

use crate::exposition::ReserveMemory;
use crate::http::request::body::{Encoded, Held};
use crate::http::response::error::{ApiError, ApiResult};
use crate::http::spans;
use crate::http::state::{AppState, offload};
use crate::limits::Limits;
use crate::memory::{self, Lease, Use};
use crate::telemetry::trace::Span;

/// The memory for parsing a typical body, as a multiple of its size.
const TYPICAL_EXPANSION: usize = 8;
/// An async worker cannot wait for memory. It parses one body at a time, and may always take this much.
const INLINE_BYTES_MAX: usize = 4 << 20;

/// Everything needed to parse one body, on any thread.
pub(super) trait BodyParser: Sized + Send + 'static {
    type Parsed: Send + 'static;

    /// The decompressed size up to which a body is parsed on an async worker.
    fn inline_bytes_max(&self) -> usize;

    fn limits(&self) -> &Limits;

    /// Parses a decompressed body.
    fn parse(self, body: Bytes, reserve: ReserveMemory<'_>) -> ApiResult<Self::Parsed>;
}

/// What a parser returns, and the memory that it takes.
pub(super) type Leased<P> = (<P as BodyParser>::Parsed, Held);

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
        let mut parsing = Lease::new(Use::Parsing, 0);
        if heavy {
            // A lone parser always gets this much, so it waits only for others.
            let most = usize::try_from(memory::limit().guaranteed()).unwrap_or(usize::MAX);
            let typical = bytes.saturating_mul(TYPICAL_EXPANSION).min(most);
            parsing.grow(typical, deadline.saturating_duration_since(Instant::now())).await?;
        }
        let work = move || {
            // Hold the permit until the work ends, even if the request is cancelled.
            let _permit = permit;
            attempt(parser, body, bytes_max, parsing, heavy.then_some(deadline))
        };
        let traced = move || spans::end_step(Span::child_of_current("parse"), work());
        match offload(heavy, traced).await?? {
            ControlFlow::Break(done) => return Ok(done),
            ControlFlow::Continue(larger) => (parser, body) = larger,
        }
        bytes = bytes_max.saturating_add(1);
    }
}

/// Returns the parser and its body again if the permit does not cover the work. Waits for memory up to
/// the `deadline`, if there is one.
fn attempt<P: BodyParser>(
    parser: P,
    mut body: Encoded,
    bytes_max: usize,
    mut parsing: Lease,
    deadline: Option<Instant>,
) -> ApiResult<ControlFlow<Leased<P>, (P, Encoded)>> {
    let (budget, mut shortage) = (parser.limits().inflight_bytes, None);
    // The body has arrived, so it is part of the measured use.
    body.held.memory = Lease::new(Use::SmallPush, 0);
    let mut reserve = |bytes| {
        body.held.inflight.grow_leaving_reserve(bytes, budget).is_ok() && {
            shortage = match deadline {
                Some(deadline) => parsing.grow_blocking(bytes, deadline).err(),
                None => parsing.try_grow(bytes.saturating_sub(INLINE_BYTES_MAX)).err(),
            };
            shortage.is_none()
        }
    };
    let mut len = 0;
    let parsed = match body.encoding.decode(&body.bytes, parser.limits(), bytes_max, &mut reserve) {
        Ok(None) => return Ok(ControlFlow::Continue((parser, body))),
        Ok(Some(bytes)) => {
            drop(body.bytes);
            len = bytes.len();
            parser.parse(bytes, &mut |more| reserve(len.saturating_add(more)))
        }
        Err(error) => Err(error),
    };
    let parsed = parsed.map_err(|error| shortage.map_or(error, ApiError::from))?;
    body.held.memory =
        Lease::new(if deadline.is_some() { Use::LargePush } else { Use::SmallPush }, 2 * len);
    Ok(ControlFlow::Break((parsed, body.held)))
}

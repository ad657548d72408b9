//! Reads request bodies, with limits on their size, their total memory and their upload time.

mod min_rate;

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use http::HeaderMap;
use http::header::{CONTENT_ENCODING, EXPECT};
use http_body::{Body as _, Frame};
use http_body_util::BodyExt as _;
use tokio::sync::OwnedSemaphorePermit;
use tokio::time::Instant;

use self::min_rate::{MinRate, is_fragmented};
use crate::exposition::ReserveMemory;
use crate::http::capacity::budget::{Lease, MemoryBudget};
use crate::http::capacity::concurrency::ConcurrencyLimit;
use crate::http::request::decode::{DecodeError, gzip, snappy};
use crate::http::response::error::{ApiError, ApiResult};
use crate::limits::{
    BODY_BYTES_FREE, BODY_BYTES_PER_SECOND_CROWDED, BODY_BYTES_PER_SECOND_MIN, BODY_LINGER, Limits,
};
use crate::memory::{self, Use};

/// How often a lagging upload checks whether another request is waiting for its slot.
const WAITER_CHECK_INTERVAL: Duration = Duration::from_millis(250);
/// A conservative compression ratio for metrics, used to estimate the decompressed size.
const TYPICAL_COMPRESSION_RATIO: usize = 4;

/// The limits, memory budget and concurrency slots that all request bodies share.
pub(crate) struct BodyResources {
    limits: Limits,
    budget: MemoryBudget,
    /// Slots for fully received bodies up to [`BODY_BYTES_FREE`]. A slow client cannot hold one.
    small_slots: ConcurrencyLimit,
    /// Slots for larger bodies, acquired as soon as a body exceeds that size.
    large_slots: ConcurrencyLimit,
}

impl BodyResources {
    fn hold_nothing(&self) -> Held {
        Held { inflight: self.budget.lease(), memory: memory::Lease::new(Use::SmallPush, 0) }
    }

    pub(crate) fn new(limits: &Limits) -> BodyResources {
        BodyResources {
            limits: limits.clone(),
            budget: MemoryBudget::for_bodies(limits),
            small_slots: ConcurrencyLimit::new(limits),
            large_slots: ConcurrencyLimit::new(limits),
        }
    }
}

pub(crate) type RequestBody = axum::body::Body;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ContentEncoding {
    /// Not compressed. Also used for unknown encodings, which the Pushgateway ignores.
    Identity,
    Gzip,
    Snappy,
}

impl ContentEncoding {
    pub(crate) fn from_headers(headers: &HeaderMap) -> ContentEncoding {
        let name = headers.get(CONTENT_ENCODING).map_or(&b""[..], |value| value.as_bytes());
        match name.trim_ascii().to_ascii_lowercase().as_slice() {
            b"gzip" => ContentEncoding::Gzip,
            b"snappy" => ContentEncoding::Snappy,
            _ => ContentEncoding::Identity,
        }
    }

    /// Detects undeclared compression by its magic bytes, which no text or protobuf body starts with.
    fn or_sniffed(self, body: &[u8]) -> ContentEncoding {
        match self {
            Self::Identity if body.starts_with(b"\x1f\x8b\x08") => Self::Gzip,
            Self::Identity if body.starts_with(b"\xff\x06\0\0sNaPpY") => Self::Snappy,
            declared => declared,
        }
    }
}

/// A complete body as it was sent.
#[derive(Debug)]
pub(crate) struct Encoded {
    pub(crate) bytes: Bytes,
    pub(crate) encoding: ContentEncoding,
    pub(crate) held: Held,
}

/// The memory of a push: its parts of `--limits.inflight-bytes` and of `--limits.memory`.
#[derive(Debug)]
pub(crate) struct Held {
    pub(crate) inflight: Lease,
    pub(crate) memory: memory::Lease,
}

impl Encoded {
    /// Estimates the decompressed size. Trusts the size in a gzip trailer.
    pub(crate) fn expected_bytes(&self) -> usize {
        let typical = self.bytes.len().saturating_mul(TYPICAL_COMPRESSION_RATIO);
        match (self.encoding, self.bytes.last_chunk()) {
            (ContentEncoding::Identity, _) => self.bytes.len(),
            (ContentEncoding::Gzip, Some(size)) => typical.max(u32::from_le_bytes(*size) as usize),
            _ => typical,
        }
    }
}

impl ContentEncoding {
    /// Decompresses a body; `None` if it exceeds `within` but not yet the limit.
    pub(crate) fn decode(
        self,
        body: &Bytes,
        limits: &Limits,
        within: usize,
        reserve: ReserveMemory<'_>,
    ) -> ApiResult<Option<Bytes>> {
        let max = limits.decoded_body_bytes.min(within);
        let decoded = match self {
            ContentEncoding::Identity => return Ok(Some(body.clone())),
            ContentEncoding::Gzip => gzip::decode(body, max, reserve),
            ContentEncoding::Snappy => snappy::decode(body, max, reserve),
        };
        if decoded == Err(DecodeError::TooLarge) && max < limits.decoded_body_bytes {
            return Ok(None);
        }
        let decoded = decoded.map_err(|error| match error {
            DecodeError::Corrupt(text) => ApiError::Encoding(text),
            DecodeError::TooLarge => ApiError::BodyTooLarge(format!(
                "decoded body exceeds {max} bytes (--limits.decoded-body-bytes)"
            )),
            DecodeError::Exhausted => ApiError::OutOfBodyMemory,
        })?;
        Ok(Some(decoded.into()))
    }
}

/// Reads the body of one request.
pub(crate) struct BodyReader {
    body: RequestBody,
    encoding: ContentEncoding,
    /// Whether the client waits for `100 Continue` before it sends the body.
    expects_continue: bool,
    bodies: Arc<BodyResources>,
    /// The minimum upload rate for every body. Starts with the first read.
    min_rate: Option<MinRate>,
    /// The higher rate that a large body must keep while other requests wait for its slot.
    contended_min_rate: Option<MinRate>,
    slot: Option<OwnedSemaphorePermit>,
    slot_timeout: Duration,
    /// How long the request waited for its concurrency slot and its memory.
    pub(crate) waited: Duration,
    frames: usize,
    /// Whether the end was read. A chunked body does not track this itself.
    ended: bool,
    received: Received,
    held: Held,
    /// The length of body that `held.memory` covers.
    covered: usize,
    /// Whether the upload broke off or was too slow, so that draining the rest is pointless.
    aborted: bool,
}

/// The bytes received so far. A single frame, the typical case, is not copied.
#[derive(Debug)]
enum Received {
    One(Bytes),
    Many(Vec<u8>),
}

impl Received {
    fn bytes(&self) -> &[u8] {
        match self {
            Received::One(bytes) => bytes,
            Received::Many(bytes) => bytes,
        }
    }

    fn add(&mut self, more: Bytes) {
        match self {
            Received::One(first) if first.is_empty() => *first = more,
            Received::One(first) => *self = Received::Many([&first[..], &more[..]].concat()),
            Received::Many(bytes) => bytes.extend_from_slice(&more),
        }
    }
}

impl BodyReader {
    pub(crate) fn new(body: RequestBody, headers: &HeaderMap, bodies: &Arc<BodyResources>) -> Self {
        BodyReader {
            body,
            encoding: ContentEncoding::from_headers(headers),
            expects_continue: headers.contains_key(EXPECT),
            bodies: Arc::clone(bodies),
            min_rate: None,
            contended_min_rate: None,
            slot: None,
            slot_timeout: bodies.limits.request_timeout,
            waited: Duration::ZERO,
            frames: 0,
            ended: false,
            received: Received::One(Bytes::new()),
            held: bodies.hold_nothing(),
            covered: 0,
            aborted: false,
        }
    }

    /// Sets how long the request may wait for a concurrency slot.
    pub(crate) fn waiting(self, slot_timeout: Duration) -> Self {
        BodyReader { slot_timeout, ..self }
    }

    /// Whether the body has been read completely, so that the connection can be reused.
    pub(crate) fn has_ended(&self) -> bool {
        self.ended || self.body.is_end_stream()
    }

    /// Reads just the header of a gzip body, and rejects the body if that is invalid.
    ///
    /// The Pushgateway does this before it routes a request.
    pub(crate) async fn check_gzip_header(&mut self, may_be_empty: bool) -> ApiResult<()> {
        if self.encoding != ContentEncoding::Gzip {
            return Ok(());
        }
        while self.received.bytes().len() < gzip::FIXED_HEADER_BYTES && self.read_frame().await? {}
        if may_be_empty && self.received.bytes().is_empty() {
            return Ok(());
        }
        let error = gzip::header_error(self.received.bytes());
        error.map_or(Ok(()), |text| Err(ApiError::Encoding(text.to_owned())))
    }

    /// Reads the rest of the body. The request then holds a concurrency slot until `finish`.
    pub(crate) async fn read_all(&mut self) -> ApiResult<Encoded> {
        let max = self.bodies.limits.body_bytes;
        if self.body.size_hint().lower() > max as u64 {
            return Err(body_too_large(max));
        }
        while self.read_frame().await? {}
        if self.slot.is_none() {
            let acquired = self.bodies.small_slots.acquire(self.slot_timeout).await?;
            self.hold_slot(acquired);
        }
        let bytes = match std::mem::replace(&mut self.received, Received::One(Bytes::new())) {
            Received::One(bytes) => bytes,
            Received::Many(bytes) => Bytes::from(bytes),
        };
        let held = std::mem::replace(&mut self.held, self.bodies.hold_nothing());
        Ok(Encoded { encoding: self.encoding.or_sniffed(&bytes), bytes, held })
    }

    /// Reads one frame. Returns false at the end of the body.
    async fn read_frame(&mut self) -> ApiResult<bool> {
        if self.has_ended() {
            return Ok(false);
        }
        let frame = self.next_frame().await.inspect_err(|_| self.aborted = true)?;
        let Some(frame) = frame else {
            self.ended = true;
            return Ok(false);
        };
        let Ok(data) = frame.into_data() else { return Ok(true) };
        let len = self.received.bytes().len().saturating_add(data.len());
        if len > self.bodies.limits.body_bytes {
            return Err(body_too_large(self.bodies.limits.body_bytes));
        }
        self.frames += 1;
        if is_fragmented(self.frames, len) {
            return Err(ApiError::BodyFragmented);
        }
        if len > BODY_BYTES_FREE && self.slot.is_none() {
            let acquired = self.bodies.large_slots.acquire(self.slot_timeout).await?;
            self.hold_slot(acquired);
            // The wait for the slot does not count against the client.
            self.min_rate = None;
            let allowance = self.bodies.limits.request_timeout / 4;
            self.contended_min_rate =
                Some(MinRate::from_now(BODY_BYTES_PER_SECOND_CROWDED, allowance));
        }
        // 1.5 times the length, for the spare capacity of the buffer.
        let held = len.saturating_add(len / 2);
        self.held.inflight.grow_to(held).map_err(|_| ApiError::OutOfBodyMemory)?;
        if len > self.covered {
            self.lease_memory(len).await?;
        }
        self.received.add(data);
        Ok(true)
    }

    fn hold_slot(&mut self, (slot, waited): (OwnedSemaphorePermit, Duration)) {
        (self.slot, self.waited) = (Some(slot), self.waited + waited);
    }

    /// Waits for the memory of a body of which `len` bytes have arrived. It asks for all of it at once, if
    /// the length is known: half-read bodies would wait for each other.
    async fn lease_memory(&mut self, len: usize) -> ApiResult<()> {
        let rest = self.body.size_hint().exact().and_then(|rest| usize::try_from(rest).ok());
        let guess = if len <= BODY_BYTES_FREE { BODY_BYTES_FREE } else { 2 * len };
        let expected = rest.map_or(guess, |rest| len.saturating_add(rest));
        if std::mem::replace(&mut self.covered, expected) <= BODY_BYTES_FREE
            && expected > BODY_BYTES_FREE
        {
            self.held.memory = memory::Lease::new(Use::LargePush, 0);
        }
        let timeout = self.slot_timeout.saturating_sub(self.waited);
        let waited = self.held.memory.grow(expected.saturating_mul(2), timeout).await?;
        self.waited += waited;
        for rate in self.min_rate.iter_mut().chain(&mut self.contended_min_rate) {
            rate.due += waited;
        }
        Ok(())
    }

    async fn next_frame(&mut self) -> ApiResult<Option<Frame<Bytes>>> {
        self.expects_continue = false;
        let allowance = self.bodies.limits.body_timeout;
        let min_rate = self
            .min_rate
            .get_or_insert_with(|| MinRate::from_now(BODY_BYTES_PER_SECOND_MIN, allowance));
        let mut next_check =
            self.contended_min_rate.as_ref().map_or(min_rate.due, |contended| contended.due);
        let frame = loop {
            match tokio::time::timeout_at(next_check.min(min_rate.due), self.body.frame()).await {
                Ok(frame) => break frame,
                Err(_) if next_check >= min_rate.due => return Err(ApiError::BodyTooSlow),
                Err(_) if self.bodies.large_slots.has_waiters() => {
                    return Err(ApiError::BodyBlocksOthers);
                }
                Err(_) => next_check = Instant::now() + WAITER_CHECK_INTERVAL,
            }
        };
        let frame = frame.transpose().map_err(|_| ApiError::BodyBroken)?;
        let len = frame.as_ref().and_then(Frame::data_ref).map_or(0, Bytes::len);
        min_rate.advance(len);
        if let Some(contended) = &mut self.contended_min_rate {
            contended.advance(len);
        }
        Ok(frame)
    }

    /// Drains the unread body, so that the client can read the response.
    /// Holds `in_progress` until then, or the arriving bytes would count as the next request.
    pub(crate) fn finish(self, in_progress: &(impl Clone + Send + 'static)) {
        // A client that still waits for `100 Continue` will not send the body.
        if self.has_ended() || self.expects_continue || self.aborted {
            return;
        }
        let mut body = self.body;
        let (bytes_max, in_progress) = (self.bodies.limits.body_bytes, in_progress.clone());
        let discard = async move {
            let _in_progress = in_progress;
            let mut frames = 0_usize;
            let mut discarded = 0_usize;
            while !body.is_end_stream()
                && let Some(Ok(frame)) = body.frame().await
            {
                discarded += frame.data_ref().map_or(0, Bytes::len);
                frames += 1;
                if discarded > bytes_max || is_fragmented(frames, discarded) {
                    break;
                }
            }
        };
        drop(tokio::spawn(tokio::time::timeout(BODY_LINGER, discard)));
    }
}

fn body_too_large(max: usize) -> ApiError {
    ApiError::BodyTooLarge(format!("body exceeds {max} bytes (--limits.body-bytes)"))
}

#[cfg(test)]
mod tests;

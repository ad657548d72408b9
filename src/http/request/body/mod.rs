//! Reading request bodies: bounded in size, in memory held by all of them, and in time.

mod pace;

use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use http::HeaderMap;
use http::header::{CONTENT_ENCODING, EXPECT};
use http_body::{Body as _, Frame};
use http_body_util::BodyExt as _;
use tokio::sync::OwnedSemaphorePermit;
use tokio::time::Instant;

use self::pace::{Pace, is_crumbled};
use crate::http::answer::error::ApiError;
use crate::http::budget::{Budget, Lease};
use crate::http::places::Places;
use crate::http::request::decode::gzip::Header;
use crate::http::request::decode::{DecodeError, gzip, snappy};
use crate::limits::{
    BODY_BYTES_FREE, BODY_BYTES_PER_SECOND_CROWDED, BODY_BYTES_PER_SECOND_MIN, BODY_LINGER, Limits,
};

/// How often a body that lags looks whether somebody waits for its place.
const LOOK_AGAIN: Duration = Duration::from_millis(250);
/// By how much metrics are compressed at least, as a rule.
const COMPRESSION_USUAL: usize = 4;

/// What all bodies share.
pub(crate) struct Bodies {
    limits: Limits,
    budget: Budget,
    /// For those that have come whole within [`BODY_BYTES_FREE`]: no sender can keep one of these.
    short: Places,
    /// For the others, from that byte on.
    long: Places,
}

impl Bodies {
    pub(crate) fn new(limits: &Limits) -> Bodies {
        Bodies {
            limits: limits.clone(),
            budget: Budget::of_bodies(limits),
            short: Places::new(limits),
            long: Places::new(limits),
        }
    }
}

/// A request body of any origin.
pub(crate) type RequestBody = axum::body::Body;

/// How a body is encoded.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ContentEncoding {
    /// As it is; also for every encoding that upstream does not know and therefore ignores.
    Identity,
    Gzip,
    Snappy,
}

impl ContentEncoding {
    pub(crate) fn of(headers: &HeaderMap) -> ContentEncoding {
        let name = headers.get(CONTENT_ENCODING).map_or(&b""[..], |value| value.as_bytes());
        match name.trim_ascii().to_ascii_lowercase().as_slice() {
            b"gzip" => ContentEncoding::Gzip,
            b"snappy" => ContentEncoding::Snappy,
            _ => ContentEncoding::Identity,
        }
    }

    /// What the first bytes say where the header says nothing: no text or protobuf begins like these.
    fn or_evident(self, body: &[u8]) -> ContentEncoding {
        match self {
            ContentEncoding::Identity if body.starts_with(b"\x1f\x8b\x08") => ContentEncoding::Gzip,
            ContentEncoding::Identity if body.starts_with(b"\xff\x06\0\0sNaPpY") => {
                ContentEncoding::Snappy
            }
            named => named,
        }
    }
}

/// A whole body as sent, and the share of memory that it holds.
#[derive(Debug)]
pub(crate) struct Encoded {
    pub(crate) bytes: Bytes,
    pub(crate) encoding: ContentEncoding,
    lease: Lease,
}

/// A whole body ready to be parsed, and the share of memory that it holds.
#[derive(Debug)]
pub(crate) struct Decoded {
    pub(crate) bytes: Bytes,
    /// What the body takes of the budget.
    pub(crate) lease: Lease,
}

impl Encoded {
    /// About how long it is when decoded, if its sender is honest.
    pub(crate) fn expected_bytes(&self) -> usize {
        let usual = self.bytes.len().saturating_mul(COMPRESSION_USUAL);
        match (self.encoding, self.bytes.last_chunk()) {
            (ContentEncoding::Identity, _) => self.bytes.len(),
            (ContentEncoding::Gzip, Some(stated)) => {
                usual.max(u32::from_le_bytes(*stated) as usize)
            }
            _ => usual,
        }
    }

    /// Undoes the encoding, or stays as it is if that takes more than `within` bytes and may.
    pub(crate) fn decode(
        mut self,
        limits: &Limits,
        within: usize,
    ) -> Result<ControlFlow<Decoded, Encoded>, ApiError> {
        let max = limits.decoded_body_bytes.min(within);
        let decoded = match self.encoding {
            ContentEncoding::Identity => Ok(None),
            ContentEncoding::Gzip => gzip::decode(&self.bytes, max, &mut self.lease).map(Some),
            ContentEncoding::Snappy => snappy::decode(&self.bytes, max, &mut self.lease).map(Some),
        };
        if decoded == Err(DecodeError::TooLarge) && max < limits.decoded_body_bytes {
            return Ok(ControlFlow::Continue(self));
        }
        let decoded = decoded.map_err(|error| match error {
            DecodeError::Corrupt(text) => ApiError::Encoding(text),
            DecodeError::TooLarge => ApiError::BodyTooLarge(format!(
                "decoded body exceeds {max} bytes (--limits.decoded-body-bytes)"
            )),
            DecodeError::Exhausted => ApiError::OutOfBodyMemory,
        })?;
        let bytes = decoded.map_or(self.bytes, Bytes::from);
        Ok(ControlFlow::Break(Decoded { bytes, lease: self.lease }))
    }
}

/// Reads one body.
pub(crate) struct BodyReader {
    body: RequestBody,
    encoding: ContentEncoding,
    /// Whether the client waits for a sign before it sends.
    expects_continue: bool,
    bodies: Arc<Bodies>,
    /// What is asked of every sender, once a piece has been waited for.
    pace: Option<Pace>,
    /// What is asked of a long body while others wait for its place.
    crowded_pace: Option<Pace>,
    place: Option<OwnedSemaphorePermit>,
    /// How long it has waited for that.
    pub(crate) waited: Duration,
    frames: usize,
    /// Whether the end was read; a body in chunks does not remember that.
    ended: bool,
    received: Received,
    lease: Lease,
    /// Whether the sender has broken off or is too slow, so that nothing more is worth waiting for.
    given_up: bool,
}

/// What has been received. One frame, the usual case, is kept as it came.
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
    pub(crate) fn new(body: RequestBody, headers: &HeaderMap, bodies: &Arc<Bodies>) -> BodyReader {
        BodyReader {
            body,
            encoding: ContentEncoding::of(headers),
            expects_continue: headers.contains_key(EXPECT),
            bodies: Arc::clone(bodies),
            pace: None,
            crowded_pace: None,
            place: None,
            waited: Duration::ZERO,
            frames: 0,
            ended: false,
            received: Received::One(Bytes::new()),
            lease: bodies.budget.lease(),
            given_up: false,
        }
    }

    /// Whether nothing of it is still to come, so that the connection is fit for another request.
    pub(crate) fn has_ended(&self) -> bool {
        self.ended || self.body.is_end_stream()
    }

    /// Reads as far as it takes to tell whether a gzip body begins like one, and refuses it if not.
    ///
    /// Upstream does so before it looks at method and path.
    pub(crate) async fn check_gzip_header(&mut self, may_be_empty: bool) -> Result<(), ApiError> {
        if self.encoding != ContentEncoding::Gzip {
            return Ok(());
        }
        let verdict = loop {
            let header = Header::read(self.received.bytes());
            if header != Header::Incomplete || !self.read_frame().await? {
                break header;
            }
        };
        if may_be_empty && self.received.bytes().is_empty() {
            return Ok(());
        }
        match verdict.error(self.received.bytes()) {
            Some(text) => Err(ApiError::Encoding(text.to_owned())),
            None => Ok(()),
        }
    }

    /// Reads the rest. From then on the request has a place, until the reader is dismissed.
    pub(crate) async fn read_all(&mut self) -> Result<Encoded, ApiError> {
        let max = self.bodies.limits.body_bytes;
        let announced = self.body.size_hint().lower();
        if announced > max as u64 {
            return Err(body_too_large(max));
        }
        while self.read_frame().await? {}
        if self.place.is_none() {
            let taken = self.bodies.short.take().await?;
            self.keep_place(taken);
        }
        let received = std::mem::replace(&mut self.received, Received::One(Bytes::new()));
        let bytes = match received {
            Received::One(bytes) => bytes,
            Received::Many(bytes) => Bytes::from(bytes),
        };
        let empty = self.lease.sibling();
        let lease = std::mem::replace(&mut self.lease, empty);
        Ok(Encoded { encoding: self.encoding.or_evident(&bytes), bytes, lease })
    }

    /// Adds one frame to what was received; false at the end.
    async fn read_frame(&mut self) -> Result<bool, ApiError> {
        if self.has_ended() {
            return Ok(false);
        }
        let frame = self.next_frame().await.inspect_err(|_| self.given_up = true)?;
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
        if is_crumbled(self.frames, len) {
            return Err(ApiError::BodyCrumbled);
        }
        if len > BODY_BYTES_FREE && self.place.is_none() {
            let taken = self.bodies.long.take().await?;
            self.keep_place(taken);
            // The wait was not the sender's fault.
            self.pace = None;
            let patience = self.bodies.limits.request_timeout / 4;
            self.crowded_pace = Some(Pace::from_now(BODY_BYTES_PER_SECOND_CROWDED, patience));
        }
        // Half as much again for the room that growing leaves.
        let held = len.saturating_add(len / 2);
        self.lease.grow_to(held).map_err(|_| ApiError::OutOfBodyMemory)?;
        self.received.add(data);
        Ok(true)
    }

    fn keep_place(&mut self, (place, waited): (OwnedSemaphorePermit, Duration)) {
        (self.place, self.waited) = (Some(place), waited);
    }

    async fn next_frame(&mut self) -> Result<Option<Frame<Bytes>>, ApiError> {
        self.expects_continue = false;
        let patience = self.bodies.limits.body_timeout;
        let pace =
            self.pace.get_or_insert_with(|| Pace::from_now(BODY_BYTES_PER_SECOND_MIN, patience));
        let mut look = self.crowded_pace.as_ref().map_or(pace.due, |crowded| crowded.due);
        let frame = loop {
            match tokio::time::timeout_at(look.min(pace.due), self.body.frame()).await {
                Ok(frame) => break frame,
                Err(_) if look >= pace.due => return Err(ApiError::BodyTooSlow),
                Err(_) if self.bodies.long.are_wanted() => return Err(ApiError::BodyInTheWay),
                Err(_) => look = Instant::now() + LOOK_AGAIN,
            }
        };
        let frame = frame.transpose().map_err(|_| ApiError::BodyBroken)?;
        let len = frame.as_ref().and_then(Frame::data_ref).map_or(0, Bytes::len);
        pace.advance(len);
        if let Some(crowded) = &mut self.crowded_pace {
            crowded.advance(len);
        }
        Ok(frame)
    }

    /// Gives up what was not read, without cutting the client off before it can see the answer. The
    /// request is in progress until then, or what still comes would be taken for the next one.
    pub(crate) fn dismiss(&mut self, in_progress: impl Send + 'static) {
        self.place = None;
        self.received = Received::One(Bytes::new());
        self.lease = self.lease.sibling();
        let (has_ended, mut body) = (self.has_ended(), std::mem::take(&mut self.body));
        // A client that still waits for a sign to send will not send.
        if has_ended || self.expects_continue || self.given_up {
            return;
        }
        let bytes_max = self.bodies.limits.body_bytes;
        let discard = async move {
            let _until_then = in_progress;
            let (mut frames, mut discarded) = (0_usize, 0_usize);
            while !body.is_end_stream()
                && let Some(Ok(frame)) = body.frame().await
            {
                discarded += frame.data_ref().map_or(0, Bytes::len);
                frames += 1;
                if discarded > bytes_max || is_crumbled(frames, discarded) {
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

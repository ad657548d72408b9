//! Responses whose size depends on the state. They are buffered while memory is spare, so that a slow client
//! holds no thread and no old state. Beyond that they are streamed.

use std::io::{self, BufWriter};

use bytes::Bytes;
use http::header::{CONTENT_LENGTH, CONTENT_TYPE};
use http::{StatusCode, Version};
use serde::Serialize;
use tokio::sync::{Semaphore, SemaphorePermit, mpsc, oneshot};

use super::budget::Lease;
use crate::api::{SuccessBody, json};
use crate::group::Sink;
use crate::http::response::error::{ApiError, ApiResult};
use crate::http::response::reply::{self, JSON, Reply};
use crate::limits::ANSWER_BYTES_FREE;
use crate::memory::{Shortage, Spare};

/// A larger JSON document is always streamed: it shares nothing with a cache.
const JSON_BYTES_BUFFERED: usize = 8 << 20;
/// The size of a streamed frame, and how many are produced ahead. hyper queues 16 more.
const FRAME_BYTES: usize = 16 << 10;
const FRAMES_AHEAD: usize = 8;

/// Each stream occupies a blocking thread. Raft needs some of the 512 too.
static STREAMS: Semaphore = Semaphore::const_new(128);

/// Receives a body on a blocking thread, and passes it on to the client.
pub(in crate::http) struct Outlet {
    /// Its part of `--limits.answer-bytes`, until the response has it.
    lease: Option<Lease>,
    /// Without chunks, a client needs the length to detect a truncated body.
    needs_length: bool,
    buffered_max: usize,
    spare: Spare,
    head: Option<oneshot::Sender<ApiResult<(Reply, Lease)>>>,
    mode: Mode,
    len: usize,
}

enum Mode {
    Buffering {
        frames: Vec<Bytes>,
        unshared: usize,
    },
    /// Only the length is counted, and a second pass sends the body.
    Counting,
    Streaming {
        sender: mpsc::Sender<Bytes>,
        open: Vec<u8>,
        _permit: SemaphorePermit<'static>,
    },
}

impl Outlet {
    pub(in crate::http) fn new(lease: Lease, version: Version) -> Outlet {
        Outlet {
            lease: Some(lease),
            needs_length: version < Version::HTTP_11,
            buffered_max: usize::MAX,
            spare: Spare::default(),
            head: None,
            mode: Mode::Buffering { frames: Vec::new(), unshared: 0 },
            len: 0,
        }
    }

    /// Returns the response once it is buffered, or begins to stream; it must hold the lease. `write` may
    /// be called twice, and must write the same bytes.
    pub(in crate::http) async fn respond(
        mut self,
        write: impl Fn(&mut Outlet) + Send + 'static,
    ) -> ApiResult<(Reply, Lease)> {
        let (head, response) = oneshot::channel();
        self.head = Some(head);
        tokio::task::spawn_blocking(move || {
            write(&mut self);
            if matches!(self.mode, Mode::Counting) && self.start_stream() {
                write(&mut self);
            }
            match std::mem::replace(&mut self.mode, Mode::Counting) {
                Mode::Buffering { frames, .. } => {
                    self.send_head(Ok(reply::with_frames(StatusCode::OK, None, frames)))
                }
                Mode::Streaming { sender, open, .. } => sender.blocking_send(open.into()).is_ok(),
                Mode::Counting => false,
            }
        });
        response.await.map_err(|error| ApiError::Internal(error.to_string()))?
    }

    /// Responds with the document that `write` passes to [`Outlet::document`].
    pub(in crate::http) async fn json(
        mut self,
        write: impl Fn(&mut Outlet) + Send + 'static,
    ) -> ApiResult<Reply> {
        self.buffered_max = JSON_BYTES_BUFFERED;
        let (mut reply, lease) = self.respond(write).await?;
        reply.headers_mut().insert(CONTENT_TYPE, JSON);
        reply::add_cors_headers(&mut reply);
        Ok(reply::hold(reply, lease))
    }

    pub(in crate::http) fn document(&mut self, data: &impl Serialize) {
        // An error means that the client is gone, or has got an error.
        drop(json::write(&SuccessBody { data }, BufWriter::with_capacity(FRAME_BYTES, self)));
    }

    /// Returns whether the client waits for a body.
    fn send_head(&mut self, reply: ApiResult<Reply>) -> bool {
        let Some((head, lease)) = self.head.take().zip(self.lease.take()) else { return false };
        let is_ok = reply.is_ok();
        head.send(reply.map(|reply| (reply, lease))).is_ok() && is_ok
    }

    fn start_stream(&mut self) -> bool {
        let Ok(permit) = STREAMS.try_acquire() else {
            return self.send_head(Err(ApiError::Memory(Shortage::Busy)));
        };
        let (sender, frames) = mpsc::channel(FRAMES_AHEAD);
        let mut reply = reply::streamed(StatusCode::OK, frames);
        reply.headers_mut().extend(self.needs_length.then(|| (CONTENT_LENGTH, self.len.into())));
        self.mode = Mode::Streaming { sender, open: Vec::new(), _permit: permit };
        self.send_head(Ok(reply))
    }
}

impl Sink for Outlet {
    fn send(&mut self, frame: Bytes, is_shared: bool) -> bool {
        self.len += frame.len();
        match &mut self.mode {
            Mode::Counting => true,
            Mode::Streaming { sender, open, .. } => frame.chunks(FRAME_BYTES).all(|part| {
                let is_full = open.len() + part.len() > FRAME_BYTES;
                let full =
                    is_full.then(|| std::mem::replace(open, Vec::with_capacity(FRAME_BYTES)));
                open.extend_from_slice(part);
                full.is_none_or(|full| sender.blocking_send(full.into()).is_ok())
            }),
            Mode::Buffering { frames, unshared } => {
                let more = size_of::<Bytes>() + if is_shared { 0 } else { frame.len() };
                *unshared += more;
                frames.push(frame);
                if self.lease.as_mut().is_none_or(|lease| lease.grow_to(*unshared).is_err()) {
                    return self.send_head(Err(ApiError::OutOfResponseMemory));
                }
                if *unshared <= ANSWER_BYTES_FREE
                    || *unshared <= self.buffered_max && self.spare.take(more)
                {
                    return true;
                }
                let frames = std::mem::take(frames);
                self.mode = Mode::Counting;
                self.needs_length
                    || self.start_stream() && frames.into_iter().all(|it| self.send(it, true))
            }
        }
    }

    fn may_cache(&mut self, bytes: usize) -> bool {
        self.spare.take(bytes)
    }
}

impl io::Write for Outlet {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        Ok(if self.send(Bytes::copy_from_slice(bytes), false) { bytes.len() } else { 0 })
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

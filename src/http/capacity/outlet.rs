//! Responses whose size depends on the state. They are buffered while memory is spare, so that a slow client
//! holds no thread and no old state. Beyond that they are streamed.

use std::io::{self, BufWriter};
use std::time::{Duration, Instant};

use axum::body::Body;
use bytes::Bytes;
use futures_util::stream;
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
use crate::memory::{self, Shortage, Spare};

/// A larger JSON document is always streamed: it shares nothing with a cache.
const JSON_BYTES_BUFFERED: usize = 8 << 20;
/// The size of a streamed frame, and how many are produced ahead. hyper queues 16 more.
const FRAME_BYTES: usize = 16 << 10;
const FRAMES_AHEAD: usize = 8;
/// How long a response may make the log wait for memory: twice the default scrape timeout of Prometheus.
const OVERTIME_MAX: Duration = Duration::from_secs(20);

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
    /// How long memory has been running out, and the time of the last frame if it was then.
    overtime: (Duration, Option<Instant>),
}

enum Mode {
    Buffering {
        frames: Vec<Bytes>,
        unshared: usize,
    },
    /// Only the length is counted, and a second pass sends the body.
    Counting,
    Streaming {
        sender: mpsc::Sender<io::Result<Bytes>>,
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
            overtime: (Duration::ZERO, None),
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
                Mode::Streaming { sender, open, .. } => {
                    sender.blocking_send(Ok(open.into())).is_ok()
                }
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

    /// Whether rendering must stop. Closing slow connections does not help if the server is the slow side.
    fn is_overdue(&mut self) -> bool {
        let (total, last) = &mut self.overtime;
        let now = memory::is_running_out().then(Instant::now);
        if let Some((now, last)) = now.zip(std::mem::replace(last, now)) {
            *total += now - last;
        }
        *total > OVERTIME_MAX
    }

    /// Ends the response with an error, so that no client takes a part for the whole.
    fn abort(&mut self) {
        self.send_head(Err(ApiError::Memory(Shortage::Busy)));
        if let Mode::Streaming { sender, .. } = std::mem::replace(&mut self.mode, Mode::Counting) {
            tracing::warn!("aborted a long response: memory is running out (--limits.memory)");
            drop(sender.blocking_send(Err(io::ErrorKind::OutOfMemory.into())));
        }
    }

    fn start_stream(&mut self) -> bool {
        let Ok(permit) = STREAMS.try_acquire() else {
            return self.send_head(Err(ApiError::Memory(Shortage::Busy)));
        };
        let (sender, mut frames) = mpsc::channel(FRAMES_AHEAD);
        let frames = stream::poll_fn(move |context| frames.poll_recv(context));
        let mut reply = Reply::new(Body::from_stream(frames));
        reply.headers_mut().extend(self.needs_length.then(|| (CONTENT_LENGTH, self.len.into())));
        self.mode = Mode::Streaming { sender, open: Vec::new(), _permit: permit };
        self.send_head(Ok(reply))
    }
}

impl Sink for Outlet {
    fn send(&mut self, frame: Bytes, is_shared: bool) -> bool {
        if self.is_overdue() {
            self.abort();
            return false;
        }
        self.len += frame.len();
        match &mut self.mode {
            Mode::Counting => true,
            Mode::Streaming { sender, open, .. } => frame.chunks(FRAME_BYTES).all(|part| {
                let is_full = open.len() + part.len() > FRAME_BYTES;
                let full =
                    is_full.then(|| std::mem::replace(open, Vec::with_capacity(FRAME_BYTES)));
                open.extend_from_slice(part);
                full.is_none_or(|full| sender.blocking_send(Ok(full.into())).is_ok())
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

#[cfg(test)]
mod tests {
    use super::super::budget::MemoryBudget;
    use super::*;
    use crate::limits::Limits;

    #[tokio::test]
    async fn an_overdue_response_fails_instead_of_ending() {
        let respond = |is_streamed| {
            let lease = MemoryBudget::for_responses(&Limits::default()).lease();
            Outlet::new(lease, Version::HTTP_11).respond(move |outlet| {
                if is_streamed {
                    outlet.start_stream();
                }
                outlet.send("a 1\n".into(), true);
                outlet.overtime.0 = 2 * OVERTIME_MAX;
                outlet.send("b 1\n".into(), true);
            })
        };
        assert!(matches!(respond(false).await, Err(ApiError::Memory(Shortage::Busy))));
        let body = respond(true).await.unwrap().0.into_body();
        axum::body::to_bytes(body, usize::MAX).await.unwrap_err();
    }
}

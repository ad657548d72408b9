//! Accepts unescaped double quotes in the selectors of `/api/v1/groups`.
//!
//! `curl -g` sends quotes unescaped. Prometheus accepts that, but hyper rejects the request without
//! an explanation, so the quotes are percent-encoded before hyper reads them.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use memchr::{memchr, memmem};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use super::activity::Activity;

/// Wraps a socket to percent-encode the quotes in the request line of `/api/v1/groups`.
pub(in crate::http) struct QuoteEscaper<T> {
    io: T,
    activity: Arc<Activity>,
    /// Encoded bytes that hyper has not read yet.
    encoded: Bytes,
}

impl<T> QuoteEscaper<T> {
    pub(in crate::http) fn new(io: T, activity: &Arc<Activity>) -> QuoteEscaper<T> {
        QuoteEscaper { io, activity: Arc::clone(activity), encoded: Bytes::new() }
    }
}

/// `read` with the quotes in its request line encoded; `None` if it needs no change.
fn encode(read: &[u8]) -> Option<Vec<u8>> {
    if !read.starts_with(b"DELETE /") && !read.starts_with(b"GET /") {
        return None;
    }
    let (line, rest) = read.split_at(memchr(b'\n', read)?);
    memchr(b'"', line)?;
    memmem::find(line, b"/api/v1/groups?")?;
    let pieces: Vec<_> = line.split(|byte| *byte == b'"').collect();
    Some([&pieces.join(&b"%22"[..]), rest].concat())
}

impl<T: AsyncRead + Unpin> AsyncRead for QuoteEscaper<T> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if self.encoded.is_empty() {
            let before = buf.filled().len();
            ready!(Pin::new(&mut self.io).poll_read(cx, buf))?;
            // While a request is in progress, these bytes may be its body.
            let head = buf.filled().get(before..).filter(|_| self.activity.is_idle());
            let Some(encoded) = head.and_then(encode) else { return Poll::Ready(Ok(())) };
            self.encoded = encoded.into();
            buf.set_filled(before);
        }
        let fits = self.encoded.len().min(buf.remaining());
        buf.put_slice(&self.encoded.split_to(fits));
        Poll::Ready(Ok(()))
    }
}

impl<T: AsyncWrite + Unpin> AsyncWrite for QuoteEscaper<T> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.io).poll_write(cx, buf)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.io).poll_write_vectored(cx, bufs)
    }

    fn is_write_vectored(&self) -> bool {
        self.io.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.io).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.io).poll_shutdown(cx)
    }
}

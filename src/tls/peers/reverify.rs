//! Re-verifies the peer's certificate on open connections, which can last for months.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use rustls::pki_types::UnixTime;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::time::Instant;
use tokio_rustls::TlsStream;

use super::trust::Trust;
use crate::limits::PEER_TRUSTED_FOR;
use crate::reload::Reloaded;
use crate::tls::duplex::Duplex;
use crate::tls::{describe, earliest_expiry};

/// A TLS stream whose reads fail once the peer's certificate has expired or is no longer trusted.
/// It needs no timer: a peer that sends nothing fails the keep-alive pings.
pub(super) struct ReverifyingStream<S> {
    stream: TlsStream<S>,
    trust: Reloaded<Trust>,
    /// Time of the last check. `None` at first, because the files may have changed during the handshake.
    verified_at: Option<Instant>,
    verified_with: Arc<Trust>,
}

impl<S> ReverifyingStream<S> {
    pub(super) fn new(stream: TlsStream<S>, trust: Reloaded<Trust>, current: Arc<Trust>) -> Self {
        ReverifyingStream { stream, trust, verified_at: None, verified_with: current }
    }

    fn check(&mut self) -> io::Result<()> {
        if self.verified_at.is_some_and(|at| at.elapsed() < PEER_TRUSTED_FOR) {
            return Ok(());
        }
        let trust = self.trust.current();
        let now = UnixTime::now();
        let chain = self.stream.get_ref().1.peer_certificates().unwrap_or_default();
        // Signature checks are slow; their result holds until a reload or an expiry.
        let is_unchanged = Arc::ptr_eq(&self.verified_with, &trust)
            && earliest_expiry(chain).is_some_and(|end| now.as_secs().cast_signed() < end);
        if !is_unchanged && let Err(err) = trust.verifier.check(chain, now) {
            let reason = describe(&err);
            tracing::info!(reason, "closing a connection whose certificate is no longer trusted");
            return Err(io::Error::new(io::ErrorKind::ConnectionAborted, reason));
        }
        (self.verified_at, self.verified_with) = (Some(Instant::now()), trust);
        Ok(())
    }
}

impl<S: Duplex> AsyncRead for ReverifyingStream<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        self.check()?;
        Pin::new(&mut self.stream).poll_read(cx, buf)
    }
}

impl<S: Duplex> AsyncWrite for ReverifyingStream<S> {
    fn poll_write(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.poll_write_vectored(cx, &[io::IoSlice::new(bytes)])
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write_vectored(cx, bufs)
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}

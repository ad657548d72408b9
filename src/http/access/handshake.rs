//! The beginning of a connection with TLS. Its time is bounded by the socket beneath, as that of a
//! header block.

use std::io;
use std::sync::Arc;

use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio_rustls::TlsAcceptor;
use tokio_rustls::server::TlsStream;

use super::Guard;
use crate::http::answer::denial::HANDSHAKE;
use crate::http::listener::Peer;
use crate::limits::BODY_LINGER;
use crate::limits::Limits;
use crate::telemetry::Metrics;
use crate::tls;

const NOT_TLS: &[u8] =
    b"HTTP/1.0 400 Bad Request\r\n\r\nClient sent an HTTP request to an HTTPS server.\n";

/// In the extensions of each request that came over TLS.
#[derive(Debug, Clone)]
pub(crate) struct Secured {
    pub(super) has_certificate: bool,
    /// Those of the client's certificate, if a CA vouches for them.
    pub(super) names: Arc<[String]>,
}

impl Guard {
    /// Nothing if the client has gone or is refused, which it has been told then.
    pub(in crate::http) async fn handshake<S: AsyncRead + AsyncWrite + Unpin>(
        &self,
        metrics: &Metrics,
        limits: &Limits,
        mut socket: S,
        peer: Peer,
    ) -> Option<(Box<TlsStream<S>>, Secured)> {
        // A check of the port says nothing, and is no failure.
        let first = socket.read_u8().await.ok()?;
        let (why, mut socket) = if first.is_ascii_uppercase() {
            socket.write_all(NOT_TLS).await.ok()?;
            ("it speaks plain HTTP".to_owned(), socket)
        } else {
            let settings = self.web().tls.clone()?;
            let accepted = TlsAcceptor::from(Arc::clone(&settings.config))
                // An empty buffer has room for a byte.
                .accept_with(socket, |session| drop(session.read_tls(&mut &[first][..])));
            match accepted.into_fallible().await {
                Ok(stream) => {
                    let leaf = stream.get_ref().1.peer_certificates().and_then(<[_]>::first);
                    let names = leaf.filter(|_| settings.verifies_clients).map(tls::names);
                    let names = names.unwrap_or_default().into();
                    let secured = Secured { has_certificate: leaf.is_some(), names };
                    return Some((Box::new(stream), secured));
                }
                Err((error, socket)) => (reason(&error), socket),
            }
        };
        metrics.count_denials(HANDSHAKE, 1);
        if self.warnings.take() {
            tracing::warn!(source = %peer, err = why, "no TLS handshake with a client");
        }
        // To close with bytes unread resets the connection, and the client would never learn why.
        socket.shutdown().await.ok()?;
        let mut rest = socket.take(limits.body_bytes as u64);
        let mut nowhere = tokio::io::sink();
        drop(tokio::time::timeout(BODY_LINGER, tokio::io::copy(&mut rest, &mut nowhere)).await);
        None
    }
}

fn reason(error: &io::Error) -> String {
    if error.kind() == io::ErrorKind::TimedOut {
        return "it took too long (--limits.header-timeout)".to_owned();
    }
    tls::explain(error).unwrap_or_else(|| error.to_string())
}

//! The TLS handshake on the client port. The underlying socket enforces the header timeout on it.

use std::io;
use std::sync::Arc;

use parking_lot::Mutex;
use rustls::pki_types::CertificateDer;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio_rustls::TlsAcceptor;
use tokio_rustls::server::TlsStream;

use super::AccessGuard;
use super::auth_file::Credential;
use super::denial::HANDSHAKE;
use crate::limits::{BODY_LINGER, Limits};
use crate::reload::Reloaded;
use crate::telemetry::Metrics;
use crate::telemetry::client_log::{Peer, warn_about_client};
use crate::tls;
use crate::tls::web::WebTls;

const NOT_TLS: &[u8] =
    b"HTTP/1.0 400 Bad Request\r\n\r\nClient sent an HTTP request to an HTTPS server.\n";

/// Request extension that describes the TLS session of the request.
#[derive(Debug, Clone)]
pub(crate) struct TlsInfo {
    pub(super) has_certificate: bool,
    /// The names in the client certificate; empty unless a trusted CA has verified it.
    pub(super) names: Arc<[String]>,
}

impl TlsInfo {
    fn new(settings: &WebTls, chain: &[CertificateDer<'_>]) -> TlsInfo {
        let names = chain.first().filter(|_| settings.verifies_clients).map(tls::subject_alt_names);
        TlsInfo { has_certificate: !chain.is_empty(), names: names.unwrap_or_default().into() }
    }
}

/// The client of an open TLS connection.
pub(crate) struct TlsClient {
    chain: Vec<CertificateDer<'static>>,
    /// The settings that last accepted the client, and its identity under them.
    accepted: Mutex<(Arc<WebTls>, TlsInfo)>,
}

impl AccessGuard {
    /// Describes the client of a request. Fails if a reload has revoked it since the handshake.
    pub(crate) fn reverify(
        &self,
        metrics: &Metrics,
        client: &TlsClient,
        peer: Peer,
    ) -> Result<TlsInfo, rustls::Error> {
        let (web, mut accepted) = (self.web(), client.accepted.lock());
        if let Some(settings) = web.tls.as_ref().filter(|tls| !Arc::ptr_eq(tls, &accepted.0)) {
            settings.check_client(&client.chain).inspect_err(|error| {
                metrics.count_denials(HANDSHAKE, 1);
                warn_about_client!(
                    peer,
                    "",
                    "closing the connection of a client that is no longer allowed",
                    source = %peer,
                    err = tls::describe(error)
                );
            })?;
            *accepted = (Arc::clone(settings), TlsInfo::new(settings, &client.chain));
        }
        Ok(accepted.1.clone())
    }

    /// Performs the handshake. Returns `None` if the client disconnected or was rejected.
    pub(crate) async fn handshake<S: AsyncRead + AsyncWrite + Unpin>(
        &self,
        metrics: &Metrics,
        limits: &Limits,
        mut socket: S,
        peer: Peer,
    ) -> Option<(Box<TlsStream<S>>, TlsClient)> {
        // A TCP health check sends nothing, and does not count as a failure.
        let first = socket.read_u8().await.ok()?;
        let (why, mut socket) = if first.is_ascii_uppercase() {
            socket.write_all(NOT_TLS).await.ok()?;
            ("the client sent plain HTTP".to_owned(), socket)
        } else {
            let settings = self.web().tls.clone()?;
            let accepted = TlsAcceptor::from(Arc::clone(&settings.config))
                // Cannot fail: the session's buffer is empty.
                .accept_with(socket, |session| drop(session.read_tls(&mut &[first][..])));
            match accepted.into_fallible().await {
                Ok(stream) => {
                    let chain = stream.get_ref().1.peer_certificates().unwrap_or_default().to_vec();
                    let tls_info = TlsInfo::new(&settings, &chain);
                    if settings.verifies_clients
                        && tls_info.has_certificate
                        && tls_info.names.is_empty()
                    {
                        self.warn_of_nameless_certificate(peer);
                    }
                    let accepted = Mutex::new((settings, tls_info));
                    return Some((Box::new(stream), TlsClient { chain, accepted }));
                }
                Err((error, socket)) => (describe_failure(&error), socket),
            }
        };
        metrics.count_denials(HANDSHAKE, 1);
        warn_about_client!(peer, "", "TLS handshake with a client failed", source = %peer, err = why);
        // Drain first: closing with unread bytes resets the connection, and the error would be lost.
        socket.shutdown().await.ok()?;
        let mut rest = socket.take(limits.body_bytes as u64);
        let mut sink = tokio::io::sink();
        drop(tokio::time::timeout(BODY_LINGER, tokio::io::copy(&mut rest, &mut sink)).await);
        None
    }

    /// Explains why a verified certificate gets 401, if the auth file identifies callers by them.
    fn warn_of_nameless_certificate(&self, peer: Peer) {
        let Some(auth) = self.auth.as_ref().map(Reloaded::current) else { return };
        let is_certificate = |credential| matches!(credential, &Credential::Certificate(_));
        if auth.callers.keys().any(is_certificate) {
            warn_about_client!(
                peer,
                "",
                "a client certificate has no subject alternative name, so it identifies no \
                 principal; reissue it with a subjectAltName",
                source = %peer
            );
        }
    }
}

fn describe_failure(error: &io::Error) -> String {
    if error.kind() == io::ErrorKind::TimedOut {
        return "timed out (--limits.header-timeout)".to_owned();
    }
    if error.get_ref().and_then(|it| it.downcast_ref())
        == Some(&rustls::Error::NoApplicationProtocol)
    {
        return "the client does not offer HTTP/1.1, as with gRPC; for OTLP, set \
                OTEL_EXPORTER_OTLP_PROTOCOL=http/protobuf"
            .to_owned();
    }
    tls::explain(error).unwrap_or_else(|| error.to_string())
}

//! Chooses plaintext or mutual TLS for incoming and outgoing peer connections.

use std::convert::Infallible;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;

use futures_util::{Stream, StreamExt as _};
use hyper::server::conn::http2;
use hyper::service::service_fn;
use hyper_util::rt::{TokioExecutor, TokioIo};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_util::task::AbortOnDropHandle;
use tonic::Status;

use super::accept::AcceptedConnection;
use super::wrong_port;
use crate::limits::{PEER_CONNECTIONS_ACCEPTED_MAX, PEER_GREETING_TIMEOUT, PEER_HANDSHAKE_TIMEOUT};
use crate::raft::LogThrottle;
use crate::telemetry::Metrics;
use crate::tls::peers::{Mode, PeerCredentials, PeerSettings, PeerTls};
use crate::tls::{BoxedIo, LoadError};

/// The first byte of a TLS handshake. Plaintext HTTP/2 starts with a letter.
const TLS_HANDSHAKE_BYTE: u8 = 0x16;
/// Stream limit of a plaintext connection that only gets the "TLS required" error.
const REJECTED_STREAMS_MAX: u32 = 8;

const TLS_REQUIRED: &str = "the peer port requires TLS, but the call was plaintext: the caller needs \
    --cluster.secret-file or --cluster.tls.*, with --cluster.tls.mode prefer or require";

/// The TLS configuration of peer connections. The default is plaintext.
#[derive(Clone, Default)]
pub(crate) struct PeerSecurity {
    tls: Option<(Mode, PeerTls)>,
    /// `None` for command-line tools, which report errors instead of logging them.
    throttles: Option<Arc<WarnThrottles>>,
}

/// Separate throttles, so that unknown callers cannot suppress warnings about members.
#[derive(Default)]
struct WarnThrottles {
    incoming: LogThrottle,
    outgoing: LogThrottle,
}

impl PeerSecurity {
    /// Loads a replica's credentials, and reloads them when the files change.
    pub(crate) fn for_replica(
        settings: Option<&PeerSettings>,
        metrics: &Metrics,
    ) -> Result<PeerSecurity, LoadError> {
        let Some(PeerSettings { mode, credentials }) = settings else {
            return Ok(PeerSecurity::default());
        };
        let tls = PeerTls::load_and_watch(credentials.clone(), metrics)?;
        if *mode != Mode::Require {
            tracing::warn!(
                "the peer port accepts unauthenticated connections until you set --cluster.tls.mode=require"
            );
        }
        Ok(PeerSecurity { tls: Some((*mode, tls)), throttles: Some(Arc::default()) })
    }

    /// Loads a command-line tool's credentials once.
    pub(super) fn for_tool(
        credentials: Option<&PeerCredentials>,
    ) -> Result<PeerSecurity, LoadError> {
        let tls = credentials.cloned().map(PeerTls::load_once).transpose()?;
        Ok(PeerSecurity { tls: tls.map(|tls| (Mode::Require, tls)), throttles: None })
    }

    /// The TLS configuration for outgoing connections; `None` for plaintext.
    pub(super) fn outgoing_tls(&self) -> Option<&PeerTls> {
        self.tls.as_ref().filter(|(mode, _)| *mode != Mode::Accept).map(|(_, tls)| tls)
    }

    /// Runs the TLS handshake on a new connection to `address`, if outgoing TLS is enabled.
    pub(super) async fn secure_outgoing(
        &self,
        stream: TcpStream,
        address: &str,
    ) -> Result<BoxedIo, String> {
        let Some(tls) = self.outgoing_tls() else {
            return Ok(Box::new(stream));
        };
        let handshake = timeout(PEER_HANDSHAKE_TIMEOUT, tls.connect(stream)).await;
        handshake.map_err(|_| "the TLS handshake timed out")?.inspect_err(|why| {
            let key = format!("{address} {why}");
            if self.throttles.as_ref().is_some_and(|throttles| throttles.outgoing.is_due(&key)) {
                tracing::warn!(address, err = why, "TLS handshake with a peer failed");
            }
        })
    }

    /// Yields the connections that are allowed in. Each handshake has its own task and timeout.
    pub(super) fn secure_incoming(
        self,
        connections: impl Stream<Item = io::Result<AcceptedConnection<TcpStream>>>,
    ) -> impl Stream<Item = io::Result<AcceptedConnection<BoxedIo>>> {
        let handshakes = connections.map(move |connection| {
            let security = self.clone();
            AbortOnDropHandle::new(tokio::spawn(async move {
                let admitted = connection.ok()?.upgrade(|stream| security.admit(stream));
                timeout(PEER_GREETING_TIMEOUT, admitted).await.ok()?
            }))
        });
        // One more than the limit, so that excess connections are still accepted and closed.
        let ended = handshakes.buffer_unordered(PEER_CONNECTIONS_ACCEPTED_MAX + 1);
        ended.filter_map(|connection| std::future::ready(connection.ok().flatten().map(Ok)))
    }

    /// Runs the TLS handshake if the caller starts one. Returns `None` if the caller is rejected.
    async fn admit(&self, stream: TcpStream) -> Option<BoxedIo> {
        let from = stream.peer_addr().ok()?;
        let mut first = [0; 3];
        // Do not log health checks that connect without sending anything.
        let count = stream.peek(&mut first).await.ok().filter(|count| *count > 0)?;
        if wrong_port::is_http1(first.get(..count)?) {
            let _ended = wrong_port::reject_http1(stream).await;
            return None;
        }
        let Some((mode, tls)) = &self.tls else { return Some(Box::new(stream)) };
        if first.starts_with(&[TLS_HANDSHAKE_BYTE]) {
            return tls.accept(stream).await.inspect_err(|why| self.log_rejection(from, why)).ok();
        }
        if *mode != Mode::Require {
            return Some(Box::new(stream));
        }
        self.log_rejection(from, TLS_REQUIRED);
        reject_calls(stream).await;
        None
    }

    fn log_rejection(&self, from: SocketAddr, why: &str) {
        let from = from.ip().to_canonical();
        if let Some(throttles) = &self.throttles
            && throttles.incoming.is_due(&format!("{from} {why}"))
        {
            tracing::warn!(%from, err = why, "TLS handshake with a caller on the peer port failed");
        }
    }
}

/// Fails every call with [`TLS_REQUIRED`], which explains more than a closed connection would.
async fn reject_calls(stream: TcpStream) {
    let reject = service_fn(|request| {
        let response = wrong_port::reject_non_grpc(&request)
            .unwrap_or_else(|| Status::failed_precondition(TLS_REQUIRED).into_http());
        std::future::ready(Ok::<_, Infallible>(response))
    });
    let mut server = http2::Builder::new(TokioExecutor::new());
    server.max_concurrent_streams(REJECTED_STREAMS_MAX);
    let _ended = server.serve_connection(TokioIo::new(stream), reject).await;
}

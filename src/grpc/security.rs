//! Whether a connection between replicas is plain or has mutual TLS, from both of its ends.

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
use tonic::transport::server::TcpConnectInfo;

use super::guests::Guest;
use crate::limits::{PEER_CONNECTIONS_ACCEPTED_MAX, PEER_GREETING_TIMEOUT, PEER_HANDSHAKE_TIMEOUT};
use crate::raft::Seldom;
use crate::telemetry::Metrics;
use crate::tls::Wire;
use crate::tls::peers::{Mode, PeerSettings, PeerTls, Proof};

/// The first byte of TLS; that of plain HTTP/2 is a letter.
const HANDSHAKE: u8 = 0x16;
/// Calls at once of somebody who only hears that TLS is required.
const REFUSED_STREAMS_MAX: u32 = 8;

const REQUIRED: &str = "the port requires TLS, and the call was plain: the caller needs \
    --cluster.secret-file or --cluster.tls.*, in another mode than accept";

/// How connections are made and taken; by default, plain.
#[derive(Clone, Default)]
pub(crate) struct Security {
    tls: Option<(Mode, PeerTls)>,
    /// What was logged lately; a tool has no log, and says it in its error.
    said: Option<Arc<Said>>,
}

/// Apart, so that strangers cannot use up the lines about members.
#[derive(Default)]
struct Said {
    of_callers: Seldom,
    of_called: Seldom,
}

impl Security {
    /// Reads the files, and follows them from then on.
    pub(crate) fn of_replica(
        settings: Option<&PeerSettings>,
        metrics: &Metrics,
    ) -> Result<Security, String> {
        let Some(PeerSettings { mode, proof }) = settings else { return Ok(Security::default()) };
        let tls = PeerTls::watched(proof.clone(), metrics)?;
        if *mode != Mode::Require {
            tracing::warn!(
                "the port between replicas is open to anybody until --cluster.tls.mode=require"
            );
        }
        Ok(Security { tls: Some((*mode, tls)), said: Some(Arc::default()) })
    }

    /// Reads the files once.
    pub(super) fn of_tool(proof: Option<&Proof>) -> Result<Security, String> {
        let tls = proof.cloned().map(PeerTls::read).transpose()?;
        Ok(Security { tls: tls.map(|tls| (Mode::Require, tls)), said: None })
    }

    /// The TLS with which others are called, if any.
    pub(super) fn of_calls(&self) -> Option<&PeerTls> {
        self.tls.as_ref().filter(|(mode, _)| *mode != Mode::Accept).map(|(_, tls)| tls)
    }

    /// Makes a new connection to `address` ready for calls.
    pub(super) async fn call(&self, stream: TcpStream, address: &str) -> Result<Wire, String> {
        let Some(tls) = self.of_calls() else {
            return Ok(Box::new(stream));
        };
        let made = timeout(PEER_HANDSHAKE_TIMEOUT, tls.connect(stream)).await;
        made.map_err(|_| "no TLS handshake in time")?.inspect_err(|why| {
            let what = format!("{address} {why}");
            if self.said.as_ref().is_some_and(|said| said.of_called.is_due(&what)) {
                tracing::warn!(address, err = why, "no TLS with another replica");
            }
        })
    }

    /// Those of the guests who may call. Each handshake has a task and a time of its own.
    pub(super) fn admitted(
        self,
        guests: impl Stream<Item = io::Result<Guest<TcpStream, TcpConnectInfo>>>,
    ) -> impl Stream<Item = io::Result<Guest<Wire, TcpConnectInfo>>> {
        let handshakes = guests.map(move |guest| {
            let security = self.clone();
            AbortOnDropHandle::new(tokio::spawn(async move {
                let admitted = guest.ok()?.through(|stream| security.admit(stream));
                timeout(PEER_GREETING_TIMEOUT, admitted).await.ok()?
            }))
        });
        // One more than have a place, so that whoever finds none is still taken and closed.
        let ended = handshakes.buffer_unordered(PEER_CONNECTIONS_ACCEPTED_MAX + 1);
        ended.filter_map(|guest| std::future::ready(guest.ok().flatten().map(Ok)))
    }

    async fn admit(&self, stream: TcpStream) -> Option<Wire> {
        let Some((mode, tls)) = &self.tls else { return Some(Box::new(stream)) };
        let (from, mut first) = (stream.peer_addr().ok()?, [0]);
        // A probe that only connects is not worth a line.
        stream.peek(&mut first).await.ok().filter(|count| *count > 0)?;
        if first == [HANDSHAKE] {
            return tls.accept(stream).await.inspect_err(|why| self.refused(from, why)).ok();
        }
        if *mode != Mode::Require {
            return Some(Box::new(stream));
        }
        self.refused(from, REQUIRED);
        refuse_calls(stream).await;
        None
    }

    fn refused(&self, from: SocketAddr, why: &str) {
        let from = from.ip().to_canonical();
        if self.said.as_ref().is_some_and(|said| said.of_callers.is_due(&format!("{from} {why}"))) {
            tracing::warn!(%from, err = why, "no TLS with a caller at the port between replicas");
        }
    }
}

/// Answers each call with the reason, unread: of a closed connection the caller could make nothing.
async fn refuse_calls(stream: TcpStream) {
    let refusal = service_fn(|_| async {
        Ok::<_, Infallible>(Status::failed_precondition(REQUIRED).into_http::<String>())
    });
    let mut server = http2::Builder::new(TokioExecutor::new());
    server.max_concurrent_streams(REFUSED_STREAMS_MAX);
    let _ended = server.serve_connection(TokioIo::new(stream), refusal).await;
}

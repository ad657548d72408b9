//! Chooses plaintext or mutual TLS for incoming and outgoing peer connections.

use std::convert::Infallible;
use std::io;
use std::net::SocketAddr;
use std::sync::{Arc, OnceLock};

use futures_util::{Stream, StreamExt as _};
use hyper::server::conn::http2;
use hyper::service::service_fn;
use hyper_util::rt::{TokioExecutor, TokioIo};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_util::task::AbortOnDropHandle;
use tonic::Status;

use super::accept::AcceptedConnection;
use super::plaintext::{self, Cluster, Fallback, TLS_PREFERRED, TLS_REQUIRED};
use super::wrong_port;
use crate::limits::{PEER_CONNECTIONS_ACCEPTED_MAX, PEER_GREETING_TIMEOUT, PEER_HANDSHAKE_TIMEOUT};
use crate::runtime::LogThrottle;
use crate::tls::peers::{Mode, PeerCredentials, PeerTls};
use crate::tls::{BoxedIo, LoadError};

/// The first byte of a TLS handshake. Plaintext HTTP/2 starts with a letter.
const TLS_HANDSHAKE_BYTE: u8 = 0x16;
/// Stream limit of a plaintext connection that only gets the "TLS required" error.
const REJECTED_STREAMS_MAX: u32 = 8;

const NO_SECRET: &str =
    "the replica is waiting for its peer secret from Kubernetes; its log and its status say why";

/// The TLS configuration of peer connections. The default is plaintext. Clones share it.
#[derive(Clone, Default)]
pub(crate) struct PeerSecurity(Arc<Shared>);

#[derive(Default)]
struct Shared {
    mode: Option<Mode>,
    /// Empty without a mode, and until a secret has come from Kubernetes.
    tls: OnceLock<PeerTls>,
    /// Whether outgoing connections try TLS first, and then plaintext.
    tries_both: bool,
    fallback: Fallback,
    /// `None` for command-line tools, which report errors instead of logging them.
    throttles: Option<WarnThrottles>,
}

/// Separate throttles, so that unknown callers cannot suppress warnings about members.
#[derive(Default)]
struct WarnThrottles {
    incoming: LogThrottle,
    outgoing: LogThrottle,
}

impl PeerSecurity {
    /// A replica's configuration, which still needs [credentials](Self::set_credentials). If it
    /// `leaves_secret`, its peers may use TLS with a generated secret instead of plaintext.
    pub(crate) fn for_replica(mode: Mode, leaves_secret: bool) -> PeerSecurity {
        if matches!(mode, Mode::Accept | Mode::Prefer) {
            tracing::warn!(
                "the peer port accepts unauthenticated connections until you set --cluster.tls.mode=require"
            );
        }
        let tries_both = mode == Mode::Auto || mode == Mode::Accept && leaves_secret;
        let throttles = Some(WarnThrottles::default());
        PeerSecurity(Arc::new(Shared {
            mode: Some(mode),
            tries_both,
            throttles,
            ..Shared::default()
        }))
    }

    /// Loads a command-line tool's credentials once.
    pub(super) fn for_tool(
        credentials: Option<&PeerCredentials>,
    ) -> Result<PeerSecurity, LoadError> {
        let Some(credentials) = credentials else { return Ok(PeerSecurity::default()) };
        let fallback = Fallback::default();
        fallback.allow(Cluster::default());
        Ok(PeerSecurity(Arc::new(Shared {
            fallback,
            mode: Some(Mode::Require),
            tls: PeerTls::load_once(credentials.clone())?.into(),
            tries_both: matches!(credentials, PeerCredentials::Generated(_)),
            ..Shared::default()
        })))
    }

    pub(crate) fn has_credentials(&self) -> bool {
        self.0.tls.get().is_some()
    }

    /// Only the first call has an effect.
    pub(crate) fn set_credentials(&self, tls: PeerTls) {
        self.0.tls.get_or_init(|| tls);
    }

    /// The mode in effect; `None` for plaintext.
    pub(crate) fn mode(&self) -> Option<Mode> {
        match self.0.mode? {
            Mode::Auto if self.0.fallback.has_ended() => Some(Mode::Require),
            _ if self.0.fallback.is_forced() && !self.has_credentials() => None,
            mode => Some(mode),
        }
    }

    /// Whether the mode `auto` accepts plaintext now.
    pub(crate) fn falls_back(&self) -> bool {
        self.mode().is_none_or(|mode| mode == Mode::Auto && self.0.fallback.is_in_use())
    }

    /// Whether the mode is `auto`, and has not become `require`.
    pub(crate) fn may_fall_back(&self) -> bool {
        self.0.mode == Some(Mode::Auto) && !self.0.fallback.has_ended()
    }

    /// Lets connections fall back to plaintext, for the replicas of this cluster.
    pub(crate) fn allow_fallback(&self, cluster: Cluster) {
        self.0.fallback.allow(cluster);
    }

    /// Uses plaintext until there are credentials.
    pub(crate) fn force_plaintext(&self) {
        self.0.fallback.force();
    }

    /// Turns the mode `auto` into `require`.
    pub(crate) fn require_tls(&self) {
        self.0.fallback.end();
    }

    /// Whether outgoing connections begin with a TLS handshake.
    pub(super) fn connects_with_tls(&self) -> bool {
        self.mode().is_some_and(|mode| mode != Mode::Accept || self.0.tries_both)
    }

    /// Runs the TLS handshake on a new connection to `address`, if the mode has one.
    pub(super) async fn secure_outgoing<F: Future<Output = Option<TcpStream>>>(
        &self,
        stream: TcpStream,
        address: &str,
        reconnect: impl FnOnce(SocketAddr) -> F,
    ) -> Result<BoxedIo, String> {
        if !self.connects_with_tls() {
            return Ok(self.outgoing_plaintext(stream, false));
        }
        let peer = stream.peer_addr().ok();
        let tls = self.0.tls.get();
        let why = match tls {
            None => NO_SECRET.to_owned(),
            Some(tls) => match timeout(PEER_HANDSHAKE_TIMEOUT, tls.connect(stream)).await {
                Ok(Ok(stream)) => return Ok(stream),
                Ok(Err(why)) => why,
                Err(_) => return Err("the TLS handshake timed out".to_owned()),
            },
        };
        if let Some(peer) = peer.filter(|_| self.0.tries_both)
            && self.0.fallback.works_with(&peer.to_string()).await
            && let Some(stream) = reconnect(peer).await
        {
            // A cluster that runs without TLS must not stop because its secret is unavailable.
            if tls.is_none() {
                self.0.fallback.force();
            }
            return Ok(self.outgoing_plaintext(stream, tls.is_some()));
        }
        let is_due = |it: &WarnThrottles| it.outgoing.is_due(&format!("{address} {why}"));
        if tls.is_some() && self.0.throttles.as_ref().is_some_and(is_due) {
            tracing::warn!(address, err = why, "TLS handshake with a peer failed");
        }
        Err(why)
    }

    /// In the mode `auto`, a connection that has not tried TLS ends when the credentials arrive.
    fn outgoing_plaintext(&self, stream: TcpStream, has_tried_tls: bool) -> BoxedIo {
        if self.0.mode != Some(Mode::Auto) {
            return Box::new(stream);
        }
        let this = self.clone();
        self.0.fallback.outgoing(stream, move || {
            !this.0.fallback.has_ended() && (has_tried_tls || !this.has_credentials())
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
        let tls = self.0.tls.get();
        match self.0.mode {
            None => return Some(Box::new(stream)),
            _ if first.starts_with(&[TLS_HANDSHAKE_BYTE]) => {
                return tls?
                    .accept(stream)
                    .await
                    .inspect_err(|why| self.log_rejection(from, why))
                    .ok();
            }
            Some(Mode::Accept | Mode::Prefer) => return Some(Box::new(stream)),
            _ if self.falls_back() => {
                let this = self.clone();
                return Some(plaintext::open_while(stream, move || this.falls_back()));
            }
            _ => {}
        }
        // During a move to TLS, members call in plaintext before this replica has found out why.
        let why = if tls.is_none() {
            NO_SECRET
        } else if self.may_fall_back() {
            TLS_PREFERRED
        } else {
            self.log_rejection(from, TLS_REQUIRED);
            TLS_REQUIRED
        };
        let this = self.clone();
        let stream = plaintext::open_while(stream, move || !this.falls_back());
        reject_calls(stream, why).await;
        None
    }

    fn log_rejection(&self, from: SocketAddr, why: &str) {
        let from = from.ip().to_canonical();
        if let Some(throttles) = &self.0.throttles
            && throttles.incoming.is_due(&format!("{from} {why}"))
        {
            tracing::warn!(%from, err = why, "TLS handshake with a caller on the peer port failed");
        }
    }
}

/// Fails every call with this text, which explains more than a closed connection would.
async fn reject_calls(stream: BoxedIo, why: &'static str) {
    let reject = service_fn(move |request| {
        let response = wrong_port::reject_non_grpc(&request)
            .unwrap_or_else(|| Status::failed_precondition(why).into_http());
        std::future::ready(Ok::<_, Infallible>(response))
    });
    let mut server = http2::Builder::new(TokioExecutor::new());
    server.max_concurrent_streams(REJECTED_STREAMS_MAX);
    let _ended = server.serve_connection(TokioIo::new(stream), reject).await;
}

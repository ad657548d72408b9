//! Plaintext in `--cluster.tls.mode=auto`: allowed only while a peer has nothing else.
//!
//! A replica connects only to the addresses of its flags and its cluster. So the evidence is an open
//! plaintext connection of its own, and no caller can provide it.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::task::{Context, Poll};

use parking_lot::Mutex;
use tokio::io::{AsyncRead, ReadBuf};
use tokio::net::TcpStream;
use tokio::net::tcp::OwnedReadHalf;
use tokio::time::timeout;
use tonic::Request;
use tonic::transport::Endpoint;

use super::route;
use crate::limits::PEER_HANDSHAKE_TIMEOUT;
use crate::pb::v1::{IdentifyRequest, cluster_client::ClusterClient};
use crate::peers::Route;
use crate::tls::BoxedIo;
use crate::tls::peers::Mode;

pub(super) const TLS_REQUIRED: &str = "the peer port requires TLS, but the call was plaintext: the caller needs \
    --cluster.secret-file or --cluster.tls.*, with --cluster.tls.mode prefer or require";

pub(super) const TLS_PREFERRED: &str = "the peer port requires TLS unless a member has none, but the call was \
    plaintext: the caller needs --cluster.secret-file or --cluster.tls.*, with --cluster.tls.mode auto, prefer or require";

/// How a peer port responds to a plaintext call.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Response {
    Accepted(Cluster),
    /// The replica has credentials, and accepts plaintext at most for the sake of another peer.
    PrefersTls,
    RequiresTls,
    Unknown,
}

/// The cluster of a replica. Each field is empty if it has none.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Cluster {
    pub(crate) id: Vec<u8>,
    pub(crate) label: String,
}

impl Cluster {
    fn may_be(&self, other: &Cluster) -> bool {
        let agree = |a: &[u8], b: &[u8]| a.is_empty() || b.is_empty() || a == b;
        agree(&self.id, &other.id) && agree(self.label.as_bytes(), other.label.as_bytes())
    }
}

pub(crate) async fn probe(address: &str) -> Response {
    let identify = async {
        let channel = Endpoint::from_shared(format!("http://{address}")).ok()?.connect_lazy();
        let mut request = Request::new(IdentifyRequest::default());
        route::write(Route::default(), request.metadata_mut());
        Some(ClusterClient::new(channel).identify(request).await)
    };
    match timeout(PEER_HANDSHAKE_TIMEOUT, identify).await.ok().flatten() {
        Some(Ok(peer)) if peer.get_ref().tls_mode == Mode::Auto.name() => Response::PrefersTls,
        Some(Ok(peer)) => {
            let peer = peer.into_inner();
            Response::Accepted(Cluster { id: peer.cluster_id.into(), label: peer.label })
        }
        Some(Err(status)) if status.message() == TLS_PREFERRED => Response::PrefersTls,
        Some(Err(status)) if status.message() == TLS_REQUIRED => Response::RequiresTls,
        _ => Response::Unknown,
    }
}

/// Whether a replica may still use plaintext.
#[derive(Default)]
pub(super) struct Fallback {
    /// The cluster whose replicas may get plaintext; `None` until that has been decided.
    cluster: Mutex<Option<Cluster>>,
    /// Each outgoing plaintext connection holds a clone.
    outgoing: Arc<()>,
    /// Whether the replica needs plaintext for as long as it has no credentials.
    is_forced: AtomicBool,
    has_ended: AtomicBool,
}

impl Fallback {
    pub(super) fn allow(&self, cluster: Cluster) {
        *self.cluster.lock() = Some(cluster);
    }

    /// Whether this replica may connect to the address in plaintext, and would be let in.
    pub(super) async fn works_with(&self, address: &str) -> bool {
        let Some(own) = self.cluster.lock().clone().filter(|_| !self.has_ended()) else {
            return false;
        };
        matches!(probe(address).await, Response::Accepted(theirs) if own.may_be(&theirs))
    }

    pub(super) fn is_in_use(&self) -> bool {
        Arc::strong_count(&self.outgoing) > 1
    }

    pub(super) fn is_forced(&self) -> bool {
        self.is_forced.load(Relaxed)
    }

    pub(super) fn force(&self) {
        self.is_forced.store(true, Relaxed);
    }

    pub(super) fn has_ended(&self) -> bool {
        self.has_ended.load(Relaxed)
    }

    pub(super) fn end(&self) {
        self.has_ended.store(true, Relaxed);
    }

    /// Keeps plaintext in use for as long as the connection is open, and closes it unless `is_needed`.
    pub(super) fn outgoing(
        &self,
        stream: TcpStream,
        is_needed: impl Fn() -> bool + Send + Unpin + 'static,
    ) -> BoxedIo {
        let (reader, writer) = stream.into_split();
        let evidence = Some(Arc::clone(&self.outgoing));
        Box::new(tokio::io::join(
            Checked { reader, is_allowed: is_needed, _evidence: evidence },
            writer,
        ))
    }
}

/// A connection whose reads fail unless it `is_allowed`.
pub(super) fn open_while(
    stream: TcpStream,
    is_allowed: impl Fn() -> bool + Send + Unpin + 'static,
) -> BoxedIo {
    let (reader, writer) = stream.into_split();
    Box::new(tokio::io::join(Checked { reader, is_allowed, _evidence: None }, writer))
}

struct Checked<F> {
    reader: OwnedReadHalf,
    is_allowed: F,
    _evidence: Option<Arc<()>>,
}

impl<F: Fn() -> bool + Unpin> AsyncRead for Checked<F> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if !(self.is_allowed)() {
            let why = "the peer port no longer uses plaintext";
            return Poll::Ready(Err(io::Error::new(io::ErrorKind::ConnectionAborted, why)));
        }
        Pin::new(&mut self.reader).poll_read(cx, buf)
    }
}

//! Opens TCP connections to a peer, also while DNS fails.

use std::convert::Infallible;
use std::error::Error;
use std::io::{self, ErrorKind::ConnectionRefused};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use futures_util::FutureExt as _;
use http::Uri;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::rt::TokioIo;
use tokio::net::TcpStream;
use tokio::time::Instant;
use tokio_util::task::AbortOnDropHandle;
use tower::{BoxError, ServiceExt as _};

use super::security::PeerSecurity;
use crate::limits::{PEER_CONNECT_TIMEOUT, PEER_LOOKUP_TIMEOUT};
use crate::peers::Resolver;
use crate::tls::BoxedIo;

/// Opens the successive connections of one gRPC channel.
pub(super) struct Dialer {
    address: String,
    security: PeerSecurity,
    resolver: Resolver,
    /// Whether the latest attempt has succeeded.
    is_connected: AtomicBool,
}

impl Dialer {
    pub(super) fn new(address: &str, security: PeerSecurity, resolver: Resolver) -> Dialer {
        Dialer { address: address.to_owned(), security, resolver, is_connected: false.into() }
    }

    /// Connects in a separate task, or a call's timeout would leave the handshake half done.
    ///
    /// The channel keeps the attempt of a cancelled call for the next one, which may come days later, in a
    /// failover. An old failure says nothing about the peer by then, so the attempt is repeated.
    pub(super) async fn connect(self: Arc<Self>, uri: Uri) -> Result<TokioIo<BoxedIo>, BoxError> {
        loop {
            let dial = Arc::clone(&self).dial(uri.clone());
            let attempt = tokio::time::timeout(PEER_LOOKUP_TIMEOUT + PEER_CONNECT_TIMEOUT, dial)
                .map(|result| (result.unwrap_or_else(|err| Err(err.into())), Instant::now()));
            let (result, ended) = AbortOnDropHandle::new(tokio::spawn(attempt)).await?;
            if result.is_ok() || ended.elapsed() < PEER_CONNECT_TIMEOUT {
                return result;
            }
        }
    }

    /// Opens a connection, with TLS if configured. The connect timeout starts after the DNS lookup.
    async fn dial(self: Arc<Self>, uri: Uri) -> Result<TokioIo<BoxedIo>, BoxError> {
        self.is_connected.store(false, Ordering::Relaxed);
        let addresses = self.resolver.usable(&self.address).await?;
        let opened = tokio::select! {
            opened = self.open(uri.clone(), addresses.clone()) => opened,
            Some(new) = self.resolver.moved(&self.address, &addresses) => self.open(uri, new).await,
        };
        self.is_connected.store(opened.is_ok(), Ordering::Relaxed);
        opened.map(TokioIo::new).map_err(|err| {
            let cause = err.source().unwrap_or(&*err);
            match self.dns_failure(cause) {
                Some(text) if is_refused(cause) => io::Error::new(ConnectionRefused, text).into(),
                explained => explained.map_or(err, BoxError::from),
            }
        })
    }

    /// Describes `err` as a DNS failure, if there is no connection and lookups fail or hang.
    pub(super) fn dns_failure(&self, err: &dyn Error) -> Option<String> {
        let failure = self.resolver.failure(&self.address)?;
        (!self.is_connected.load(Ordering::Relaxed)).then(|| format!("{failure}; {err}"))
    }

    async fn open(&self, uri: Uri, addresses: Vec<SocketAddr>) -> Result<BoxedIo, BoxError> {
        let stream = connect_tcp(uri.clone(), addresses).await?;
        let reconnect = |peer| async move { connect_tcp(uri, vec![peer]).await.ok() };
        Ok(self.security.secure_outgoing(stream, &self.address, reconnect).await?)
    }
}

/// Whether `err` is the refusal of a connection.
pub(super) fn is_refused(err: &(dyn Error + 'static)) -> bool {
    err.downcast_ref::<io::Error>().is_some_and(|err| err.kind() == ConnectionRefused)
}

/// Drops the addresses that this host has no route to, unless none would remain. Only one address's
/// error is reported, and theirs would hide a refusal.
fn routable(addresses: Vec<SocketAddr>) -> Vec<SocketAddr> {
    // Connecting a UDP socket only looks up the route, and sends nothing.
    let has_route = |to: &SocketAddr| {
        let any: IpAddr =
            if to.is_ipv4() { Ipv4Addr::UNSPECIFIED.into() } else { Ipv6Addr::UNSPECIFIED.into() };
        addresses.len() == 1 || UdpSocket::bind((any, 0)).and_then(|it| it.connect(to)).is_ok()
    };
    let routed: Vec<SocketAddr> = addresses.iter().copied().filter(has_route).collect();
    if routed.is_empty() { addresses } else { routed }
}

async fn connect_tcp(uri: Uri, addresses: Vec<SocketAddr>) -> Result<TcpStream, BoxError> {
    let addresses = routable(addresses);
    let resolved = move |_| std::future::ready(Ok::<_, Infallible>(addresses.clone().into_iter()));
    let mut connector = HttpConnector::new_with_resolver(tower::service_fn(resolved));
    connector.set_connect_timeout(Some(PEER_CONNECT_TIMEOUT));
    connector.set_nodelay(true);
    #[cfg(target_os = "linux")]
    connector.set_tcp_user_timeout(Some(crate::limits::PEER_UNACKNOWLEDGED_TIMEOUT));
    Ok(connector.oneshot(uri).await?.into_inner())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn an_address_without_a_route_does_not_hide_a_refusal() {
        let closed = tokio::net::TcpSocket::new_v4().unwrap();
        closed.bind("127.0.0.1:0".parse().unwrap()).unwrap();
        let refusing = closed.local_addr().unwrap();
        // A link-local address without an interface fails in the kernel, before anything is sent.
        let unrouted = SocketAddr::new("fe80::1".parse().unwrap(), refusing.port());
        for addresses in [[refusing, unrouted], [unrouted, refusing]] {
            let uri = format!("http://peer:{}", refusing.port()).parse().unwrap();
            let err = connect_tcp(uri, addresses.to_vec()).await.unwrap_err();
            assert!(err.source().is_some_and(is_refused), "{addresses:?}: {err:?}");
        }
    }
}

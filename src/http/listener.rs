//! Where clients come from: a TCP port, or a Unix socket that systemd has handed over.

use std::fmt;
use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use tokio::net::{TcpListener, TcpStream, UnixListener, UnixStream};
use tokio_util::either::Either;

/// Pause after a failed accept, for instance for want of file descriptors.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// A socket that clients connect to. Shown as its address or path.
#[derive(Debug)]
pub(crate) enum Listener {
    Tcp(TcpListener, SocketAddr),
    Unix(UnixListener),
}

/// A client's connection.
pub(super) type Socket = Either<TcpStream, UnixStream>;

/// Who is at the other end of a connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Peer {
    Tcp(SocketAddr),
    /// A process of this machine, which has no address.
    Unix,
}

impl Listener {
    /// The next connection, however often accepting fails before it.
    pub(super) async fn next(&self) -> (Socket, Peer) {
        loop {
            match self.accept().await {
                Ok(accepted) => return accepted,
                Err(error) if is_peers_fault(&error) => {}
                Err(error) => {
                    tracing::warn!(err = %error, "cannot accept connections");
                    tokio::time::sleep(ACCEPT_PAUSE).await;
                }
            }
        }
    }

    async fn accept(&self) -> io::Result<(Socket, Peer)> {
        match self {
            Listener::Tcp(listener, _) => {
                let (socket, peer) = listener.accept().await?;
                Ok((Either::Left(socket), Peer::Tcp(peer)))
            }
            Listener::Unix(listener) => Ok((Either::Right(listener.accept().await?.0), Peer::Unix)),
        }
    }
}

impl fmt::Display for Listener {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Listener::Tcp(_, address) => address.fmt(f),
            Listener::Unix(listener) => {
                let address = listener.local_addr().ok();
                match address.as_ref().and_then(|address| address.as_pathname()) {
                    Some(path) => path.display().fmt(f),
                    None => f.write_str("an abstract Unix socket"),
                }
            }
        }
    }
}

impl Peer {
    /// With an IPv4 address as such, also where an IPv6 socket has taken it.
    pub(super) fn address(self) -> Option<SocketAddr> {
        match self {
            Peer::Tcp(peer) => Some(SocketAddr::new(peer.ip().to_canonical(), peer.port())),
            Peer::Unix => None,
        }
    }
}

impl fmt::Display for Peer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Peer::Tcp(address) => address.fmt(f),
            Peer::Unix => f.write_str("unix"),
        }
    }
}

/// Whether only the connection that was about to be accepted has failed.
fn is_peers_fault(error: &io::Error) -> bool {
    use io::ErrorKind::{ConnectionAborted, ConnectionRefused, ConnectionReset};
    matches!(error.kind(), ConnectionAborted | ConnectionRefused | ConnectionReset)
}

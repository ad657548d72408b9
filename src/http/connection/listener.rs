//! Client listeners: a TCP port, or a Unix socket passed by systemd.

use std::net::SocketAddr;
use std::os::fd::{AsFd as _, BorrowedFd};
use std::time::Duration;
use std::{fmt, io};

use tokio::net::{TcpListener, TcpStream, UnixListener, UnixStream};
use tokio_util::either::Either;

use crate::telemetry::client_log::Peer;

/// Pause after a failed accept, for example when file descriptors run out.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// A listening socket. Displays as its address or path.
#[derive(Debug)]
pub(crate) enum Listener {
    Tcp(TcpListener, SocketAddr),
    Unix(UnixListener),
}

pub(in crate::http) type Socket = Either<TcpStream, UnixStream>;

impl Listener {
    /// Accepts the next connection, retrying on errors.
    pub(in crate::http) async fn next(&self) -> (Socket, Peer) {
        loop {
            match self.accept().await {
                Ok(accepted) => return accepted,
                Err(error) if is_connection_error(&error) => {}
                Err(error) => {
                    tracing::warn!(err = %error, "cannot accept connections");
                    tokio::time::sleep(ACCEPT_PAUSE).await;
                }
            }
        }
    }

    pub(super) fn fd(&self) -> BorrowedFd<'_> {
        match self {
            Listener::Tcp(listener, _) => listener.as_fd(),
            Listener::Unix(listener) => listener.as_fd(),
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

/// Whether only the connection that was about to be accepted has failed.
fn is_connection_error(error: &io::Error) -> bool {
    use io::ErrorKind::{ConnectionAborted, ConnectionRefused, ConnectionReset};
    matches!(error.kind(), ConnectionAborted | ConnectionRefused | ConnectionReset)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_ipv4_client_of_a_dual_stack_socket_is_logged_as_ipv4() {
        let peer = Peer::Tcp("[::ffff:10.0.0.1]:7".parse().unwrap());
        assert_eq!(peer.to_string(), "10.0.0.1:7");
    }
}

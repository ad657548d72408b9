//! Binds the listening sockets.

use std::net::SocketAddr;

use socket2::SockRef;
use tokio::net::TcpListener;

use super::{Error, inherited};
use crate::http::Listener;
use crate::limits::ACCEPT_QUEUE_LEN;
use crate::settings::Settings;

/// The HTTP listeners.
pub(super) struct Listeners {
    pub(super) clients: Vec<Listener>,
    /// The listener of `--web.internal-listen-address`.
    pub(super) internal: Option<Listener>,
}

impl Listeners {
    pub(super) async fn open(settings: &Settings) -> Result<Listeners, Error> {
        let mut clients = Vec::new();
        if settings.systemd_socket {
            clients = inherited::listeners().map_err(Error::Inherited)?;
        } else {
            for address in &settings.listen_addresses {
                clients.push(listen(address, "--web.listen-address").await?);
            }
        }
        let internal = match &settings.internal_address {
            Some(address) => Some(listen(address, "--web.internal-listen-address").await?),
            None => None,
        };
        Ok(Listeners { clients, internal })
    }
}

async fn listen(address: &str, flag: &'static str) -> Result<Listener, Error> {
    let (listener, address) = bind(&prefer_ipv4(address).await, flag).await?;
    Ok(Listener::Tcp(listener, address))
}

/// Resolves a host name to its first IPv4 address, if it has one, as the Pushgateway does.
async fn prefer_ipv4(address: &str) -> String {
    if !address.starts_with(':')
        && let Ok(mut found) = tokio::net::lookup_host(address).await
        && let Some(first) = found.find(SocketAddr::is_ipv4)
    {
        return first.to_string();
    }
    address.to_owned()
}

/// Binds `address` and returns the listener and its local address. `flag` is named in errors.
pub(super) async fn bind(
    address: &str,
    flag: &'static str,
) -> Result<(TcpListener, SocketAddr), Error> {
    let failed = |source| Error::Listen { address: address.to_owned(), source, flag };
    // ":9091" means every address of the machine, IPv6 and IPv4.
    let bound = match address.strip_prefix(':') {
        Some(port) => match TcpListener::bind(format!("[::]:{port}")).await {
            Ok(listener) => Ok(listener),
            Err(_) => TcpListener::bind(format!("0.0.0.0:{port}")).await,
        },
        None => TcpListener::bind(address).await,
    };
    let listener = bound.map_err(failed)?;
    // Calling `listen` again only changes the backlog.
    SockRef::from(&listener).listen(ACCEPT_QUEUE_LEN).map_err(failed)?;
    let local = listener.local_addr().map_err(failed)?;
    Ok((listener, local))
}

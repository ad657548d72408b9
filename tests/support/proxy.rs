//! A TCP proxy whose caller decides which data is delayed or lost.

use std::io::{self, Read as _, Write as _};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::{Arc, Mutex, Weak};

use super::POLL_INTERVAL;

/// A listening port. It is closed on drop, with its connections.
pub(crate) struct Proxy(Arc<Mutex<Sockets>>);

/// Empty while the proxy is stopped.
#[derive(Default)]
struct Sockets {
    listener: Option<TcpListener>,
    clients: Vec<Weak<TcpStream>>,
}

impl Sockets {
    fn accept(&mut self) -> Option<(Arc<TcpStream>, SocketAddr)> {
        let (client, from) = self.listener.as_ref()?.accept().ok()?;
        let client = Arc::new(client);
        self.clients.retain(|other| other.strong_count() > 0);
        self.clients.push(Arc::downgrade(&client));
        Some((client, from))
    }
}

impl Proxy {
    /// Calls `serve` on a new thread with each client and its address.
    pub(crate) fn start(
        at: SocketAddr,
        serve: impl FnOnce(&TcpStream, SocketAddr) + Clone + Send + 'static,
    ) -> Proxy {
        let proxy = Proxy(Arc::default());
        proxy.listen(at).unwrap_or_else(|err| panic!("{at}: {err}"));
        let sockets = Arc::downgrade(&proxy.0);
        std::thread::spawn(move || {
            while let Some(accepted) = sockets.upgrade().map(|it| it.lock().unwrap().accept()) {
                if let Some((client, from)) = accepted {
                    let serve = serve.clone();
                    std::thread::spawn(move || serve(&client, from));
                } else {
                    std::thread::sleep(POLL_INTERVAL);
                }
            }
        });
        proxy
    }

    /// Opens the port of a stopped proxy.
    pub(crate) fn listen(&self, at: SocketAddr) -> io::Result<()> {
        let listener = TcpListener::bind(at)?;
        listener.set_nonblocking(true)?;
        self.0.lock().unwrap().listener = Some(listener);
        Ok(())
    }

    /// Closes all ports, and then all connections, whose number it returns.
    pub(crate) fn stop_all<'a>(proxies: impl IntoIterator<Item = &'a Proxy>) -> usize {
        let close_port = |proxy: &Proxy| std::mem::take(&mut *proxy.0.lock().unwrap()).clients;
        let clients: Vec<_> = proxies.into_iter().flat_map(close_port).collect();
        let open = clients.iter().filter_map(Weak::upgrade);
        open.filter(|client| client.shutdown(Shutdown::Both).is_ok()).count()
    }
}

impl Drop for Proxy {
    fn drop(&mut self) {
        Proxy::stop_all([&*self]);
    }
}

/// Copies data both ways until either end closes. The filter of each direction sees every chunk
/// first. It blocks to delay the chunk, or returns false to discard it and all later ones.
pub(crate) fn relay(
    client: &TcpStream,
    server: &TcpStream,
    to_server: impl Fn(&[u8]) -> bool,
    to_client: impl Fn(&[u8]) -> bool + Send,
) {
    let configure =
        |it: &TcpStream| it.set_nonblocking(false).is_ok() && it.set_nodelay(true).is_ok();
    if configure(client) && configure(server) {
        std::thread::scope(|scope| {
            scope.spawn(|| copy(server, client, to_client));
            copy(client, server, to_server);
        });
    }
}

fn copy(mut from: &TcpStream, mut to: &TcpStream, filter: impl Fn(&[u8]) -> bool) {
    let (mut buffer, mut is_intact) = (vec![0; 64 * 1024], true);
    while let Ok(count @ 1..) = from.read(&mut buffer) {
        let (chunk, _) = buffer.split_at(count);
        is_intact = is_intact && filter(chunk);
        if is_intact && to.write_all(chunk).is_err() {
            break;
        }
    }
    // The other direction may have shut them down already.
    drop(from.shutdown(Shutdown::Both));
    drop(to.shutdown(Shutdown::Both));
}

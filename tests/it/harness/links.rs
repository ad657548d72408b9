//! Network partitions between replicas, per direction.
//!
//! Peers reach each replica through a TCP proxy, which identifies the calling replica by the process
//! that owns the client socket. A cut link silently discards data, like packet loss.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{Read as _, Write as _};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, OnceLock};
use std::time::Duration;

use crate::support::sockets;

/// Polling interval for new connections and healed links.
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// All links of a cluster. Cheap to clone.
#[derive(Clone, Default)]
pub(crate) struct Links {
    inner: Arc<Inner>,
}

#[derive(Default)]
struct Inner {
    /// The cut links, as (sender, receiver).
    cut: Mutex<BTreeSet<(String, String)>>,
    /// The size of the largest chunk that crosses a cut link.
    spared_bytes: AtomicUsize,
    pids: Mutex<BTreeMap<String, u32>>,
    /// Connections that have lost data.
    broken: Mutex<Vec<TcpStream>>,
    stopped: AtomicBool,
}

impl Links {
    /// Starts the proxy of replica `name`, which forwards connections from `at` to `to`.
    pub(crate) fn start_proxy(&self, name: &str, at: &str, to: &str) {
        let listener = TcpListener::bind(at).unwrap_or_else(|err| panic!("{at}: {err}"));
        listener.set_nonblocking(true).unwrap();
        let (links, name) = (self.clone(), name.to_owned());
        let to: SocketAddr = to.parse().unwrap();
        std::thread::spawn(move || {
            while !links.inner.stopped.load(Ordering::Relaxed) {
                match listener.accept() {
                    Ok((stream, from)) => links.clone().connect(stream, from, name.clone(), to),
                    Err(_) => std::thread::sleep(POLL_INTERVAL),
                }
            }
        });
    }

    /// Registers the process id of a replica.
    pub(crate) fn set_pid(&self, name: &str, pid: u32) {
        self.inner.pids.lock().unwrap().insert(name.to_owned(), pid);
    }

    /// Discards everything that replica `from` sends to replica `to`.
    pub(crate) fn cut(&self, from: &str, to: &str) {
        self.inner.cut.lock().unwrap().insert((from.to_owned(), to.to_owned()));
    }

    /// Makes cut links carry small chunks, and stall at the first larger one, as with a wrong MTU.
    pub(crate) fn spare_chunks_up_to(&self, bytes: usize) {
        self.inner.spared_bytes.store(bytes, Ordering::Relaxed);
    }

    /// Restores all links, and closes the connections that have lost data.
    pub(crate) fn heal(&self) {
        self.inner.cut.lock().unwrap().clear();
        for stream in self.inner.broken.lock().unwrap().drain(..) {
            drop(stream.shutdown(Shutdown::Both));
        }
    }

    /// Stops the proxies.
    pub(crate) fn stop(&self) {
        self.inner.stopped.store(true, Ordering::Relaxed);
        self.heal();
    }

    fn connect(self, stream: TcpStream, from: SocketAddr, name: String, to: SocketAddr) {
        std::thread::spawn(move || {
            let proxy_addr = stream.local_addr().unwrap();
            let links = self;
            let connection =
                Arc::new(Connection { links, from, proxy_addr, to: name, caller: OnceLock::new() });
            // The TCP handshake needs both directions.
            while connection.is_cut(Direction::ToServer, 1)
                || connection.is_cut(Direction::ToClient, 1)
            {
                std::thread::sleep(POLL_INTERVAL);
            }
            let Ok(inner) = TcpStream::connect(to) else { return };
            for stream in [&stream, &inner] {
                stream.set_nonblocking(false).unwrap();
                stream.set_nodelay(true).unwrap();
            }
            let back = (inner.try_clone().unwrap(), stream.try_clone().unwrap());
            let reverse = Arc::clone(&connection);
            std::thread::spawn(move || reverse.forward(back.0, back.1, Direction::ToClient));
            connection.forward(stream, inner, Direction::ToServer);
        });
    }

    /// The replica that owns the client socket of the connection from `from` to the proxy at `proxy_addr`.
    fn owner(&self, from: SocketAddr, proxy_addr: SocketAddr) -> Option<String> {
        while !self.inner.stopped.load(Ordering::Relaxed) {
            let inode = sockets::inode(from, proxy_addr)?;
            let pids = self.inner.pids.lock().unwrap().clone();
            let owner = pids.into_iter().find(|(_, pid)| sockets::is_open_in(*pid, inode));
            if let Some((name, _)) = owner {
                return Some(name);
            }
            // A replica's process id is registered only after it has started.
            std::thread::sleep(POLL_INTERVAL);
        }
        None
    }
}

/// The direction of data on a connection.
#[derive(Clone, Copy)]
enum Direction {
    ToServer,
    ToClient,
}

/// A proxied connection.
struct Connection {
    links: Links,
    /// The addresses of the client and of the proxy.
    from: SocketAddr,
    proxy_addr: SocketAddr,
    /// The destination replica.
    to: String,
    /// The calling replica. Resolved only once a link is cut.
    caller: OnceLock<Option<String>>,
}

impl Connection {
    fn caller(&self) -> Option<String> {
        self.caller.get_or_init(|| self.links.owner(self.from, self.proxy_addr)).clone()
    }

    fn is_cut(&self, direction: Direction, bytes: usize) -> bool {
        let is_spared = bytes <= self.links.inner.spared_bytes.load(Ordering::Relaxed);
        if is_spared || self.links.inner.cut.lock().unwrap().is_empty() {
            return false;
        }
        // The client has disconnected, so discarding its data is harmless.
        let Some(caller) = self.caller() else { return true };
        let link = match direction {
            Direction::ToServer => (caller, self.to.clone()),
            Direction::ToClient => (self.to.clone(), caller),
        };
        self.links.inner.cut.lock().unwrap().contains(&link)
    }

    /// Copies data in one direction until either end closes.
    fn forward(&self, mut from: TcpStream, mut to: TcpStream, direction: Direction) {
        let mut bytes = vec![0; 64 * 1024];
        let mut broken = false;
        while let Ok(count) = from.read(&mut bytes) {
            if count == 0 {
                break;
            }
            if !broken && self.is_cut(direction, count) {
                broken = true;
                let mut all = self.links.inner.broken.lock().unwrap();
                all.extend([from.try_clone().unwrap(), to.try_clone().unwrap()]);
            }
            // After a gap, the rest of the stream is useless.
            if !broken && to.write_all(&bytes[..count]).is_err() {
                break;
            }
        }
        for stream in [from, to] {
            drop(stream.shutdown(Shutdown::Both));
        }
    }
}

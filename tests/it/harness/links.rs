//! Network partitions between replicas, per direction.
//!
//! Peers reach each replica through a TCP proxy, which identifies the calling replica by the process
//! that owns the client socket. A cut link silently discards data, like packet loss.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{Read as _, Write as _};
use std::net::{Shutdown, SocketAddr, TcpStream};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, OnceLock, mpsc};
use std::time::Duration;

use crate::support::proxy::{Proxy, relay};
use crate::support::{POLL_INTERVAL, sockets};

/// All links of a cluster. Cheap to clone.
#[derive(Clone, Default)]
pub(crate) struct Links {
    inner: Arc<Inner>,
}

/// Chunks and their destinations. An empty chunk closes the connection.
type Queue = mpsc::SyncSender<(Arc<TcpStream>, Vec<u8>)>;

fn relay_through(queue: &Queue, mut client: &TcpStream, server: &Arc<TcpStream>) {
    drop((client.set_nonblocking(false), client.set_nodelay(true), server.set_nodelay(true)));
    std::thread::scope(|scope| {
        scope.spawn(move || {
            drop((std::io::copy(&mut &**server, &mut client), client.shutdown(Shutdown::Both)));
        });
        let mut buffer = vec![0; 64 << 10];
        loop {
            let count = client.read(&mut buffer).unwrap_or(0);
            queue.send((server.clone(), buffer[..count].to_vec())).unwrap();
            if count == 0 {
                break;
            }
        }
    });
}

#[derive(Default)]
struct Inner {
    /// The cut links, as (sender, receiver).
    cut: Mutex<BTreeSet<(String, String)>>,
    /// The size of the largest chunk that crosses a cut link.
    spared_bytes: AtomicUsize,
    rejects_connections: AtomicBool,
    /// For each replica with a slow link, the one queue of its calls.
    queues: Mutex<BTreeMap<String, Queue>>,
    pids: Mutex<BTreeMap<String, u32>>,
    /// Connections that have lost data.
    broken: Mutex<Vec<TcpStream>>,
    /// Empty once the proxies are stopped.
    proxies: Mutex<Vec<Proxy>>,
}

impl Links {
    /// Starts the proxy of replica `name`, which forwards connections from `at` to `to`.
    pub(crate) fn start_proxy(&self, name: &str, at: &str, to: &str) {
        let (links, name, to) = (self.clone(), name.to_owned(), to.parse().unwrap());
        let serve = move |client: &TcpStream, from| links.serve(client, from, &name, to);
        self.inner.proxies.lock().unwrap().push(Proxy::start(at.parse().unwrap(), serve));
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

    /// Sends the calls on later connections of `from` through one deep queue, as a traffic shaper does.
    pub(crate) fn limit_rate(&self, from: &str, megabits: u64) {
        let (queue, chunks): (Queue, _) = mpsc::sync_channel(4096);
        self.inner.queues.lock().unwrap().insert(from.to_owned(), queue);
        std::thread::spawn(move || {
            for (to, chunk) in chunks {
                std::thread::sleep(Duration::from_micros(chunk.len() as u64 * 8 / megabits));
                drop(if chunk.is_empty() {
                    to.shutdown(Shutdown::Both)
                } else {
                    (&*to).write_all(&chunk)
                });
            }
        });
    }

    /// Closes new connections, and keeps open ones.
    pub(crate) fn reject_connections(&self) {
        self.inner.rejects_connections.store(true, Ordering::Relaxed);
    }

    /// Restores all links, and closes the connections that have lost data.
    pub(crate) fn heal(&self) {
        self.inner.rejects_connections.store(false, Ordering::Relaxed);
        self.inner.cut.lock().unwrap().clear();
        for stream in self.inner.broken.lock().unwrap().drain(..) {
            drop(stream.shutdown(Shutdown::Both));
        }
    }

    /// Stops the proxies.
    pub(crate) fn stop(&self) {
        self.inner.proxies.lock().unwrap().clear();
        self.heal();
    }

    /// Forwards one connection to replica `name`, which listens at `to`.
    fn serve(&self, client: &TcpStream, from: SocketAddr, name: &str, to: SocketAddr) {
        if self.inner.rejects_connections.load(Ordering::Relaxed) {
            return;
        }
        // The calling replica is resolved only once a link is cut.
        let (caller, proxy_addr) = (OnceLock::new(), client.local_addr().unwrap());
        let is_cut = |to_server: bool, bytes: usize| {
            let is_spared = bytes <= self.inner.spared_bytes.load(Ordering::Relaxed);
            if is_spared || self.inner.cut.lock().unwrap().is_empty() {
                return false;
            }
            // Without an owner the client has disconnected, so discarding its data is harmless.
            caller.get_or_init(|| self.owner(from, proxy_addr)).clone().is_none_or(|caller| {
                let link = if to_server { (caller, name.into()) } else { (name.into(), caller) };
                self.inner.cut.lock().unwrap().contains(&link)
            })
        };
        // The TCP handshake needs both directions.
        while is_cut(true, 1) || is_cut(false, 1) {
            std::thread::sleep(POLL_INTERVAL);
        }
        let Ok(server) = TcpStream::connect(to) else { return };
        let queues = self.inner.queues.lock().unwrap().clone();
        if !queues.is_empty()
            && let Some(queue) = self.owner(from, proxy_addr).and_then(|it| queues.get(&it))
        {
            return relay_through(queue, client, &Arc::new(server));
        }
        let passes = |to_server, chunk: &[u8]| {
            let is_lost = is_cut(to_server, chunk.len());
            if is_lost {
                let mut broken = self.inner.broken.lock().unwrap();
                broken.extend([client, &server].map(|stream| stream.try_clone().unwrap()));
            }
            !is_lost
        };
        relay(client, &server, |chunk| passes(true, chunk), |chunk| passes(false, chunk));
    }

    /// The replica that owns the client socket of the connection from `from` to the proxy at `proxy_addr`.
    fn owner(&self, from: SocketAddr, proxy_addr: SocketAddr) -> Option<String> {
        while !self.inner.proxies.lock().unwrap().is_empty() {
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

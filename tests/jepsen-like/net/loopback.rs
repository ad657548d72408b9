//! Runs all replicas on loopback, each behind a peer proxy and a client proxy. A cut direction stalls
//! without closing the connection, like a real partition.

use std::collections::BTreeSet;
use std::io::ErrorKind::{Interrupted, WouldBlock};
use std::io::{Read as _, Write as _};
use std::net::{IpAddr, Ipv4Addr, Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, Weak};
use std::time::Duration;

use super::Cut;
use crate::support::server::allocate_ports;
use crate::support::sockets;

/// How often blocked data is retried and shutdown is checked.
const TICK: Duration = Duration::from_millis(10);

pub(crate) struct Loopback {
    /// The peer port is the next one.
    web_port: u16,
    state: Arc<State>,
    /// Indexed by replica.
    peer_proxies: Vec<Arc<Proxy>>,
}

#[derive(Default)]
struct State {
    cuts: Mutex<BTreeSet<Cut>>,
    held_back: AtomicU64,
    closed: AtomicBool,
    /// Whether peer links can be cut. That needs each connection's source, which is slow to find.
    can_cut: bool,
    accepted_without_backend: AtomicU64,
    /// Each replica's process id, if known.
    pids: Mutex<Vec<Option<u32>>>,
}

impl Loopback {
    pub(super) fn new(replicas: usize, can_cut: bool) -> Loopback {
        let state = Arc::new(State { can_cut, ..State::default() });
        state.pids.lock().unwrap().resize(replicas, None);
        let mut network = Loopback { web_port: allocate_ports(2), state, peer_proxies: Vec::new() };
        for replica in 0..replicas {
            for (front, back, for_peers) in [
                (network.peer(replica), network.peer_listen(replica), true),
                (network.web(replica), network.web_listen(replica), false),
            ] {
                let listener = Some(listen(front).unwrap());
                let sockets = Mutex::new(Sockets { listener, accepted: Vec::new() });
                let state = Arc::clone(&network.state);
                let proxy = Arc::new(Proxy { to: replica, back, for_peers, state, sockets });
                if for_peers {
                    network.peer_proxies.push(Arc::clone(&proxy));
                }
                std::thread::spawn(move || proxy.accept());
            }
        }
        network
    }

    /// Each replica has one IP address for its proxies and one (`behind`) for itself.
    fn address(replica: usize, behind: bool, port: u16) -> SocketAddr {
        let last = u8::try_from(replica + 1).unwrap() + if behind { 100 } else { 0 };
        SocketAddr::new(IpAddr::V4(Ipv4Addr::new(127, 1, 0, last)), port)
    }

    pub(super) fn web(&self, replica: usize) -> SocketAddr {
        Loopback::address(replica, false, self.web_port)
    }

    pub(super) fn web_listen(&self, replica: usize) -> SocketAddr {
        Loopback::address(replica, true, self.web_port)
    }

    pub(super) fn peer(&self, replica: usize) -> SocketAddr {
        Loopback::address(replica, false, self.web_port + 1)
    }

    pub(super) fn peer_listen(&self, replica: usize) -> SocketAddr {
        Loopback::address(replica, true, self.web_port + 1)
    }

    pub(super) fn register_process(&self, replica: usize, pid: u32) {
        self.state.pids.lock().unwrap()[replica] = Some(pid);
    }

    pub(super) fn cut(&self, cuts: &[Cut]) {
        self.state.held_back.store(0, Ordering::Relaxed);
        *self.state.cuts.lock().unwrap() = cuts.iter().copied().collect();
    }

    /// Counts across all cuts, so only zero or nonzero is meaningful.
    pub(super) fn blocked(&self, _cuts: &[Cut]) -> u64 {
        self.state.held_back.load(Ordering::Relaxed)
    }

    /// Closes the ports of these replicas' peer proxies, and then their connections, whose number it
    /// returns.
    pub(crate) fn stop_peer_proxies(&self, replicas: &[usize]) -> usize {
        let mut accepted = Vec::new();
        for replica in replicas {
            let mut sockets = self.peer_proxies[*replica].sockets.lock().unwrap();
            accepted.extend(std::mem::take(&mut *sockets).accepted);
        }
        let open = accepted.iter().filter_map(Weak::upgrade);
        open.filter(|front| front.shutdown(Shutdown::Both).is_ok()).count()
    }

    pub(crate) fn start_peer_proxies(&self, replicas: &[usize]) -> Result<(), String> {
        for replica in replicas {
            let listener = listen(self.peer(*replica)).map_err(|err| err.to_string())?;
            self.peer_proxies[*replica].sockets.lock().unwrap().listener = Some(listener);
        }
        Ok(())
    }

    /// The number of peer connections that the proxies accepted while their replica did not listen.
    pub(crate) fn accepted_without_backend(&self) -> u64 {
        self.state.accepted_without_backend.load(Ordering::Relaxed)
    }
}

fn listen(address: SocketAddr) -> std::io::Result<TcpListener> {
    let listener = TcpListener::bind(address)?;
    listener.set_nonblocking(true)?;
    Ok(listener)
}

impl Drop for Loopback {
    fn drop(&mut self) {
        self.state.closed.store(true, Ordering::Relaxed);
        // Let the listeners close before another run binds the same addresses.
        std::thread::sleep(TICK * 5);
    }
}

impl State {
    fn closed(&self) -> bool {
        self.closed.load(Ordering::Relaxed)
    }

    /// Blocks while `cut` is active. Returns false once the network is shut down.
    fn wait_for(&self, cut: Cut) -> bool {
        let mut counted = false;
        while self.cuts.lock().unwrap().contains(&cut) {
            if !std::mem::replace(&mut counted, true) {
                self.held_back.fetch_add(1, Ordering::Relaxed);
            }
            if self.closed() {
                return false;
            }
            std::thread::sleep(TICK);
        }
        !self.closed()
    }

    /// The replica whose process owns the other end of this connection.
    fn source(&self, front: &TcpStream, from: SocketAddr) -> Option<usize> {
        let inode = sockets::inode(from, front.local_addr().ok()?)?;
        let pids = self.pids.lock().unwrap().clone();
        pids.iter().position(|pid| pid.is_some_and(|pid| sockets::is_open_in(pid, inode)))
    }
}

struct Proxy {
    to: usize,
    back: SocketAddr,
    for_peers: bool,
    state: Arc<State>,
    sockets: Mutex<Sockets>,
}

/// A proxy's client-side sockets; empty while it is stopped.
#[derive(Default)]
struct Sockets {
    listener: Option<TcpListener>,
    accepted: Vec<Weak<TcpStream>>,
}

impl Sockets {
    fn accept(&mut self) -> Option<(Arc<TcpStream>, SocketAddr)> {
        let (front, from) = self.listener.as_ref()?.accept().ok()?;
        let front = Arc::new(front);
        self.accepted.retain(|other| other.strong_count() > 0);
        self.accepted.push(Arc::downgrade(&front));
        Some((front, from))
    }
}

impl Proxy {
    fn accept(self: Arc<Self>) {
        while !self.state.closed() {
            let accepted = self.sockets.lock().unwrap().accept();
            match accepted {
                Some((front, from)) => {
                    let proxy = Arc::clone(&self);
                    std::thread::spawn(move || proxy.connect(&front, from));
                }
                None => std::thread::sleep(TICK),
            }
        }
        self.sockets.lock().unwrap().listener = None;
    }

    fn connect(&self, front: &TcpStream, from: SocketAddr) {
        let (there, back) = if !self.for_peers {
            (Some(Cut::Clients { to: self.to }), None)
        } else if self.state.can_cut {
            let Some(from) = self.state.source(front, from) else { return };
            (Some(Cut::Link { from, to: self.to }), Some(Cut::Link { from: self.to, to: from }))
        } else {
            (None, None)
        };
        if there.is_some_and(|cut| !self.state.wait_for(cut)) {
            return;
        }
        let Ok(target) = TcpStream::connect_timeout(&self.back, Duration::from_secs(1)) else {
            self.state.accepted_without_backend.fetch_add(self.for_peers.into(), Ordering::Relaxed);
            return;
        };
        let (Ok(responses), Ok(client)) = (target.try_clone(), front.try_clone()) else { return };
        let state = Arc::clone(&self.state);
        std::thread::spawn(move || pump(&responses, &client, back, &state));
        pump(front, &target, there, &self.state);
    }
}

/// Copies data until either end closes.
fn pump(mut from: &TcpStream, mut to: &TcpStream, cut: Option<Cut>, state: &State) {
    let configure = |stream: &TcpStream| {
        stream.set_nonblocking(false).is_ok()
            && stream.set_nodelay(true).is_ok()
            && stream.set_read_timeout(Some(Duration::from_millis(200))).is_ok()
    };
    if !configure(from) || !configure(to) {
        return;
    }
    let mut buffer = vec![0; 64 * 1024];
    while !state.closed() {
        let got = match from.read(&mut buffer) {
            Ok(0) => break,
            Ok(got) => got,
            Err(err) if matches!(err.kind(), WouldBlock | Interrupted) => continue,
            Err(_broken) => break,
        };
        if cut.is_some_and(|cut| !state.wait_for(cut)) || to.write_all(&buffer[..got]).is_err() {
            break;
        }
    }
    // The other direction may have shut them down already.
    drop(from.shutdown(Shutdown::Both));
    drop(to.shutdown(Shutdown::Both));
}

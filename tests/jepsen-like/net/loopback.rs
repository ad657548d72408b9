//! Runs all replicas on loopback, each behind a peer proxy and a client proxy. A cut direction stalls
//! without closing the connection, like a real partition.

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr, SocketAddr, TcpStream};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use super::Cut;
use crate::support::proxy::{Proxy, relay};
use crate::support::server::allocate_ports;
use crate::support::{POLL_INTERVAL, sockets};

pub(crate) struct Loopback {
    /// The peer port is the next one.
    web_port: u16,
    state: Arc<State>,
    /// Indexed by replica.
    peer_proxies: Vec<Proxy>,
    _client_proxies: Vec<Proxy>,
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
        let web_port = allocate_ports(2);
        let start = |to, port| {
            let [front, back] = [false, true].map(|behind| Loopback::address(to, behind, port));
            let route = Route { to, back, for_peers: port != web_port, state: Arc::clone(&state) };
            Proxy::start(front, move |client, from| route.connect(client, from))
        };
        let start_all = |port| (0..replicas).map(|replica| start(replica, port)).collect();
        let (peer_proxies, clients) = (start_all(web_port + 1), start_all(web_port));
        Loopback { web_port, state, peer_proxies, _client_proxies: clients }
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
        Proxy::stop_all(replicas.iter().map(|replica| &self.peer_proxies[*replica]))
    }

    pub(crate) fn start_peer_proxies(&self, replicas: &[usize]) -> Result<(), String> {
        let listen = |replica: &usize| self.peer_proxies[*replica].listen(self.peer(*replica));
        replicas.iter().try_for_each(listen).map_err(|err| err.to_string())
    }

    /// The number of peer connections that the proxies accepted while their replica did not listen.
    pub(crate) fn accepted_without_backend(&self) -> u64 {
        self.state.accepted_without_backend.load(Ordering::Relaxed)
    }
}

impl Drop for Loopback {
    fn drop(&mut self) {
        self.state.closed.store(true, Ordering::Relaxed);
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
            std::thread::sleep(POLL_INTERVAL);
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

/// The destination of one proxy.
#[derive(Clone)]
struct Route {
    to: usize,
    back: SocketAddr,
    for_peers: bool,
    state: Arc<State>,
}

impl Route {
    fn connect(&self, front: &TcpStream, from: SocketAddr) {
        let (there, back) = if !self.for_peers {
            (Some(Cut::Clients { to: self.to }), None)
        } else if self.state.can_cut {
            let Some(from) = self.state.source(front, from) else { return };
            (Some(Cut::Link { from, to: self.to }), Some(Cut::Link { from: self.to, to: from }))
        } else {
            (None, None)
        };
        let passes = |cut: Option<Cut>| cut.is_none_or(|cut| self.state.wait_for(cut));
        if !passes(there) {
            return;
        }
        let Ok(target) = TcpStream::connect_timeout(&self.back, Duration::from_secs(1)) else {
            self.state.accepted_without_backend.fetch_add(self.for_peers.into(), Ordering::Relaxed);
            return;
        };
        relay(front, &target, |_| passes(there), |_| passes(back));
    }
}

//! The replicas' network: one namespace each on a bridge or, without root, loopback with proxies.
//! Each direction of a peer link can be cut separately. Clients run in the root namespace and reach
//! every replica, except under `Cut::Clients`.

pub(crate) mod alter;
pub(crate) mod cleanup;
mod loopback;
mod netns;
pub(crate) mod shape;

use std::net::SocketAddr;
use std::path::Path;
use std::process::Command;

use loopback::Loopback;
use netns::Netns;
use shape::Shape;

/// Every replica's client port.
pub(crate) const WEB_PORT: u16 = 9091;
/// Every replica's peer port.
pub(crate) const PEER_PORT: u16 = 9092;

/// The environment variable that selects the network type.
pub(crate) const NETWORK_VAR: &str = "QUORUMGATE_TEST_NETWORK";

/// Whether loopback is requested even if namespaces are available.
pub(crate) fn wants_loopback() -> bool {
    std::env::var(NETWORK_VAR).is_ok_and(|network| network == "loopback")
}

/// A blocked direction of traffic.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Cut {
    /// Traffic from one replica to another.
    Link { from: usize, to: usize },
    /// Its packets of over 1,400 bytes, without an ICMP error. Needs namespaces.
    LargePackets { from: usize, to: usize },
    /// Its new connections to the other. Needs namespaces.
    NewConnections { from: usize, to: usize },
    /// All its connections to the other, but not those that the other opens. Needs namespaces.
    Calls { from: usize, to: usize },
    /// Traffic from clients to a replica.
    Clients { to: usize },
}

/// The network that the replicas run in.
pub(crate) enum Network {
    Netns(Netns),
    Loopback(Loopback),
}

impl Network {
    /// Uses namespaces if possible; otherwise uses loopback and also returns the missing prerequisite.
    pub(crate) fn new(run: &str, replicas: usize) -> (Network, Option<String>) {
        let netns = if wants_loopback() {
            Err(format!("network namespaces, since {NETWORK_VAR} asks for loopback"))
        } else {
            Netns::new(run, replicas)
        };
        match netns {
            Ok(netns) => (Network::Netns(netns), None),
            Err(why) => (Network::Loopback(Loopback::new(replicas, true)), Some(why)),
        }
    }

    /// Uses loopback, for faults of the proxies. Peer links cannot be cut.
    pub(crate) fn behind_proxies(replicas: usize) -> Network {
        Network::Loopback(Loopback::new(replicas, false))
    }

    /// The replicas' proxies.
    pub(crate) fn proxies(&self) -> Result<&Loopback, String> {
        match self {
            Network::Netns(_) => Err("replicas in namespaces have no proxies".to_owned()),
            Network::Loopback(loopback) => Ok(loopback),
        }
    }

    /// Where clients reach a replica.
    pub(crate) fn web(&self, replica: usize) -> SocketAddr {
        match self {
            Network::Netns(netns) => netns.address(replica, WEB_PORT),
            Network::Loopback(loopback) => loopback.web(replica),
        }
    }

    /// Where a replica listens for clients.
    pub(crate) fn web_listen(&self, replica: usize) -> SocketAddr {
        match self {
            Network::Netns(netns) => netns.address(replica, WEB_PORT),
            Network::Loopback(loopback) => loopback.web_listen(replica),
        }
    }

    /// Where the other replicas reach a replica.
    pub(crate) fn peer(&self, replica: usize) -> SocketAddr {
        match self {
            Network::Netns(netns) => netns.address(replica, PEER_PORT),
            Network::Loopback(loopback) => loopback.peer(replica),
        }
    }

    /// Where a replica listens for peers.
    pub(crate) fn peer_listen(&self, replica: usize) -> SocketAddr {
        match self {
            Network::Netns(netns) => netns.address(replica, PEER_PORT),
            Network::Loopback(loopback) => loopback.peer_listen(replica),
        }
    }

    /// A command that runs `program` in this replica's network.
    pub(crate) fn command(&self, replica: usize, program: &Path) -> Command {
        match self {
            Network::Netns(netns) => netns.command(replica, program),
            Network::Loopback(_) => Command::new(program),
        }
    }

    /// Registers a replica's process, so that the proxies can attribute its connections.
    pub(crate) fn register_process(&self, replica: usize, pid: u32) {
        if let Network::Loopback(loopback) = self {
            loopback.register_process(replica, pid);
        }
    }

    /// Replaces the set of active cuts.
    pub(crate) fn cut(&mut self, cuts: &[Cut]) -> Result<(), String> {
        match self {
            Network::Netns(netns) => netns.cut(cuts),
            Network::Loopback(loopback) => {
                loopback.cut(cuts);
                Ok(())
            }
        }
    }

    /// The total of packets (on loopback, chunks) that these cuts have blocked.
    pub(crate) fn blocked(&self, cuts: &[Cut]) -> u64 {
        match self {
            Network::Netns(netns) => netns.blocked(cuts),
            Network::Loopback(loopback) => loopback.blocked(cuts),
        }
    }

    /// Sets or clears traffic shaping for a replica's outgoing peer traffic. Needs namespaces.
    pub(crate) fn shape(&mut self, replica: usize, shape: Option<&Shape>) -> Result<(), String> {
        match self {
            Network::Netns(netns) => netns.shape(replica, shape),
            Network::Loopback(_) => Err("network namespaces".to_owned()),
        }
    }

    /// The number of packets affected by the current shaping.
    pub(crate) fn shaped(&self, replica: usize) -> u64 {
        match self {
            Network::Netns(netns) => netns.shaped(replica),
            Network::Loopback(_) => 0,
        }
    }

    /// Turns TCP resets for a replica's incoming traffic from one peer or all on or off.
    pub(crate) fn reset(
        &mut self,
        replica: usize,
        from: Option<usize>,
        on: bool,
    ) -> Result<(), String> {
        match self {
            Network::Netns(netns) => netns.reset(replica, from, on),
            Network::Loopback(_) => Err("network namespaces".to_owned()),
        }
    }

    /// A function that resets a replica's established connections with one peer or all, and returns
    /// their number. Needs namespaces.
    pub(crate) fn connection_resetter(
        &self,
        replica: usize,
        peer: Option<usize>,
    ) -> Result<impl Fn() -> usize + use<>, String> {
        match self {
            Network::Netns(netns) => Ok(netns.connection_resetter(replica, peer)),
            Network::Loopback(_) => Err("network namespaces".to_owned()),
        }
    }

    /// The number of packets that got a reset.
    pub(crate) fn resets(&self, replica: usize) -> u64 {
        match self {
            Network::Netns(netns) => netns.resets(replica),
            Network::Loopback(_) => 0,
        }
    }
}

//! The replicas' network: one namespace each on a bridge or, without root, loopback with proxies.
//! Each direction of a peer link can be cut separately. Clients run in the root namespace and reach
//! every replica, except under `Cut::Clients`.

pub(crate) mod alter;
mod loopback;
mod netns;
pub(crate) mod shape;
pub(crate) mod sweep;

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
pub(crate) const WISH: &str = "QUORUMGATE_PLACE";

/// Whether loopback is requested even if namespaces are available.
pub(crate) fn wants_loopback() -> bool {
    std::env::var(WISH).is_ok_and(|place| place == "loopback")
}

/// A blocked direction of traffic.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Cut {
    /// Traffic from one replica to another.
    Link { from: usize, to: usize },
    /// Traffic from clients to a replica.
    Clients { to: usize },
}

/// The network that the replicas run in.
pub(crate) enum Place {
    Netns(Netns),
    Loopback(Loopback),
}

impl Place {
    /// Uses namespaces if possible; otherwise uses loopback and also returns the missing prerequisite.
    pub(crate) fn new(run: &str, replicas: usize) -> (Place, Option<String>) {
        let netns = if wants_loopback() {
            Err(format!("network namespaces, since {WISH} asks for loopback"))
        } else {
            Netns::new(run, replicas)
        };
        match netns {
            Ok(netns) => (Place::Netns(netns), None),
            Err(why) => (Place::Loopback(Loopback::new(replicas)), Some(why)),
        }
    }

    /// Where clients reach a replica.
    pub(crate) fn web(&self, replica: usize) -> SocketAddr {
        match self {
            Place::Netns(netns) => netns.address(replica, WEB_PORT),
            Place::Loopback(loopback) => loopback.web(replica),
        }
    }

    /// Where a replica listens for clients.
    pub(crate) fn web_listen(&self, replica: usize) -> SocketAddr {
        match self {
            Place::Netns(netns) => netns.address(replica, WEB_PORT),
            Place::Loopback(loopback) => loopback.web_listen(replica),
        }
    }

    /// Where the other replicas reach a replica.
    pub(crate) fn peer(&self, replica: usize) -> SocketAddr {
        match self {
            Place::Netns(netns) => netns.address(replica, PEER_PORT),
            Place::Loopback(loopback) => loopback.peer(replica),
        }
    }

    /// Where a replica listens for peers.
    pub(crate) fn peer_listen(&self, replica: usize) -> SocketAddr {
        match self {
            Place::Netns(netns) => netns.address(replica, PEER_PORT),
            Place::Loopback(loopback) => loopback.peer_listen(replica),
        }
    }

    /// A command that runs `program` in this replica's network.
    pub(crate) fn command(&self, replica: usize, program: &Path) -> Command {
        match self {
            Place::Netns(netns) => netns.command(replica, program),
            Place::Loopback(_) => Command::new(program),
        }
    }

    /// Registers a replica's process, so that the proxies can attribute its connections.
    pub(crate) fn runs(&self, replica: usize, pid: u32) {
        if let Place::Loopback(loopback) = self {
            loopback.runs(replica, pid);
        }
    }

    /// Replaces the set of active cuts.
    pub(crate) fn cut(&mut self, cuts: &[Cut]) -> Result<(), String> {
        match self {
            Place::Netns(netns) => netns.cut(cuts),
            Place::Loopback(loopback) => {
                loopback.cut(cuts);
                Ok(())
            }
        }
    }

    /// The total of packets (on loopback, chunks) that these cuts have blocked.
    pub(crate) fn held_back(&self, cuts: &[Cut]) -> u64 {
        match self {
            Place::Netns(netns) => netns.held_back(cuts),
            Place::Loopback(loopback) => loopback.held_back(cuts),
        }
    }

    /// Sets or clears traffic shaping for a replica's outgoing peer traffic. Needs namespaces.
    pub(crate) fn shape(&mut self, replica: usize, shape: Option<&Shape>) -> Result<(), String> {
        match self {
            Place::Netns(netns) => netns.shape(replica, shape),
            Place::Loopback(_) => Err("network namespaces".to_owned()),
        }
    }

    /// The number of packets affected by the current shaping.
    pub(crate) fn shaped(&self, replica: usize) -> u64 {
        match self {
            Place::Netns(netns) => netns.shaped(replica),
            Place::Loopback(_) => 0,
        }
    }

    /// Turns TCP resets for a replica's incoming peer traffic on or off.
    pub(crate) fn reset(&mut self, replica: usize, on: bool) -> Result<(), String> {
        match self {
            Place::Netns(netns) => netns.reset(replica, on),
            Place::Loopback(_) => Err("network namespaces".to_owned()),
        }
    }

    /// The number of packets that got a reset.
    pub(crate) fn resets(&self, replica: usize) -> u64 {
        match self {
            Place::Netns(netns) => netns.resets(replica),
            Place::Loopback(_) => 0,
        }
    }
}

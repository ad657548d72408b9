//! The flags that say who belongs together.

use std::net::SocketAddr;
use std::sync::atomic::Ordering;

use super::World;
use crate::support::replica::member_flags;

/// So much further on is the port of a replica that has moved.
const MOVED_BY: u16 = 2;
/// How the flags begin that a replica does not have which is told nothing of a cluster.
const OF_CLUSTER: &str = "--cluster.";

impl World {
    /// All flags that do not depend on the replica's addresses for clients and on its disk.
    pub(super) fn cluster_flags(&self, number: usize) -> Vec<String> {
        let (replica, life) = (&self.replicas[number], &self.lives[number]);
        let manner = &replica.manner;
        if manner.alone {
            life.knows.store(0, Ordering::Relaxed);
            let flags = self.flags.iter().filter(|flag| !flag.starts_with(OF_CLUSTER));
            return flags.cloned().collect();
        }
        let everybody: Vec<usize> = (0..self.founders).collect();
        let others = manner.knows.as_ref().unwrap_or(&everybody);
        let bits = others.iter().fold(0, |bits, other| bits | 1 << other);
        life.knows.store(if manner.moved { 0 } else { bits }, Ordering::Relaxed);
        let (listen, peer) = (self.place.peer_listen(number), self.place.peer(number));
        // Whoever has moved is not behind the proxies of its old address.
        let (listen, peer) =
            if manner.moved { (moved(listen), moved(listen)) } else { (listen, peer) };
        let join: Vec<_> = others.iter().map(|other| self.place.peer(*other)).collect();
        let name = manner.name.as_ref().unwrap_or(&replica.name);
        let expect = manner.expects.unwrap_or(self.founders);
        let mut flags = member_flags(name, listen, peer, &join, expect);
        flags.extend(self.flags.iter().cloned());
        flags.extend(self.certificates.iter().flat_map(|files| files.flags(number)));
        flags
    }
}

fn moved(address: SocketAddr) -> SocketAddr {
    SocketAddr::new(address.ip(), address.port() + MOVED_BY)
}

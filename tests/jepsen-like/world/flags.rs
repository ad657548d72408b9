//! Builds a replica's cluster flags.

use std::net::SocketAddr;
use std::sync::atomic::Ordering;

use super::World;
use crate::support::replica::member_flags;

/// The port offset of a replica with a changed peer address.
const MOVED_BY: u16 = 2;
/// The prefix of the flags that a standalone replica omits.
const CLUSTER_PREFIX: &str = "--cluster.";
/// The flags that a released version may lack.
const NEW_FLAGS: [&str; 2] = ["--add.writer-retention", "--limits.writer-series"];

impl World {
    /// All flags except those for the client address and the data directory.
    pub(super) fn cluster_flags(&self, number: usize) -> Vec<String> {
        let (replica, incarnation) = (&self.replicas[number], &self.incarnations[number]);
        let overrides = &replica.overrides;
        if overrides.standalone {
            incarnation.knows.store(0, Ordering::Relaxed);
            let flags = self.flags.iter().filter(|flag| !flag.starts_with(CLUSTER_PREFIX));
            return flags.cloned().collect();
        }
        let founders: Vec<usize> = (0..self.founders).collect();
        let others = overrides.join.as_ref().unwrap_or(&founders);
        let bits = others.iter().fold(0, |bits, other| bits | 1 << other);
        incarnation.knows.store(if overrides.moved { 0 } else { bits }, Ordering::Relaxed);
        let (listen, peer) = (self.network.peer_listen(number), self.network.peer(number));
        // A moved replica bypasses the proxies of its old address.
        let (listen, peer) =
            if overrides.moved { (moved(listen), moved(listen)) } else { (listen, peer) };
        let join: Vec<_> =
            others.iter().map(|other| self.peer_address(self.network.peer(*other))).collect();
        let name = overrides.name.as_ref().unwrap_or(&replica.name);
        let expect = overrides.bootstrap_expect.unwrap_or(self.founders);
        let mut flags = member_flags(name, listen, self.peer_address(peer), &join, expect);
        flags.extend(self.flags.iter().cloned());
        let memory = self.memory_limits.get(number);
        flags.extend(memory.map(|bytes| format!("--limits.memory={}MiB", bytes >> 20)));
        flags.extend(self.certificates.iter().flat_map(|files| files.flags(number)));
        if replica.program.is_some() {
            flags.retain(|flag| !NEW_FLAGS.iter().any(|new| flag.starts_with(new)));
        }
        flags
    }

    /// The address as peers know it: in runs with DNS faults, a name that resolves to it.
    fn peer_address(&self, socket: SocketAddr) -> String {
        let address = socket.to_string();
        if self.has_dns { address.replace('.', "-").replace(':', ".test:") } else { address }
    }
}

fn moved(address: SocketAddr) -> SocketAddr {
    SocketAddr::new(address.ip(), address.port() + MOVED_BY)
}

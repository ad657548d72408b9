//! Network partitions: each replica runs in its own network namespace, on a bridge to the host.

use std::path::Path;
use std::process::Command;

use super::super::error::Error;
use super::tool::{require_root, run};

/// An unused MAC address. Packets sent to it are silently dropped.
const BLACKHOLE_MAC: &str = "02:00:00:00:00:01";
const WEB_PORT: u16 = 9091;
const PEER_PORT: u16 = 9092;

/// A bridge with one network namespace per replica; removed on drop.
pub(super) struct Net {
    bridge: String,
    /// The third octet of the subnet, 198.18.x.0/24.
    subnet: u32,
    /// The namespace of each replica.
    namespaces: Vec<String>,
}

impl Net {
    /// Checks that this process can create bridges and network namespaces.
    pub(super) fn check_supported() -> Result<(), Error> {
        require_root()?;
        let probe = Net { bridge: name("p"), subnet: 0, namespaces: vec![name("p0")] };
        probe.add_bridge()?;
        run("ip", &["netns", "add", &name("p0")])
    }

    pub(super) fn new(count: usize) -> Result<Net, Error> {
        let subnet = std::process::id() % 256;
        let mut net = Net { bridge: name("b"), subnet, namespaces: Vec::new() };
        net.add_bridge()?;
        run("ip", &["addr", "add", &format!("198.18.{subnet}.254/24"), "dev", &net.bridge])?;
        run("ip", &["link", "set", &net.bridge, "up"])?;
        for index in 0..count {
            net.add_namespace(index)?;
        }
        Ok(net)
    }

    fn add_bridge(&self) -> Result<(), Error> {
        run("ip", &["link", "add", &self.bridge, "type", "bridge"])
    }

    fn add_namespace(&mut self, index: usize) -> Result<(), Error> {
        let netns = name(index);
        run("ip", &["netns", "add", &netns])?;
        self.namespaces.push(netns.clone());
        let netns = netns.as_str();
        let bridge = self.bridge.as_str();
        run("ip", &["link", "add", netns, "type", "veth", "peer", "name", "eth0", "netns", netns])?;
        run("ip", &["link", "set", netns, "master", bridge, "up"])?;
        let address = format!("{}/24", self.host(index));
        run("ip", &["-n", netns, "addr", "add", &address, "dev", "eth0"])?;
        run("ip", &["-n", netns, "link", "set", "eth0", "up"])?;
        run("ip", &["-n", netns, "link", "set", "lo", "up"])
    }

    /// The IP address of the replica with this `index`.
    fn host(&self, index: usize) -> String {
        format!("198.18.{}.{}", self.subnet, index + 1)
    }

    /// The (client, peer) listen addresses of each replica.
    pub(super) fn addresses(&self) -> Vec<(String, String)> {
        let hosts = (0..self.namespaces.len()).map(|index| self.host(index));
        hosts.map(|host| (format!("{host}:{WEB_PORT}"), format!("{host}:{PEER_PORT}"))).collect()
    }

    /// A command that runs `program` in a replica's namespace, with no wrapper process in between.
    pub(super) fn command(&self, index: usize, program: &Path) -> Command {
        let netns = self.namespaces.get(index).expect("each replica has a namespace");
        // Not `ip netns exec`, which also creates a mount namespace.
        let mut command = Command::new("nsenter");
        command.arg(format!("--net=/run/netns/{netns}")).arg("--").arg(program);
        command
    }

    /// Drops all packets between a replica and its peers, in both directions.
    pub(super) fn isolate(&self, index: usize) -> Result<(), Error> {
        let lost = ["lladdr", BLACKHOLE_MAC, "dev", "eth0", "nud", "permanent"];
        self.change_links(index, "replace", &lost)
    }

    /// Reconnects an isolated replica to its peers.
    pub(super) fn reconnect(&self, index: usize) -> Result<(), Error> {
        self.change_links(index, "del", &["dev", "eth0"])
    }

    /// Runs `ip neigh` for both directions of each link of this replica.
    fn change_links(&self, index: usize, verb: &str, args: &[&str]) -> Result<(), Error> {
        let others = (0..self.namespaces.len()).filter(|other| *other != index);
        for (from, to) in others.flat_map(|other| [(index, other), (other, index)]) {
            run("ip", &[&["-n", &name(from), "neigh", verb, &self.host(to)], args].concat())?;
        }
        Ok(())
    }
}

impl Drop for Net {
    fn drop(&mut self) {
        for netns in &self.namespaces {
            // Delete the link first: lingering connections keep their namespace alive for minutes.
            // Errors are ignored, because the link or namespace may not exist.
            drop(run("ip", &["link", "del", netns]));
            drop(run("ip", &["netns", "del", netns]));
        }
        drop(run("ip", &["link", "del", &self.bridge]));
    }
}

/// A name for an interface or namespace, unique to this process. Linux allows 15 characters.
fn name(suffix: impl std::fmt::Display) -> String {
    format!("qgd{}{suffix}", std::process::id())
}

//! Network partitions: each replica runs in its own network namespace, on a bridge to the host.

use std::path::Path;
use std::process::Command;

use super::super::error::Error;
use super::super::fault::Fault;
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
        let netns = name(&index.to_string());
        run("ip", &["netns", "add", &netns])?;
        self.namespaces.push(netns.clone());
        let (netns, bridge) = (netns.as_str(), self.bridge.as_str());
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
        let netns = self.namespaces.get(index).map_or("", String::as_str);
        // Not `ip netns exec`, which also creates a mount namespace.
        let mut command = Command::new("nsenter");
        command.arg(format!("--net=/run/netns/{netns}")).arg("--").arg(program);
        command
    }

    /// Drops all packets between a replica and its peers, in both directions.
    pub(super) fn isolate(&self, index: usize) -> Result<(), Error> {
        self.for_each_link(index, |netns, host| {
            let lost = ["lladdr", BLACKHOLE_MAC, "dev", "eth0", "nud", "permanent"];
            run("ip", &[&["-n", netns, "neigh", "replace", host], &lost[..]].concat())
        })
    }

    /// Reconnects an isolated replica to its peers.
    pub(super) fn reconnect(&self, index: usize) -> Result<(), Error> {
        self.for_each_link(index, |netns, host| {
            run("ip", &["-n", netns, "neigh", "del", host, "dev", "eth0"])
        })
    }

    /// Calls `change(namespace, peer IP)` for both directions of each link of this replica.
    fn for_each_link(
        &self,
        index: usize,
        change: impl Fn(&str, &str) -> Result<(), Error>,
    ) -> Result<(), Error> {
        let here = self.namespaces.get(index).ok_or(Error::NotSetUp(Fault::Partition))?;
        let others = self.namespaces.iter().enumerate().filter(|(other, _)| *other != index);
        for (other, netns) in others {
            change(here, &self.host(other))?;
            change(netns, &self.host(index))?;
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
fn name(suffix: &str) -> String {
    format!("qgd{}{suffix}", std::process::id())
}

//! One network namespace per replica, all on one bridge whose rules cut links.

use std::fmt::Write as _;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::Path;
use std::process::Command;

use super::alter::{PacketMangler, QUEUE};
use super::shape::Shape;
use super::{Cut, PEER_PORT, WEB_PORT};
use crate::support::tools;

pub(crate) struct Netns {
    /// The prefix of the names of this run's kernel objects.
    run: String,
    subnet: (u8, u8),
    altering: Vec<Option<PacketMangler>>,
}

impl Netns {
    pub(crate) fn new(run: &str, replicas: usize) -> Result<Netns, String> {
        if !tools::is_root() {
            return Err("root".to_owned());
        }
        for tool in ["ip", "nft", "nsenter"] {
            if !tools::installed(tool) {
                return Err(tool.to_owned());
            }
        }
        let subnet = free_subnet()?;
        let altering = (0..replicas).map(|_| None).collect();
        let netns = Netns { run: run.to_owned(), subnet, altering };
        let (bridge, gateway) = (netns.bridge(), netns.ip(253));
        let mut host = format!(
            "link add {bridge} type bridge\nlink set {bridge} up\naddr add {gateway}/24 dev {bridge}\n"
        );
        for replica in 0..replicas {
            let (space, port) = (netns.namespace(replica), netns.port(replica));
            tools::run("ip", &["netns", "add", &space])?;
            let _ = writeln!(host, "link add {port} type veth peer name eth0 netns {space}");
            let _ = writeln!(host, "link set {port} master {bridge} up");
        }
        tools::run_with_input("ip", &["-batch", "-"], &host)?;
        for replica in 0..replicas {
            let ip = netns.ip(replica);
            let inside = format!("addr add {ip}/24 dev eth0\nlink set eth0 up\nlink set lo up\n");
            tools::run_with_input(
                "ip",
                &["-netns", &netns.namespace(replica), "-batch", "-"],
                &inside,
            )?;
        }
        // One chain for peer traffic, and one for client traffic.
        let table = format!(
            "table bridge {run} {{\n\
             chain links {{ type filter hook forward priority 0; }}\n\
             chain clients {{ type filter hook output priority 0; }}\n}}\n"
        );
        tools::run_with_input("nft", &["-f", "-"], &table)?;
        Ok(netns)
    }

    fn bridge(&self) -> String {
        format!("{}b", self.run)
    }

    fn namespace(&self, replica: usize) -> String {
        format!("{}-{}", self.run, replica + 1)
    }

    fn port(&self, replica: usize) -> String {
        format!("{}v{}", self.run, replica + 1)
    }

    fn ip(&self, replica: usize) -> Ipv4Addr {
        Ipv4Addr::new(10, self.subnet.0, self.subnet.1, u8::try_from(replica + 1).unwrap())
    }

    pub(super) fn address(&self, replica: usize, port: u16) -> SocketAddr {
        SocketAddr::new(IpAddr::V4(self.ip(replica)), port)
    }

    pub(super) fn command(&self, replica: usize, program: &Path) -> Command {
        // `ip netns exec` would also give the process its own mount namespace.
        let mut command = Command::new("nsenter");
        command.arg(format!("--net=/run/netns/{}", self.namespace(replica))).arg(program);
        command
    }

    fn rule(&self, cut: Cut) -> String {
        match cut {
            Cut::Link { from, to } => {
                let (from, to) = (self.port(from), self.port(to));
                format!("links iifname \"{from}\" oifname \"{to}\"")
            }
            Cut::LargePackets { from, to } => {
                format!("{} meta length > 1400", self.rule(Cut::Link { from, to }))
            }
            Cut::NewConnections { from, to } => {
                format!("{} tcp flags syn", self.rule(Cut::Calls { from, to }))
            }
            Cut::Calls { from, to } => {
                format!("{} tcp dport {PEER_PORT}", self.rule(Cut::Link { from, to }))
            }
            Cut::Clients { to } => {
                format!("clients oifname \"{}\" tcp dport {WEB_PORT}", self.port(to))
            }
        }
    }

    pub(super) fn cut(&mut self, cuts: &[Cut]) -> Result<(), String> {
        let run = &self.run;
        let mut rules =
            format!("flush chain bridge {run} links\nflush chain bridge {run} clients\n");
        for cut in cuts {
            let _ = writeln!(rules, "add rule bridge {run} {} counter drop", self.rule(*cut));
        }
        tools::run_with_input("nft", &["-f", "-"], &rules).map(drop)
    }

    pub(super) fn blocked(&self, cuts: &[Cut]) -> u64 {
        let listed = tools::run("nft", &["list", "table", "bridge", &self.run]).unwrap_or_default();
        let counts = cuts.iter().map(|cut| {
            let rule = self.rule(*cut);
            let rule = rule.split_once(' ').map_or("", |(_, rule)| rule);
            let line = listed.lines().find(|line| line.contains(rule)).unwrap_or_default();
            packets(line).unwrap_or(0)
        });
        counts.sum()
    }

    /// Replaces the current shaping. On failure, no shaping remains.
    pub(super) fn shape(&mut self, replica: usize, shape: Option<&Shape>) -> Result<(), String> {
        self.unshape(replica);
        let Some(shape) = shape else { return Ok(()) };
        self.install(replica, shape).inspect_err(|_| self.unshape(replica))
    }

    fn unshape(&mut self, replica: usize) {
        self.altering[replica] = None;
        // Each of these exists only if the shaping needed it.
        let _gone = self.inside(replica, "tc", &["qdisc", "del", "dev", "eth0", "root"]);
        let _gone = self.inside(replica, "iptables", &["-F"]);
        let _gone = self.inside(replica, "nft", &["delete", "table", "ip", "again"]);
    }

    /// Runs a tool in a replica's namespace.
    fn inside(&self, replica: usize, tool: &str, args: &[&str]) -> Result<String, String> {
        let net = format!("--net=/run/netns/{}", self.namespace(replica));
        tools::run("nsenter", &[&[net.as_str(), tool], args].concat())
    }

    fn install(&mut self, replica: usize, shape: &Shape) -> Result<(), String> {
        let space = self.namespace(replica);
        let inside = |tool: &str, args: &[&str]| self.inside(replica, tool, args);
        if let Some(kilobits) = shape.kilobits {
            let rate = format!("{kilobits}kbit");
            let bucket = [
                "rate",
                &rate,
                "burst",
                "16kb",
                "latency",
                if shape.deep_queue { "5s" } else { "400ms" },
            ];
            inside("tc", &[&["qdisc", "add", "dev", "eth0", "root", "tbf"], &bucket[..]].concat())?;
        }
        if shape.duplicate_percent > 0 {
            let mut rules =
                "table ip again { chain out { type filter hook output priority 0;\n".to_owned();
            for other in (0..self.altering.len()).filter(|other| *other != replica) {
                let (to, percent) = (self.ip(other), shape.duplicate_percent);
                let _ = writeln!(
                    rules,
                    "ip daddr {to} meta l4proto tcp numgen random mod 100 < {percent} counter dup to {to} device \"eth0\""
                );
            }
            rules.push_str("}\n}\n");
            let net = format!("--net=/run/netns/{space}");
            tools::run_with_input("nsenter", &[&net, "nft", "-f", "-"], &rules)?;
        }
        if shape.needs_queue() {
            // TCP counts packets that wait in the sender's kernel, and then sends only a few per delay.
            let chain = if shape.deep_queue { "INPUT" } else { "OUTPUT" };
            for side in ["--dport", "--sport"] {
                let port = PEER_PORT.to_string();
                let number = QUEUE.to_string();
                let queue = ["-j", "NFQUEUE", "--queue-num", &number, "--queue-bypass"];
                let rule = ["-A", chain, "-p", "tcp", side, &port];
                inside("iptables", &[&rule[..], &queue[..]].concat())?;
            }
            self.altering[replica] = Some(PacketMangler::start(&space, shape)?);
        }
        Ok(())
    }

    pub(super) fn shaped(&self, replica: usize) -> u64 {
        let queued = self.altering[replica].as_ref().map_or(0, PacketMangler::touched);
        let net = format!("--net=/run/netns/{}", self.namespace(replica));
        let repeated = tools::run("nsenter", &[&net, "nft", "list", "ruleset"]).unwrap_or_default();
        let counts = repeated.lines().filter(|line| line.contains(" dup to ")).filter_map(packets);
        let limited = tools::run("nsenter", &[&net, "tc", "-s", "qdisc", "show", "dev", "eth0"])
            .unwrap_or_default();
        let overlimits = limited.split("qdisc tbf").nth(1).and_then(|rest| {
            rest.split("overlimits ").nth(1)?.split(' ').next()?.parse::<u64>().ok()
        });
        queued + counts.sum::<u64>() + overlimits.unwrap_or(0)
    }

    pub(super) fn resets(&self, replica: usize) -> u64 {
        let net = format!("--net=/run/netns/{}", self.namespace(replica));
        let listed = tools::run("nsenter", &[&net, "nft", "list", "table", "inet", "refuse"]);
        let listed = listed.unwrap_or_default();
        listed.lines().filter_map(packets).sum()
    }

    pub(super) fn connection_resetter(
        &self,
        replica: usize,
        peer: Option<usize>,
    ) -> impl Fn() -> usize + use<> {
        let net = format!("--net=/run/netns/{}", self.namespace(replica));
        let peer = peer.map(|peer| format!(" and dst {}", self.ip(peer))).unwrap_or_default();
        let filter = format!("( sport = :{PEER_PORT} or dport = :{PEER_PORT} ){peer}");
        move || {
            // `ss --kill` lists the sockets that it has closed.
            let args = [&net, "ss", "--kill", "-Htn", "state", "established", &filter];
            tools::run("nsenter", &args).map_or(0, |closed| closed.lines().count())
        }
    }

    pub(super) fn reset(
        &mut self,
        replica: usize,
        from: Option<usize>,
        on: bool,
    ) -> Result<(), String> {
        let from = from.map(|from| format!("ip saddr {} ", self.ip(from))).unwrap_or_default();
        let net = format!("--net=/run/netns/{}", self.namespace(replica));
        let rules = if on {
            format!(
                "table inet refuse {{ chain in {{ type filter hook input priority 0;\n\
                 {from}tcp dport {PEER_PORT} counter reject with tcp reset\n}}\n}}\n"
            )
        } else {
            "delete table inet refuse\n".to_owned()
        };
        tools::run_with_input("nsenter", &[&net, "nft", "-f", "-"], &rules).map(drop)
    }
}

impl Drop for Netns {
    fn drop(&mut self) {
        self.altering.clear();
        super::cleanup::remove_network(&self.run);
    }
}

/// The packet counter of a rule in `nft list` output.
fn packets(rule: &str) -> Option<u64> {
    rule.split("packets ").nth(1)?.split(' ').next()?.parse().ok()
}

/// Finds an unused /24 subnet, starting from one derived from the process id.
fn free_subnet() -> Result<(u8, u8), String> {
    let routes = tools::run("ip", &["-o", "-4", "addr"])?;
    let pid = std::process::id();
    let candidates = (0..200).map(|n| {
        let at = (pid + n * 7) % 20_000;
        (u8::try_from(100 + at / 250).unwrap(), u8::try_from(at % 250).unwrap())
    });
    let mut free = candidates.filter(|(a, b)| !routes.contains(&format!(" 10.{a}.{b}.")));
    free.next().ok_or_else(|| "a free subnet".to_owned())
}

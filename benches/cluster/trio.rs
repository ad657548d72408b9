//! Three members of one program, as real processes, each in a folder of its own on a real disk.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::Command;
use std::time::{Duration, Instant};

use crate::client::Client;
use crate::servers::place::Folder;
use crate::servers::usage::{Cpu, resident};
use crate::support::process::Run;
use crate::support::replica::{member_flags, replica_command};
use crate::support::server::free_port;

/// Members of a cluster.
pub(crate) const MEMBERS: usize = 3;
/// How long a cluster may take to be healthy.
const PATIENCE: Duration = Duration::from_mins(1);

/// What the members run.
#[derive(Debug, Clone)]
pub(crate) enum Program {
    /// quorumgate, with flags beyond those that it needs.
    Gate {
        path: PathBuf,
        flags: Vec<String>,
    },
    Etcd {
        path: PathBuf,
    },
}

/// A running cluster; killed on drop.
pub(crate) struct Trio {
    program: Program,
    /// For clients, and for each other.
    addresses: [(SocketAddr, SocketAddr); MEMBERS],
    members: [Option<Run>; MEMBERS],
    /// Declared last, so that it is deleted after the members are killed.
    folder: Folder,
}

/// What all members agree on.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Agreed {
    pub(crate) leader: usize,
    pub(crate) term: u64,
}

impl Agreed {
    pub(crate) fn followers(self) -> Vec<usize> {
        (0..MEMBERS).filter(|at| *at != self.leader).collect()
    }
}

impl Trio {
    pub(crate) fn start(program: Program, name: &str) -> Trio {
        let folder = Folder::new(name);
        let addresses = [(); MEMBERS].map(|()| (free_port(), free_port()));
        let mut trio = Trio { program, folder, addresses, members: [const { None }; MEMBERS] };
        (0..MEMBERS).for_each(|at| trio.start_member(at));
        trio
    }

    pub(crate) fn start_member(&mut self, at: usize) {
        let command = match &self.program {
            Program::Gate { path, flags } => self.gate(at, path, flags),
            Program::Etcd { path } => self.etcd(at, path),
        };
        self.members[at] = Some(Run::start(command));
    }

    fn gate(&self, at: usize, path: &PathBuf, flags: &[String]) -> Command {
        let peers = self.addresses.map(|(_, peer)| peer);
        let (client, peer) = self.addresses[at];
        let data = self.folder.path().join(at.to_string());
        let mut command = replica_command(Command::new(path), client, &data);
        command.args(member_flags(at, peer, peer, &peers, MEMBERS)).args(flags);
        command
    }

    fn etcd(&self, at: usize, path: &PathBuf) -> Command {
        let named = |at: usize| format!("{at}=http://{}", self.addresses[at].1);
        let (client, peer) = self.addresses[at];
        let mut command = Command::new(path);
        command
            .arg(format!("--name={at}"))
            .arg(format!("--data-dir={}", self.folder.path().join(at.to_string()).display()))
            .arg(format!("--listen-client-urls=http://{client}"))
            .arg(format!("--advertise-client-urls=http://{client}"))
            .arg(format!("--listen-peer-urls=http://{peer}"))
            .arg(format!("--initial-advertise-peer-urls=http://{peer}"))
            .arg(format!(
                "--initial-cluster={}",
                (0..MEMBERS).map(named).collect::<Vec<_>>().join(",")
            ))
            // The default of 2 GiB would end the run.
            .arg("--quota-backend-bytes=8589934592")
            .args(["--logger=zap", "--log-level=warn"]);
        command
    }

    pub(crate) fn is_gate(&self) -> bool {
        matches!(self.program, Program::Gate { .. })
    }

    pub(crate) fn addr(&self, at: usize) -> SocketAddr {
        self.addresses[at].0
    }

    /// Waits until all members are ready and follow the same leader, for a moment at least.
    pub(crate) async fn agreed(&self) -> Agreed {
        let begun = Instant::now();
        let mut before = None;
        loop {
            let now = self.look().await;
            if let (Some(now), true) = (now, now == before) {
                return now;
            }
            before = now;
            assert!(begun.elapsed() < PATIENCE, "no healthy cluster in {:?}", self.folder);
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    }

    async fn look(&self) -> Option<Agreed> {
        let mut agreed = None;
        let mut terms = Vec::new();
        for at in 0..MEMBERS {
            let leads = Client::open(self.is_gate(), self.addr(at)).leads(at);
            let (leads, term) =
                tokio::time::timeout(Duration::from_secs(2), leads).await.ok()??;
            terms.push(term);
            if leads {
                agreed = Some(Agreed { leader: at, term });
            }
        }
        agreed.filter(|agreed| terms.iter().all(|term| *term == agreed.term))
    }

    fn pids(&self) -> impl Iterator<Item = u32> {
        self.members.iter().flatten().map(Run::pid)
    }

    /// CPU time of all members so far.
    pub(crate) fn cpu(&self) -> Vec<Cpu> {
        self.pids().map(Cpu::of).collect()
    }

    /// Seconds used by all members since then.
    pub(crate) fn cpu_since(&self, earlier: &[Cpu]) -> f64 {
        std::iter::zip(self.cpu(), earlier).map(|(now, earlier)| now.since(*earlier)).sum()
    }

    /// Resident bytes of all members.
    pub(crate) fn resident(&self) -> f64 {
        self.pids().map(resident).sum()
    }

    pub(crate) fn signal(&self, at: usize, signal: &str) {
        self.members[at].as_ref().unwrap().signal(signal);
    }

    /// Waits until a member that was told to stop has, and starts it again.
    pub(crate) async fn restart(&mut self, at: usize) {
        let mut member = self.members[at].take().unwrap();
        let begun = Instant::now();
        while !member.has_stopped() {
            assert!(begun.elapsed() < PATIENCE, "the process does not stop");
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
        self.start_member(at);
    }
}

//! A three-member cluster of quorumgate or etcd processes, with their data on a real disk.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::Command;
use std::time::{Duration, Instant};

use crate::client::Client;
use crate::servers::data_dir::{DataDir, disk_use};
use crate::servers::etcd;
use crate::servers::usage::resident;
use crate::support::process::LoggedProcess;
use crate::support::replica::{member_flags, replica_command};
use crate::support::server::free_port;

pub(crate) const MEMBERS: usize = 3;
/// How long a cluster may take to become healthy, or a member to exit.
const TIMEOUT: Duration = Duration::from_mins(1);

/// The binary that the members run.
#[derive(Debug, Clone)]
pub(crate) enum Program {
    /// quorumgate, with additional flags.
    Quorumgate {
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
    /// The client address and the peer address of each member.
    addresses: [(SocketAddr, SocketAddr); MEMBERS],
    members: [Option<LoggedProcess>; MEMBERS],
    /// Declared last, so that it is deleted after the members are killed.
    dir: DataDir,
}

/// The leader and term that all members agree on.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Leadership {
    pub(crate) leader: usize,
    pub(crate) term: u64,
}

impl Leadership {
    pub(crate) fn followers(self) -> Vec<usize> {
        (0..MEMBERS).filter(|index| *index != self.leader).collect()
    }
}

impl Trio {
    pub(crate) fn start(program: Program, name: &str) -> Trio {
        let dir = DataDir::new(name);
        let addresses = [(); MEMBERS].map(|()| (free_port(), free_port()));
        let mut trio = Trio { program, dir, addresses, members: [const { None }; MEMBERS] };
        (0..MEMBERS).for_each(|index| trio.start_member(index));
        trio
    }

    pub(crate) fn start_member(&mut self, index: usize) {
        let command = match &self.program {
            Program::Quorumgate { path, flags } => self.quorumgate_command(index, path, flags),
            Program::Etcd { path } => {
                etcd::member_command(Command::new(path), &self.addresses, index, self.dir.path())
            }
        };
        self.members[index] = Some(LoggedProcess::start(command));
    }

    fn quorumgate_command(&self, index: usize, path: &PathBuf, flags: &[String]) -> Command {
        let peers = self.addresses.map(|(_, peer)| peer);
        let (client, peer) = self.addresses[index];
        let data = self.dir.path().join(index.to_string());
        let mut command = replica_command(Command::new(path), client, &data);
        command.args(member_flags(index, peer, peer, &peers, MEMBERS)).args(flags);
        command
    }

    pub(crate) fn is_quorumgate(&self) -> bool {
        matches!(self.program, Program::Quorumgate { .. })
    }

    pub(crate) fn addr(&self, index: usize) -> SocketAddr {
        self.addresses[index].0
    }

    /// Waits until all members are ready and report the same leader in two consecutive polls.
    pub(crate) async fn wait_for_leader(&self) -> Leadership {
        let started = Instant::now();
        let mut before = None;
        loop {
            let now = self.poll_leader().await;
            if let (Some(now), true) = (now, now == before) {
                return now;
            }
            before = now;
            assert!(started.elapsed() < TIMEOUT, "no healthy cluster in {:?}", self.dir);
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    }

    async fn poll_leader(&self) -> Option<Leadership> {
        let mut leadership = None;
        let mut terms = Vec::new();
        for index in 0..MEMBERS {
            let is_leader =
                Client::open(self.is_quorumgate(), self.addr(index)).leader_status(index);
            let (is_leader, term) =
                tokio::time::timeout(Duration::from_secs(2), is_leader).await.ok()??;
            terms.push(term);
            if is_leader {
                leadership = Some(Leadership { leader: index, term });
            }
        }
        leadership.filter(|leadership| terms.iter().all(|term| *term == leadership.term))
    }

    pub(crate) fn pids(&self) -> Vec<u32> {
        self.members.iter().flatten().map(LoggedProcess::pid).collect()
    }

    /// Resident bytes of all members.
    pub(crate) fn resident(&self) -> f64 {
        self.pids().into_iter().map(resident).sum()
    }

    /// Bytes on disk of all members.
    pub(crate) fn disk_use(&self) -> f64 {
        disk_use(self.dir.path())
    }

    pub(crate) fn signal(&self, index: usize, signal: &str) {
        self.members[index].as_ref().unwrap().signal(signal);
    }

    /// Waits for a signalled member to exit, and starts it again.
    pub(crate) async fn restart(&mut self, index: usize) {
        self.wait_for_exit(index).await;
        self.start_member(index);
    }

    /// Waits for a signalled member to exit.
    pub(crate) async fn wait_for_exit(&mut self, index: usize) {
        let mut member = self.members[index].take().unwrap();
        let started = Instant::now();
        while !member.has_exited() {
            assert!(started.elapsed() < TIMEOUT, "timed out waiting for the member to exit");
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    }
}

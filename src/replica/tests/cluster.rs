//! A test cluster of several replicas in one process.

use std::collections::BTreeSet;
use std::time::Duration;

use tempfile::TempDir;
use tokio::time::Instant;

use super::net::Net;
use super::{TIMING, id, push, run_options, soon};
use crate::fencing::ClusterOptions;
use crate::group::Outcome;
use crate::group::change::Mutation;
use crate::health::Role;
use crate::limits::Limits;
use crate::pb::v1::change_members_request::Change;
use crate::peers::Timing;
use crate::quorum::slots::Policy as VoterPolicy;
use crate::recovery::data_dir;
use crate::replica::read::{Consistency, ReadResult};
use crate::replica::service::Service;
use crate::replica::start::Options;
use crate::replica::{Replica, running};
use crate::storage::DataDir;

/// Timeout for every wait in these tests.
pub(super) const WAIT_TIMEOUT: Duration = Duration::from_secs(30);

pub(super) struct Node {
    pub(super) name: &'static str,
    pub(super) dir: TempDir,
    pub(super) replica: Option<Replica>,
}

pub(super) struct Cluster {
    pub(super) net: Net,
    /// The replicas that bootstrap the cluster.
    founders: Vec<&'static str>,
    snapshot_entries: u64,
    pub(super) timing: Timing,
    /// How long a voter may be down before a learner replaces it.
    pub(super) replace_after: Option<Duration>,
    /// The downgrade window of replicas that are started from now on.
    pub(super) downgrade_window: Duration,
    pub(super) limits: Limits,
    pub(super) nodes: Vec<Node>,
}

pub(super) async fn eventually<T>(what: &str, mut poll: impl FnMut() -> Option<T>) -> T {
    let deadline = Instant::now() + WAIT_TIMEOUT;
    loop {
        if let Some(found) = poll() {
            return found;
        }
        assert!(Instant::now() < deadline, "timed out waiting for {what}");
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

impl Cluster {
    /// Starts the replicas and waits until all are ready.
    pub(super) async fn new(names: &[&'static str], snapshot_entries: u64) -> Cluster {
        Cluster::configured(names, snapshot_entries, |_| ()).await
    }

    /// Changes the settings, starts the replicas and waits until all are ready.
    pub(super) async fn configured(
        names: &[&'static str],
        snapshot_entries: u64,
        configure: impl FnOnce(&mut Cluster),
    ) -> Cluster {
        let (net, founders) = (Net::default(), names.to_vec());
        let mut cluster = Cluster {
            net,
            founders,
            snapshot_entries,
            timing: TIMING,
            replace_after: None,
            downgrade_window: Duration::ZERO,
            limits: Limits::default(),
            nodes: vec![],
        };
        configure(&mut cluster);
        for name in names {
            cluster.add(name).await;
        }
        cluster.until_ready(names).await;
        cluster
    }

    pub(super) async fn add(&mut self, name: &'static str) {
        let folder = tempfile::tempdir().unwrap();
        self.nodes.push(Node { name, dir: folder, replica: None });
        self.start(name).await;
    }

    pub(super) fn node(&mut self, name: &str) -> &mut Node {
        self.nodes.iter_mut().find(|node| node.name == name).unwrap()
    }

    pub(super) fn replica(&self, name: &str) -> &Replica {
        let node = self.nodes.iter().find(|node| node.name == name).unwrap();
        node.replica.as_ref().unwrap()
    }

    pub(super) async fn start(&mut self, name: &'static str) {
        self.start_at(name, &address(name)).await;
    }

    /// Starts a replica at the given address.
    pub(super) async fn start_at(&mut self, name: &'static str, address: &str) {
        let join = self.founders.iter().map(|name| self::address(name)).collect();
        let expect = self.founders.len();
        let cluster = ClusterOptions {
            host: None,
            node_name: String::new(),
            address: address.to_owned(),
            join,
            expect,
            rejoin: false,
            label: String::new(),
        };
        let path = self.node(name).dir.path().join("data");
        let storage =
            data_dir::Options { path, name: name.to_owned(), disk_free_min: 0, log_driver: None };
        let run = run_options(self.net.at(address), self.snapshot_entries);
        let voters = VoterPolicy { expect, replace_after: self.replace_after };
        let downgrade_window = self.downgrade_window;
        let run = running::Options {
            timing: self.timing,
            voters,
            downgrade_window,
            limits: self.limits.clone(),
            ..run
        };
        let options = Options { storage, cluster: Some(cluster), run };
        let (replica, rest) = Replica::prepare(options).await.unwrap();
        self.net.serve(address, Service::new(replica.clone()));
        rest.await.unwrap();
        self.node(name).replica = Some(replica);
    }

    /// Stops a replica and keeps its data directory.
    pub(super) async fn stop(&mut self, name: &str) {
        self.net.leave(&address(name));
        let node = self.node(name);
        let replica = node.replica.take().unwrap();
        replica.shutdown().await.unwrap();
        drop(replica);
        let data = node.dir.path().join("data");
        eventually("the data directory to be unlocked", || DataDir::lock(&data).ok()).await;
    }

    /// Truncates the newest log file of a stopped replica to half its size.
    pub(super) fn truncate_log(&mut self, name: &str) {
        let log = self.node(name).dir.path().join("data/raft-log");
        let files = std::fs::read_dir(log).unwrap().map(|entry| entry.unwrap().path());
        let logs = files.filter(|path| path.extension().is_some_and(|e| e == "raftlog"));
        let file = logs.max().unwrap();
        let content = std::fs::read(&file).unwrap();
        std::fs::write(&file, &content[..content.len() / 2]).unwrap();
    }

    pub(super) async fn until_ready(&self, names: &[&str]) {
        for name in names {
            eventually(&format!("{name} to be ready"), || {
                let health = self.replica(name).health();
                health.ready.iter().all(|check| check.ok).then_some(())
            })
            .await;
        }
    }

    pub(super) async fn leader_among(&self, names: &[&'static str]) -> &'static str {
        eventually("a leader", || {
            names.iter().copied().find(|name| {
                let status = self.replica(name).status();
                status.info.leader == *name && status.info.healthy
            })
        })
        .await
    }

    pub(super) async fn push(&self, at: &str, request: u64, job: &str, value: f64) {
        let pushed =
            self.replica(at).propose(Mutation::new(id(request), push(job, value)), soon()).await;
        assert_eq!(pushed.unwrap().outcome, Outcome::Applied, "{at} {request}");
    }

    pub(super) async fn read(&self, at: &str) -> ReadResult {
        self.replica(at).read(Consistency::Linearizable, soon()).await.unwrap()
    }

    /// Asserts that the replicas have the same digest at the same log index.
    pub(super) async fn assert_converged(&self, names: &[&str]) {
        for name in names {
            let deadline = Instant::now() + WAIT_TIMEOUT;
            loop {
                let (first, other) = (self.read(names[0]).await, self.read(name).await);
                if other.index == first.index {
                    assert_eq!(other.view.digest(), first.view.digest(), "{name}");
                    break;
                }
                assert!(Instant::now() < deadline, "{name}");
            }
        }
    }

    pub(super) fn members_of(&self, at: &str) -> Vec<(String, Role, bool)> {
        let members = self.replica(at).status().members;
        members.into_iter().map(|m| (m.name, m.role, m.voter)).collect()
    }

    /// Sets the target voter count through the replica `at`.
    pub(super) async fn set_target_voters(&self, at: &str, voters: u32) {
        let members = &self.replica(at).running().unwrap().members;
        members.change(Change::WantVoters(voters), soon()).await.unwrap();
    }

    pub(super) async fn until_voters(&self, at: &str, names: &[&str]) {
        eventually(&format!("the voters {names:?}"), || {
            let members = self.members_of(at);
            let voters: BTreeSet<&str> =
                members.iter().filter(|m| m.2).map(|m| m.0.as_str()).collect();
            let has_no_others = members.len() == names.len();
            (has_no_others && voters == names.iter().copied().collect()).then_some(())
        })
        .await;
    }
}

pub(super) fn address(name: &str) -> String {
    let number = name.bytes().next().unwrap() - b'a';
    format!("127.0.0.{}:1", number + 1)
}

pub(super) const THREE: &[&str] = &["a", "b", "c"];

pub(super) fn purged_beyond(replica: &Replica, index: u64) -> bool {
    replica.running().unwrap().log.first_index() > Some(index)
}

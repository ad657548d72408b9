//! A cluster of real processes on this machine.
//!
//! Each replica has its own loopback address, and all replicas use the same ports.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::process::ExitStatus;

use serde_json::Value;
use tempfile::TempDir;

use super::links::Links;
use super::process::{Server, WAIT_TIMEOUT, quorumgate_command, quorumgate_command_in};
use super::{eventually, http};
use crate::support::replica::member_flags;
use crate::support::server::allocate_ports;

/// The names of three replicas.
pub(crate) const THREE: &[&str] = &["g1", "g2", "g3"];

/// A cluster of replicas named `g1` to `g9`. Running replicas are killed on drop.
pub(crate) struct Cluster {
    servers: BTreeMap<&'static str, Server>,
    /// The first of the peer, backend, web and internal ports.
    first_port: u16,
    founders: &'static [&'static str],
    flags: Vec<String>,
    env: BTreeMap<String, String>,
    /// The route prefix that the flags set.
    prefix: String,
    /// The proxies between the replicas, if the test cuts links.
    links: Option<Links>,
    /// Replicas whose address has changed.
    moved: BTreeSet<&'static str>,
    dir: TempDir,
}

impl Cluster {
    /// Configures a cluster that `founders` will bootstrap, without starting any replica.
    pub(crate) fn new(founders: &'static [&'static str], flags: &[&str]) -> Cluster {
        Cluster {
            servers: BTreeMap::new(),
            first_port: allocate_ports(4),
            founders,
            flags: flags.iter().map(|flag| (*flag).to_owned()).collect(),
            env: BTreeMap::new(),
            prefix: String::new(),
            links: None,
            moved: BTreeSet::new(),
            dir: tempfile::tempdir().unwrap(),
        }
    }

    /// Sets the route prefix for readiness checks; it must match the flags.
    pub(crate) fn set_route_prefix(&mut self, prefix: &str) {
        prefix.clone_into(&mut self.prefix);
    }

    /// Starts a cluster and waits until it is ready.
    pub(crate) fn start_all(founders: &'static [&'static str], flags: &[&str]) -> Cluster {
        Cluster::new(founders, flags).bootstrap()
    }

    /// Starts a cluster whose links can be cut, and waits until it is ready.
    pub(crate) fn start_with_links(founders: &'static [&'static str], flags: &[&str]) -> Cluster {
        let mut cluster = Cluster::new(founders, flags);
        let links = Links::default();
        for name in founders {
            links.start_proxy(name, &cluster.address(name), &cluster.backend_address(name));
        }
        cluster.links = Some(links);
        cluster.bootstrap()
    }

    /// Sets additional environment variables for the replicas.
    pub(crate) fn with_env(mut self, env: &[(&str, &str)]) -> Cluster {
        self.env = env.iter().map(|&(name, value)| (name.into(), value.into())).collect();
        self
    }

    /// Starts the founders, and waits until they are ready.
    pub(crate) fn bootstrap(mut self) -> Cluster {
        for name in self.founders {
            self.start(name);
        }
        self.until_ready(self.founders);
        self
    }

    /// The links between the replicas. Panics unless the cluster was started by `start_with_links`.
    pub(crate) fn links(&self) -> &Links {
        self.links.as_ref().unwrap()
    }

    /// Drops all traffic between a replica and the founders, in both directions.
    pub(crate) fn isolate(&self, name: &str) {
        for other in self.founders.iter().filter(|other| **other != name) {
            self.links().cut(name, other);
            self.links().cut(other, name);
        }
    }

    /// Gives a stopped replica new web and peer addresses.
    pub(crate) fn relocate(&mut self, name: &'static str) {
        assert!(!self.servers.contains_key(name), "{name} is running");
        self.moved.insert(name);
    }

    /// Sets the `--cluster.join` list and the voter count for replicas started from now on.
    pub(crate) fn set_founders(&mut self, founders: &'static [&'static str]) {
        self.founders = founders;
    }

    fn nth_address(&self, name: &str, offset: u16) -> String {
        let last = name.trim_start_matches('g');
        let tens = if self.moved.contains(name) { "1" } else { "" };
        format!("127.1.0.{tens}{last}:{}", self.first_port + offset)
    }

    /// The advertised peer address of a replica.
    pub(crate) fn address(&self, name: &str) -> String {
        self.nth_address(name, 0)
    }

    /// The peer address that a replica listens on behind its proxy.
    fn backend_address(&self, name: &str) -> String {
        self.nth_address(name, 1)
    }

    /// The web address of a replica, which is stable across restarts.
    pub(crate) fn web_address(&self, name: &str) -> String {
        self.nth_address(name, 2)
    }

    /// An address for the `--web.internal-listen-address` of a replica.
    pub(crate) fn internal_address(&self, name: &str) -> String {
        self.nth_address(name, 3)
    }

    /// The data directory of a replica.
    pub(crate) fn data_dir(&self, name: &str) -> PathBuf {
        self.dir.path().join(name).join("data")
    }

    /// Puts the data directory of a replica below `dir`. Call it before the replica's first start.
    pub(crate) fn place_data_in(&self, name: &str, dir: &Path) {
        std::os::unix::fs::symlink(dir, self.dir.path().join(name)).unwrap();
    }

    /// Starts or restarts a replica, and waits until it listens.
    pub(crate) fn start(&mut self, name: &'static str) {
        self.start_with(name, &[]);
    }

    /// Like `start`, with extra flags, which replace common flags of the same name.
    pub(crate) fn start_with(&mut self, name: &'static str, extra: &[&str]) {
        let dir = self.dir.path().join(name);
        std::fs::create_dir_all(&dir).unwrap();
        let join: Vec<String> = self.founders.iter().map(|name| self.address(name)).collect();
        let listen = match self.links {
            Some(_) => self.backend_address(name),
            None => self.address(name),
        };
        let mut flags = member_flags(name, listen, self.address(name), &join, join.len());
        flags.push(format!("--web.listen-address={}", self.web_address(name)));
        flags.extend(self.flags.iter().cloned());
        let name_of = |flag: &str| flag.split('=').next().unwrap_or_default().to_owned();
        flags.retain(|flag| extra.iter().all(|other| name_of(other) != name_of(flag)));
        let flags: Vec<&str> =
            flags.iter().map(String::as_str).chain(extra.iter().copied()).collect();
        let mut command = quorumgate_command_in(&dir, &flags);
        command.envs(&self.env);
        let server = Server::from_command(command).with_name(name);
        if let Some(links) = &self.links {
            links.set_pid(name, server.pid());
        }
        assert!(self.servers.insert(name, server).is_none(), "{name} is already running");
    }

    /// The names of the running replicas.
    pub(crate) fn running(&self) -> Vec<&'static str> {
        self.servers.keys().copied().collect()
    }

    pub(crate) fn server(&self, name: &str) -> &Server {
        &self.servers[name]
    }

    /// Kills a replica with SIGKILL. Its data directory remains.
    pub(crate) fn kill(&mut self, name: &str) {
        self.servers.remove(name).unwrap().kill();
    }

    /// Sends SIGTERM to a replica and waits for it to exit.
    pub(crate) fn stop(&mut self, name: &str) -> ExitStatus {
        self.server(name).signal("TERM");
        self.until_stopped(name).0
    }

    /// Waits for a replica to exit, and returns its exit status and log.
    pub(crate) fn until_stopped(&mut self, name: &str) -> (ExitStatus, String) {
        let mut server = self.servers.remove(name).unwrap();
        let status = server.wait();
        (status, server.stderr())
    }

    /// Deletes the data directory of a stopped replica.
    pub(crate) fn wipe_disk(&self, name: &str) {
        assert!(!self.servers.contains_key(name), "{name} is running");
        std::fs::remove_dir_all(self.data_dir(name)).unwrap();
    }

    /// Sends a request to a replica, and panics if there is no response.
    pub(crate) fn send(
        &self,
        name: &str,
        method: &str,
        target: &str,
        body: &str,
    ) -> http::Response {
        self.server(name).send(method, target, body)
    }

    /// Pushes with PUT and asserts success.
    pub(crate) fn push(&self, name: &str, group: &str, body: &str) {
        let response = self.send(name, "PUT", &format!("/metrics/{group}"), body);
        assert_eq!(response.status, 200, "{name}: {}", response.text());
    }

    /// Scrapes `/metrics` and asserts success.
    pub(crate) fn scrape(&self, name: &str) -> String {
        self.server(name).get("/metrics")
    }

    /// The cluster as one replica sees it: the `data` of `/api/v1/cluster`.
    pub(crate) fn status(&self, name: &str) -> Value {
        let response = self.send(name, "GET", "/api/v1/cluster", "");
        assert_eq!(response.status, 200, "{name}: {}", response.text());
        let mut json: Value = serde_json::from_slice(&response.body).unwrap();
        assert_eq!(json["status"], "success");
        json["data"].take()
    }

    /// A field of member `name`, as replica `at` reports it. `Null` if there is no such member.
    pub(crate) fn member(&self, at: &str, name: &str, field: &str) -> Value {
        let status = self.status(at);
        let members = status["members"].as_array().unwrap();
        let member = members.iter().find(|member| member["name"] == name);
        member.map_or(Value::Null, |member| member[field].clone())
    }

    /// The voters and the learners, as replica `at` reports them.
    pub(crate) fn members(&self, at: &str) -> (Vec<String>, Vec<String>) {
        let status = self.status(at);
        let members = status["members"].as_array().unwrap().iter();
        let (voters, learners): (Vec<_>, Vec<_>) =
            members.partition(|member| member["voter"] == true);
        let names = |members: Vec<&Value>| {
            members.into_iter().map(|member| member["name"].as_str().unwrap().to_owned()).collect()
        };
        (names(voters), names(learners))
    }

    /// Runs `ctl member keep` against replica `at`. `names` may include replicas that have not joined yet.
    pub(crate) fn keep_members(&self, at: &str, names: &[&str]) {
        let endpoint = format!("http://{}", self.server(at).addr());
        let args = ["ctl", "member", "keep", &names.join(","), "--endpoint", &endpoint];
        let output = quorumgate_command().args(args).output().unwrap();
        assert!(output.status.success() && output.stderr.is_empty(), "{output:?}");
    }

    /// Waits until each replica in `at` reports exactly these voters and no learners.
    pub(crate) fn until_voters(&self, at: &[&str], voters: &[&str]) {
        for name in at {
            eventually(
                WAIT_TIMEOUT,
                &format!("{name} to report exactly the members {voters:?}"),
                || {
                    let (found, learners) = self.members(name);
                    (found == voters && learners.is_empty()).then_some(())
                },
            );
        }
    }

    pub(crate) fn ready(&self, name: &str) -> http::Response {
        self.send(name, "GET", &self.ready_path(), "")
    }

    fn ready_path(&self) -> String {
        format!("{}/-/ready?verbose", self.prefix)
    }

    /// Waits until `/-/ready` returns 200 on all these replicas.
    pub(crate) fn until_ready(&self, names: &[&str]) {
        for name in names {
            self.server(name).until_status("GET", &self.ready_path(), "", 200);
        }
    }

    /// Waits until `/-/ready` returns 503, and returns the body.
    pub(crate) fn until_unready(&self, name: &str) -> String {
        self.server(name).until_status("GET", &self.ready_path(), "", 503)
    }

    /// Waits until replica `at` reports this value for a field of member `name`.
    pub(crate) fn until_member(&self, at: &str, name: &str, field: &str, value: impl Into<Value>) {
        let value = value.into();
        eventually(WAIT_TIMEOUT, &format!("{at} to report {field}={value} for {name}"), || {
            (self.member(at, name, field) == value).then_some(())
        });
    }

    /// Waits until these replicas agree on a leader among them, and returns it.
    pub(crate) fn leader_among(&self, names: &[&'static str]) -> &'static str {
        eventually(WAIT_TIMEOUT, &format!("a leader among {names:?}"), || {
            let leaders: Vec<String> = names
                .iter()
                .map(|name| self.status(name)["leader"].as_str().unwrap().to_owned())
                .collect();
            let first = names.iter().find(|name| **name == leaders[0])?;
            leaders.iter().all(|leader| leader == first).then_some(*first)
        })
    }

    /// Waits until all running replicas agree on a leader, and returns it.
    pub(crate) fn leader(&self) -> &'static str {
        self.leader_among(&self.running())
    }

    /// A running replica that is not the leader.
    pub(crate) fn follower(&self) -> &'static str {
        let leader = self.leader();
        self.running().into_iter().find(|name| *name != leader).unwrap()
    }

    /// The cluster id. Asserts that all these replicas report the same one.
    pub(crate) fn id(&self, names: &[&str]) -> String {
        let ids: Vec<String> = names
            .iter()
            .map(|name| self.status(name)["cluster_id"].as_str().unwrap().to_owned())
            .collect();
        assert!(!ids[0].is_empty() && ids.iter().all(|id| *id == ids[0]), "{ids:?}");
        ids[0].clone()
    }

    /// Waits until these replicas have applied the same log index, then asserts that their responses
    /// are byte-identical in every exposition format.
    pub(crate) fn assert_converged(&self, names: &[&str]) {
        eventually(WAIT_TIMEOUT, "all replicas to apply the same log index", || {
            let before = self.positions(names);
            let difference =
                FORMATS.iter().find_map(|(path, headers)| self.difference(names, path, headers));
            // A difference means nothing while entries are still being applied.
            if self.positions(names) != before || before.iter().any(|at| *at != before[0]) {
                return None;
            }
            assert!(difference.is_none(), "{}", difference.unwrap_or_default());
            Some(())
        });
    }

    /// The applied index and state digest of each replica.
    fn positions(&self, names: &[&str]) -> Vec<(u64, String)> {
        let position = |name: &&str| {
            let status = self.status(name);
            (status["applied_index"].as_u64().unwrap(), status["digest"].to_string())
        };
        names.iter().map(position).collect()
    }

    /// Describes the first difference between the replicas' responses to a request, if any.
    fn difference(&self, names: &[&str], path: &str, headers: &[(&str, &str)]) -> Option<String> {
        let request = http::request("GET", path, headers, b"");
        let scrapes: Vec<http::Response> = names
            .iter()
            .map(|name| {
                let response = http::exchange(self.server(name).addr(), &request).unwrap();
                assert_eq!(response.status, 200, "{name}: {}", response.text());
                response
            })
            .collect();
        scrapes.iter().zip(names).find_map(|(scrape, name)| {
            let same = scrape.body == scrapes[0].body
                && ["X-Quorumgate-Index", "Content-Type", "Content-Encoding"]
                    .iter()
                    .all(|header| scrape.header(header) == scrapes[0].header(header));
            (!same).then(|| {
                format!(
                    "{path} {headers:?}: {} returned {:?}, {name} {scrape:?}",
                    names[0], scrapes[0]
                )
            })
        })
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        if let Some(links) = &self.links {
            links.stop();
        }
    }
}

/// Paths and headers that request the stored metrics in each format and encoding.
const FORMATS: &[(&str, &[(&str, &str)])] = &[
    ("/metrics", &[]),
    ("/metrics", &[GZIP]),
    ("/metrics", &[("Accept", "text/plain;version=1.0.0;escaping=allow-utf-8"), GZIP]),
    ("/metrics", &[DELIMITED]),
    ("/metrics", &[DELIMITED, GZIP]),
    ("/api/v1/metrics", &[]),
];

const GZIP: (&str, &str) = ("Accept-Encoding", "gzip");
const DELIMITED: (&str, &str) = (
    "Accept",
    "application/vnd.google.protobuf;proto=io.prometheus.client.MetricFamily;encoding=delimited",
);

//! Calls each operation on one store.

use std::net::SocketAddr;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use super::Shape;
use super::meter::{Cost, TIMEOUT, long, long_after, send, short, tool};
use crate::process::{Checks, Server, start_program, start_pushgateway, stop};
use crate::servers::data_dir::DataDir;
use crate::servers::load::{Pushes, Until};
use crate::servers::usage::wait_until_ready;
use crate::store::Store;
use crate::support::server::free_port;
use crate::support::{http, wait_for};

/// The costs by the names of the operations.
pub(super) type Costs = Vec<(&'static str, Cost)>;

pub(super) const PUT: &str = "PUT";
pub(super) const LIST_ALL: &str = "list all groups";
pub(super) const BACKUP: &str = "backup, at the server";
pub(super) const WIPE: &str = "wipe";
pub(super) const DELETE_ONE: &str = "delete one group by selector";
pub(super) const LIST_ONE: &str = "list one group by selector";
pub(super) const SCRAPE_ONE: &str = "first scrape of one job";
pub(super) const CLEAN_RESTART: &str = "clean restart";
pub(super) const CRASH_RESTART: &str = "restart after kill -9 under load";
pub(super) const RESTORE: &str = "ctl snapshot restore";
pub(super) const IMPORT: &str = "import, at the server";

pub(super) const CLIENTS: usize = 64;
const FLAGS: [&str; 5] = [
    "--limits.groups=2000000",
    "--limits.series=100000000",
    "--limits.state-bytes=16GiB",
    "--web.enable-admin-api",
    "--otlp.enable",
];
const PROTOBUF: &str =
    "application/vnd.google.protobuf;proto=io.prometheus.client.MetricFamily;encoding=delimited";
const DELETE_RUN: &str = "DELETE /api/v1/groups?match[]=job='ci',run='#'";
const EXPORT: &str = r#"{"resourceMetrics": [{
    "resource": {"attributes": [{"key": "service.name", "value": {"stringValue": "otlp"}}]},
    "scopeMetrics": [{"metrics": [{"name": "queue", "gauge": {"dataPoints": [{"asInt": 1}]}}]}]}]}"#;

/// The tools that only call a server, after the names of their rows. Those include the server's CPU time.
const TOOLS: [(&str, &str); 9] = [
    ("ctl status", "ctl status"),
    ("ctl check", "ctl check"),
    ("ctl digest", "ctl digest"),
    ("ctl usage", "ctl usage"),
    ("ctl metrics", "ctl metrics"),
    ("ctl group list", "ctl group list"),
    ("ctl group delete, one group", "ctl group delete job='ci',run='0'"),
    ("push", "push --job=tool tool.prom"),
    ("run", "run --job=tool -- true"),
];

/// A name, the request's method and target, in which `#` is the number of the repetition, and whether the
/// Pushgateway has it too. Each finds the group `{job="ci",run="#"}`.
const SHORT: [(&str, &str, bool); 11] = [
    (PUT, "PUT /metrics/job/ci/run/#", true),
    ("POST", "POST /metrics/job/ci/run/#", true),
    ("delete one group by path", "DELETE /metrics/job/ci/run/#", true),
    ("addition", "POST /add/metrics/job/added", false),
    ("setting a series", "POST /set/metrics/job/set", false),
    ("cumulative push", "POST /sum/1700000000-#/metrics/job/summed", false),
    (DELETE_ONE, DELETE_RUN, false),
    (LIST_ONE, "GET /api/v1/groups?match[]=job='ci',run='#'", false),
    (SCRAPE_ONE, "GET /metrics?match[]=job='ci',run!='x#'", false),
    ("usage of one job", "GET /api/v1/usage?job=ci", false),
    ("web UI: status", "GET /?view=status", false),
];

/// A name, the target, a header, and whether the Pushgateway has it too.
const READS: [(&str, &str, (&str, &str), bool); 11] = [
    ("first scrape", "/metrics", ("Accept", "text/plain"), true),
    ("first gzip scrape", "/metrics", ("Accept-Encoding", "gzip"), true),
    ("first protobuf scrape", "/metrics", ("Accept", PROTOBUF), true),
    ("/api/v1/metrics", "/api/v1/metrics", ("Accept", "*/*"), true),
    ("first scrape of a shard", "/metrics?shards=2&shard=0", ("Accept", "*/*"), false),
    (LIST_ALL, "/api/v1/groups", ("Accept", "*/*"), false),
    (
        "list by regular expression",
        "/api/v1/groups?match[]=instance=~'.*77'",
        ("Accept", "*/*"),
        false,
    ),
    ("usage", "/api/v1/usage", ("Accept", "*/*"), false),
    ("web UI: groups", "/", ("Accept", "*/*"), false),
    ("web UI: search", "/?filter=host-77", ("Accept", "*/*"), false),
    ("web UI: jobs", "/?view=jobs", ("Accept", "*/*"), false),
];

fn requests(server: &Server, is_ours: bool) -> Costs {
    let (addr, mut costs) = (server.addr(), Costs::new());
    let call = |line: &str, number: usize| {
        let body = if line.starts_with('P') { "# TYPE ci_total counter\nci_total 1\n" } else { "" };
        send(addr, &line.replace('#', &number.to_string()), &[], body.as_bytes());
    };
    for (name, line, _) in SHORT.into_iter().filter(|it| is_ours || it.2) {
        costs.push((name, short(server, |n| call(SHORT[0].1, n), |n| call(line, n))));
    }
    if is_ours {
        let json = [("Content-Type", "application/json")];
        let export = |_| drop(send(addr, "POST /v1/metrics", &json, EXPORT.as_bytes()));
        costs.push(("OTLP export", short(server, |_| (), export)));
    }
    for (name, target, header, _) in READS.into_iter().filter(|it| is_ours || it.3) {
        let read = || drop(send(addr, &format!("GET {target}"), &[header], b""));
        costs.push((name, long(server, read)));
    }
    costs
}

async fn fill(server: Server, shape: &Shape, groups: usize) -> Store {
    let store = Store { server, pushes: Pushes::new(&shape.body, groups) };
    store.load_at(shape.path, CLIENTS, Until::Pushes(groups)).await;
    store
}

/// The number of groups, once the replica responds.
fn stored(addr: SocketAddr) -> Option<usize> {
    let response = http::send(addr, "GET", "/api/v1/usage?job=none", b"", TIMEOUT).ok()?;
    let usage: serde_json::Value = serde_json::from_slice(&response.body).ok()?;
    Some(usage["data"]["total"]["groups"].as_u64()? as usize)
}

/// Without its consistency check, with which a large store cannot be filled.
pub(super) async fn of_pushgateway(shape: &Shape, groups: usize) -> Costs {
    let dir = DataDir::new("growth");
    let Store { server, .. } =
        fill(start_pushgateway(dir.path(), Checks::Off), shape, groups).await;
    let mut costs = requests(&server, false);
    stop(server);
    let server = start_pushgateway(dir.path(), Checks::Off);
    wait_until_ready(server.addr());
    costs.push((CLEAN_RESTART, Cost::so_far(server.pid())));
    costs
}

/// One build of quorumgate with one store.
pub(super) struct Trial<'a> {
    pub(super) program: &'a Path,
    pub(super) shape: &'a Shape,
    pub(super) groups: usize,
}

impl Trial<'_> {
    fn start(&self, dir: &DataDir, flags: &[String]) -> Server {
        let server =
            start_program(self.program, dir.path(), &[&FLAGS.map(String::from), flags].concat());
        wait_until_ready(server.addr());
        server
    }

    fn ctl(&self, words: &str, last: &str) -> Cost {
        tool(Command::new(self.program).arg("ctl").args(words.split(' ')).arg(last))
    }

    /// Runs a tool against a server, and returns the cost of the server and that of the tool.
    fn remote(&self, server: &Server, words: &str) -> [Cost; 2] {
        let (endpoint, mut own) = (format!("--endpoint=http://{}", server.addr()), None);
        let cost =
            long(server, || own = Some(self.ctl(&format!("{words} --timeout=10m"), &endpoint)));
        [cost, own.unwrap()]
    }

    pub(super) async fn run(&self) -> Costs {
        let (dir, peer) = (DataDir::new("growth"), free_port());
        let flags = [
            format!("--cluster.listen-address={peer}"),
            "--cluster.name=first".to_owned(),
            "--cluster.bootstrap-expect=1".to_owned(),
        ];
        let started = Instant::now();
        let mut store = fill(self.start(&dir, &flags), self.shape, self.groups).await;
        let filling = started.elapsed();
        let mut costs = requests(&store.server, true);
        let addr = store.server.addr();
        let delete_one_by_one = || {
            for line in (1..6).map(|it| DELETE_RUN.replace('#', &it.to_string())) {
                send(addr, &line, &[], b"");
            }
        };
        costs.push((
            "delete five groups by selector, in turn",
            long(&store.server, delete_one_by_one),
        ));
        costs.extend(self.tools(&store.server, &dir));

        stop(store.server);
        store.server = self.start(&dir, &flags);
        costs.push((CLEAN_RESTART, Cost::so_far(store.server.pid())));
        store.load_at(self.shape.path, CLIENTS, Until::Pushes(2 * self.groups)).await;
        store.server.kill();
        let server = self.start(&dir, &flags);
        costs.push((CRASH_RESTART, Cost::so_far(server.pid())));

        let (other_dir, mut joined) = (DataDir::new("growth-joined"), None);
        let leader = long(&server, || {
            let flags = [
                format!("--cluster.listen-address={}", free_port()),
                format!("--cluster.join={peer}"),
                "--cluster.name=second".to_owned(),
            ];
            let other = self.start(&other_dir, &flags);
            wait_for(TIMEOUT, "the catch-up", || {
                stored(other.addr()).filter(|it| *it > self.groups)
            });
            joined = Some(Cost::so_far(other.pid()));
        });
        let follower = joined.unwrap();
        costs
            .extend([("catch-up, at the leader", leader), ("catch-up, at the follower", follower)]);
        for (name, line) in [
            ("delete a sixteenth by selector", "DELETE /api/v1/groups?match[]=instance=~'.*7'"),
            (WIPE, "PUT /api/v1/admin/wipe"),
        ] {
            costs.push((name, long(&server, || drop(send(server.addr(), line, &[], b"")))));
        }
        drop(server);
        costs.push(("expiry of all", self.expire(filling).await));
        costs
    }

    fn tools(&self, server: &Server, dir: &DataDir) -> Costs {
        let endpoint = format!("http://{}", server.addr());
        std::fs::write(dir.path().join("tool.prom"), "tool 1\n").unwrap();
        let with_server = |(name, words): (_, &str)| {
            let (mut command, mut own) =
                (Command::new(std::path::absolute(self.program).unwrap()), None);
            command
                .args(words.split(' '))
                .env("QUORUMGATE_ENDPOINT", &endpoint)
                .current_dir(dir.path());
            let cost = long(server, || own = Some(tool(&mut command)));
            let Cost { cpu_ms, peak_mib, .. } = own.unwrap();
            (name, Cost { cpu_ms: cost.cpu_ms + cpu_ms, peak_mib, ..cost })
        };
        let callers = TOOLS.map(with_server);
        let file = dir.path().join("backup").display().to_string();
        let [backup, save] = self.remote(server, &format!("snapshot save {file}"));
        let inspect = self.ctl("snapshot inspect", &file);
        let empty = DataDir::new("growth-empty");
        let path = format!("--storage.path={}", empty.path().join("restored").display());
        let restore = self.ctl(&format!("snapshot restore {file}"), &path);
        let other = self.start(&empty, &[]);
        let [imported, import] = self.remote(&other, &format!("group import {file}"));
        assert!(stored(other.addr()) > Some(self.groups));
        let others = [
            (BACKUP, backup),
            ("ctl snapshot save", save),
            ("ctl snapshot inspect", inspect),
            (RESTORE, restore),
            (IMPORT, imported),
            ("ctl group import", import),
        ];
        [&callers[..], &others].concat()
    }

    /// The replica is paused until all groups are due.
    async fn expire(&self, filling: Duration) -> Cost {
        let (dir, ttl) = (DataDir::new("growth-expiry"), 3 + 2 * filling.as_secs());
        let server = self.start(&dir, &[format!("--ttl.default={ttl}s")]);
        let started = Instant::now();
        let Store { server, .. } = fill(server, self.shape, self.groups).await;
        assert!(started.elapsed().as_secs() < ttl, "groups have expired while they were pushed");
        server.signal("STOP");
        tokio::time::sleep(Duration::from_secs(ttl)).await;
        // The pause would count against the timeout of the first request.
        let resume = || {
            server.signal("CONT");
            send(server.addr(), "GET /-/healthy", &[], b"");
        };
        long_after(&server, resume, || {
            wait_for(TIMEOUT, "the expiry", || stored(server.addr()).filter(|it| *it <= 1));
        })
    }
}

//! Measures one replica with many small groups: the CPU time of a push, the heap, and a restart beside etcd.

use std::net::SocketAddr;
use std::path::Path;
use std::time::{Duration, Instant};

use bytes::Bytes;
use tonic::transport::Endpoint;

use crate::common::figure::Figure;
use crate::common::payload::Body;
use crate::common::table::{Cell, Table};
use crate::common::{Effort, values};
use crate::process::{start_etcd, start_quorumgate};
use crate::servers::data_dir::DataDir;
use crate::servers::etcd;
use crate::servers::load::{Pusher, Pushes, Turns, Until};
use crate::servers::targets::{Bounds, Targets};
use crate::servers::usage::{settle, wait_until_ready};
use crate::store::Store;
use crate::support::process::memory;
use crate::support::server::free_port;
use crate::{REPETITIONS, progress};

const JOBS: usize = 50;
const CLIENTS: usize = 64;
/// The number of groups that the CPU time is compared with.
const FEW_GROUPS: usize = 2000;
/// A replica defers a write of its state database by up to a minute.
const WRITE_PAUSE_SECONDS: u64 = 61;
const TIMEOUT: Duration = Duration::from_mins(5);

/// The instance names look random, so new groups are scattered among the stored ones.
pub(crate) fn path(group: usize) -> String {
    let mixed = (group as u64 + 1).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    let instance = (mixed ^ mixed >> 29).wrapping_mul(0xbf58_476d_1ce4_e5b9) >> 16;
    format!("/metrics/job/job-{:02}/instance/host-{instance:012x}", group % JOBS)
}

pub(crate) async fn measure(effort: Effort, targets: &mut Targets) -> Table {
    let groups =
        values("groups").pop().map_or_else(|| effort.pick(4000, 200_000), |it| it.parse().unwrap());
    let dirs = ["many", "few", "etcd"].map(DataDir::new);
    let start = |at: usize| start_quorumgate(dirs[at].path(), &[]);
    let mut stores = [(0, groups), (1, FEW_GROUPS)].map(|(at, groups)| Store {
        server: start(at),
        pushes: Pushes::new(Body::named("cron"), groups),
    });
    for store in &stores {
        store.load_at(path, CLIENTS, Until::Pushes(store.pushes.groups)).await;
    }
    let pids = stores.each_ref().map(|store| vec![store.server.pid()]);
    let pause = Duration::from_secs(effort.pick(0, WRITE_PAUSE_SECONDS));
    settle(&pids.concat(), pause).await;
    progress("  pushes");
    let round = Until::Pushes(effort.pick(4000, 200_000));
    let load = async |at: usize| stores[at].load_at(path, CLIENTS, round).await;
    let cpu = Turns::take(pids, REPETITIONS, pause, load).await.each_ref().map(Turns::cpu_us);

    let many = &mut stores[0];
    many.verify().await;
    settle(&[many.server.pid()], Duration::from_secs(effort.pick(0, 5))).await;
    let heap = Figure::from_iter([memory(many.server.pid(), "RssAnon") as f64 / groups as f64]);

    progress("  restarts");
    many.load_at(path, CLIENTS, round).await;
    many.server.kill();
    let started = Instant::now();
    many.server = start(0);
    wait_until_ready(many.server.addr());
    let restart = Figure::from_iter([started.elapsed().as_secs_f64()]);
    many.verify().await;
    drop(stores);
    let etcd_restart = restart_etcd(dirs[2].path(), groups).await;

    let (case, one) = (format!("{groups} groups of cron"), Figure::from_iter([1.0]));
    for (quantity, figures, required, goal) in [
        ("CPU per push, ours / with 2000 groups", cpu.each_ref(), 1.5, 1.1),
        ("heap per group, bytes", [&heap, &one], 1200.0, 600.0),
        ("restart after kill -9, ours / etcd", [&restart, &etcd_restart], 1.5, 0.5),
    ] {
        targets.add(quantity, &case, figures, Some(Bounds { required, goal }));
    }
    let mut table = Table::new("One replica with many groups of `cron`", &["measured", "beside"]);
    table.row("CPU us/push, beside 2000 groups", cpu.map(Cell::Measured).into());
    let restarts = [restart, etcd_restart].map(Cell::Measured);
    table.row("from kill -9 until ready, s, beside etcd", restarts.into());
    table
}

/// Fills one etcd member with the same keys and bodies. Returns the seconds from `kill -9` until it serves
/// a linearizable read.
async fn restart_etcd(dir: &Path, groups: usize) -> Figure {
    let addresses = (free_port(), free_port());
    let start = || start_etcd(dir, addresses);
    let mut server = start();
    let clients = vec![connect(server.addr()).await; CLIENTS];
    Pushes::new(Body::named("cron"), groups).run(clients, Until::Pushes(groups)).await;
    server.kill();
    let started = Instant::now();
    server = start();
    connect(server.addr()).await;
    Figure::from_iter([started.elapsed().as_secs_f64()])
}

/// Returns a client as soon as the member serves a read.
pub(crate) async fn connect(addr: SocketAddr) -> etcd::Client {
    let (endpoint, started) = (Endpoint::from_shared(format!("http://{addr}")), Instant::now());
    let mut client = etcd::Client::new(endpoint.unwrap().tcp_nodelay(true).connect_lazy());
    while let Err(status) = client.range(path(0).into(), Bytes::new()).await {
        assert!(started.elapsed() < TIMEOUT, "etcd is not ready: {status}");
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    client
}

impl Pusher for etcd::Client {
    async fn try_push(&mut self, group: usize, text: Bytes) -> bool {
        self.put(path(group).into(), text).await.is_ok()
    }
}

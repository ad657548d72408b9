//! Compares filtered and sharded scrapes of a million series with full ones.

use std::path::Path;
use std::time::Duration;

use bytes::Bytes;
use serde_json::{Value, json};

use crate::client::{Connection, ReadBytes};
use crate::common::figure::Figure;
use crate::common::payload::{Body, instance};
use crate::common::table::{Cell, Table};
use crate::common::{Effort, MIB, is_row_selected};
use crate::process::{Server, start_program, start_quorumgate, start_victoria_metrics_with};
use crate::servers::data_dir::DataDir;
use crate::servers::load::{Pusher, Pushes, Until};
use crate::servers::request::{Encoding, put, scrape_of};
use crate::servers::targets::{Bounds, Targets, base_program};
use crate::servers::usage::{Cpu, wait_until_idle};
use crate::store::Store;
use crate::support::{http, wait_for};
use crate::{REPETITIONS, progress};

const SHARDS: usize = 8;
const ONE_JOB: &str = "/metrics?match[]=%7Bjob%3D%22team-42%22%7D";
const TIMEOUT: Duration = Duration::from_secs(90);

/// The change between two scrapes, with the number of affected groups.
#[derive(Debug, Clone, Copy)]
enum Change {
    Pushed(usize),
    Recreated(usize),
}

pub(crate) async fn measure(effort: Effort, targets: &mut Targets) -> Table {
    let mut table = Table::new(
        "CPU ms of scrapes of a million series (alone: at a replica without filtered scrapes)",
        &["8 shards", "1 job of 100", "full", "full, alone", "full, base", "cache MiB"],
    );
    for body in ["10x10", "cron"].map(Body::named).into_iter().filter(|it| is_row_selected(it.name))
    {
        // Pushing all of the many small groups for each scrape would take minutes.
        let is_main = body.name == "10x10";
        let groups = effort.pick(10_000, 1_000_000) / (body.series + if is_main { 0 } else { 2 });
        let dirs = ["shards", "shards-alone", "shards-base"].map(DataDir::new);
        let ours = dirs[..2].iter().map(|dir| start_quorumgate(dir.path(), &[]));
        let base = base_program().filter(|_| is_main);
        let mut stores = Vec::new();
        for server in ours.chain(base.map(|base| start_program(&base, dirs[2].path(), &[]))) {
            let store = Store { server, pushes: Pushes::new(body, groups) };
            apply(&store, Change::Pushed(groups)).await;
            stores.push(store);
        }
        let mut changes = vec![
            ("unchanged", Change::Pushed(0)),
            ("1 % pushed", Change::Pushed(groups / 100)),
            ("1 group recreated", Change::Recreated(1)),
            ("1 % recreated", Change::Recreated(groups / 100)),
        ];
        changes.extend(is_main.then_some(("all pushed", Change::Pushed(groups))));
        for encoding in [Encoding::Gzip, Encoding::Plain] {
            // Plain text is cached from the second scrape on.
            repeat(&stores, encoding, Change::Pushed(0), 2).await;
            for &(name, change) in &changes {
                let case = format!("{}, {encoding:?}, {name}", body.name).to_lowercase();
                progress(&format!("  {case}"));
                let times = if name == "all pushed" { REPETITIONS } else { effort.pick(1, 7) };
                let figures = repeat(&stores, encoding, change, times).await;
                add_targets(targets, &case, &figures);
                let mut cells: Vec<_> = figures.into_iter().map(Cell::Measured).collect();
                cells.resize(5, Cell::Text(String::new()));
                let cached = get(&stores[0].server, "/-/metrics").metric("quorumgate_cache_bytes");
                cells.push(Cell::Measured(Figure::from_iter([cached.unwrap() / MIB])));
                table.row(case, cells);
            }
        }
        if is_main {
            stores.truncate(1);
            verify_ingestion(&stores[0], dirs[0].path());
        }
    }
    table
}

fn add_targets(targets: &mut Targets, case: &str, figures: &[Figure]) {
    let [shards, job, full, alone] = figures.first_chunk().unwrap();
    let bounds = |required, goal| Some(Bounds { required, goal });
    targets.add("scrape CPU, all shards / full", case, [shards, full], bounds(2.0, 1.5));
    targets.add("scrape CPU, one job / full", case, [job, full], bounds(0.1, 0.05));
    // These ratios should be 1. Their bounds allow for noise.
    targets.add(
        "scrape CPU, full between filtered / alone",
        case,
        [full, alone],
        bounds(1.2, 1.05),
    );
    if let Some(base) = figures.get(4) {
        targets.add("scrape CPU, full / base", case, [alone, base], bounds(1.2, 1.05));
    }
}

/// CPU milliseconds for the shards and for one job of the first store, and for all of each store.
async fn repeat(stores: &[Store], encoding: Encoding, change: Change, times: usize) -> Vec<Figure> {
    let shards = (0..SHARDS).map(|at| format!("/metrics?shard={at}&shards={SHARDS}"));
    let mut scrapes = vec![(&stores[0], shards.collect()), (&stores[0], vec![ONE_JOB.to_owned()])];
    scrapes.extend(stores.iter().map(|store| (store, vec!["/metrics".to_owned()])));
    let mut figures = vec![Figure::default(); scrapes.len()];
    for _ in 0..times {
        for store in stores {
            apply(store, change).await;
        }
        for ((Store { server, .. }, paths), figure) in scrapes.iter().zip(&mut figures) {
            let mut connection = Connection::open(server.addr(), ReadBytes::LARGE).await;
            wait_until_idle(server.pid());
            let used = Cpu::read(server.pid());
            for path in paths {
                assert!(connection.exchange(&scrape_of(path, encoding), |_| ()).await > 100);
            }
            wait_until_idle(server.pid());
            figure.add(Cpu::read(server.pid()).since(used) * 1e3);
        }
    }
    figures
}

async fn apply(store: &Store, change: Change) {
    let (Change::Pushed(count) | Change::Recreated(count)) = change;
    let mut clients = Vec::new();
    for _ in 0..count.min(128) {
        clients.push(Client(Connection::open(store.server.addr(), ReadBytes::SMALL).await, change));
    }
    if count > 0 {
        store.pushes.run(clients, Until::Pushes(count)).await;
    }
}

struct Client(Connection, Change);

impl Pusher for Client {
    async fn try_push(&mut self, group: usize, text: Bytes) -> bool {
        let path = format!("/metrics/job/team-{:02}/instance/{}", group % 100, instance(group));
        if matches!(self.1, Change::Recreated(_)) {
            self.0.send(format!("DELETE {path} HTTP/1.1\r\nHost: bench\r\n\r\n").as_bytes()).await;
        }
        self.0.send(&put(&path, &text)).await;
        true
    }
}

fn get(server: &Server, target: &str) -> http::Response {
    http::send(server.addr(), "GET", target, b"", TIMEOUT).unwrap()
}

/// Checks that `VictoriaMetrics`, with its default limits, stores all series from the shards.
fn verify_ingestion(Store { server, pushes }: &Store, dir: &Path) {
    let shards = (0..SHARDS).map(|at| {
        let labels = json!({"__param_shard": at.to_string(), "shard": at.to_string()});
        json!({"targets": [server.addr().to_string()], "labels": labels})
    });
    let job = json!({
        "job_name": "gateway", "honor_labels": true, "scrape_interval": "15s",
        "params": {"shards": [SHARDS.to_string()]}, "static_configs": shards.collect::<Vec<_>>(),
    });
    let config = dir.join("scrape.yml");
    std::fs::write(&config, json!({"scrape_configs": [job]}).to_string()).unwrap();
    let flag = format!("-promscrape.config={}", config.display());
    let scraper = start_victoria_metrics_with(dir, &[flag]);
    let expected = (pushes.groups * pushes.body.series) as u64;
    wait_for(TIMEOUT, "VictoriaMetrics to store all series", || {
        std::thread::sleep(Duration::from_secs(3));
        // The ten pushed names have the most series.
        let status = get(&scraper, "/api/v1/status/tsdb?topN=10").ok_text();
        let status: Value = serde_json::from_str(&status).unwrap();
        let names = status["data"]["seriesCountByMetricName"].as_array()?;
        let stored: u64 = names.iter().filter_map(|name| name["value"].as_u64()).sum();
        progress(&format!("  VictoriaMetrics has {stored} of {expected} series"));
        (stored == expected).then_some(())
    });
}

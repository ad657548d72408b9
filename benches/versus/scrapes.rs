//! Measures the cost of a scrape at different numbers of stored series.

use std::time::Instant;

use crate::client::{Connection, ReadBytes};
use crate::common::figure::Figure;
use crate::common::payload::Body;
use crate::common::table::{Cell, Table};
use crate::common::{Effort, MIB, is_row_selected, only_targets};
use crate::process::{Checks, node_exporter_body, start_pushgateway, start_quorumgate};
use crate::servers::data_dir::DataDir;
use crate::servers::request::{Encoding, scrape};
use crate::servers::targets::{Bounds, Targets};
use crate::servers::usage::{Cpu, wait_until_idle};
use crate::store::Store;
use crate::{Better, REPETITIONS, compared, layouts, progress};

/// The percentage of groups that are pushed between two scrapes, and the bounds of the gain with gzip.
const CHANGES: [(usize, Option<Bounds>); 3] = [
    (0, None),
    (1, Some(Bounds { required: 25.0, goal: 100.0 })),
    (100, Some(Bounds { required: 8.0, goal: 20.0 })),
];
const SIZE_BOUNDS: Option<Bounds> = Some(Bounds { required: 2.0, goal: 1.2 });

/// The per-scrape result of one repetition.
#[derive(Debug, Clone, Copy)]
struct Cost {
    seconds: f64,
    cpu_seconds: f64,
    bytes: usize,
}

pub(crate) async fn measure(effort: Effort, targets: &mut Targets) -> Table {
    let mut table = Table::new(
        "Scrapes in the text format (latency to the last byte; CPU includes background work)",
        &[
            "ms",
            "Pushgateway",
            "gain",
            "CPU ms",
            "Pushgateway ms",
            "CPU gain",
            "MiB",
            "Pushgateway MiB",
        ],
    );
    let series = effort.pick(2000, 100_000);
    let others = layouts(effort).into_iter().filter(|(size, ..)| *size != "100k");
    let bodies = Body::realistic().iter().cloned().chain([node_exporter_body()]);
    let large = bodies.map(|body| ("100k", body.clone(), series / body.series));
    for (size, body, groups) in others.chain(large) {
        let (layout, is_large) = (format!("{size}, {}", body.name), size == "100k");
        if !is_row_selected(&layout) || (only_targets() && !is_large) {
            continue;
        }
        progress(&format!("  {layout}"));
        let dir = DataDir::new("scrapes");
        let stores = [
            Store::fill(start_quorumgate(dir.path(), &[]), &body, groups).await,
            Store::fill(start_pushgateway(dir.path(), Checks::Off), &body, groups).await,
        ];
        for store in &stores {
            store.verify().await;
        }
        for encoding in [Encoding::Plain, Encoding::Gzip] {
            for (percent, bounds) in CHANGES {
                let is_target = is_large && encoding == Encoding::Gzip && bounds.is_some();
                let has_too_few = percent > 0 && groups < 100 && !is_large;
                if has_too_few || (only_targets() && !is_target) {
                    continue;
                }
                let changed = (groups * percent).div_ceil(100);
                let [ms, cpu, mib] = repeat(&stores, encoding, changed, effort).await;
                if is_target {
                    let case = format!("{layout}, {percent} % changed");
                    let [ours, theirs] = ms.each_ref();
                    targets.add("gzip scrape, Pushgateway / ours", &case, [theirs, ours], bounds);
                    let sizes = mib.each_ref();
                    targets.add("gzip size, ours / Pushgateway", &case, sizes, SIZE_BOUNDS);
                }
                let mut cells = [ms, cpu].map(|pair| compared(pair, Better::Lower)).concat();
                cells.extend(mib.map(Cell::Measured));
                let encoding = format!("{encoding:?}").to_lowercase();
                table.row(format!("{layout}, {encoding}, {percent} % of groups changed"), cells);
            }
        }
    }
    table
}

/// Returns milliseconds, CPU milliseconds and MiB per scrape.
async fn repeat(
    stores: &[Store; 2],
    encoding: Encoding,
    changed: usize,
    effort: Effort,
) -> [[Figure; 2]; 3] {
    let mut costs = [Vec::new(), Vec::new()];
    for _ in 0..=REPETITIONS {
        for (store, costs) in std::iter::zip(stores, &mut costs) {
            costs.push(run(store, encoding, changed, effort).await);
        }
    }
    let reads: [fn(&Cost) -> f64; 3] =
        [|c| c.seconds * 1e3, |c| c.cpu_seconds * 1e3, |c| c.bytes as f64 / MIB];
    // The first repetition is a warm-up.
    reads.map(|read| costs.each_ref().map(|costs| costs[1..].iter().map(read).collect()))
}

/// Scrapes for a short time. Before each scrape, it pushes to `changed` groups.
async fn run(store: &Store, encoding: Encoding, changed: usize, effort: Effort) -> Cost {
    let (pid, request) = (store.server.pid(), scrape(encoding));
    let mut connection = Connection::open(store.server.addr(), ReadBytes::LARGE).await;
    let (mut latencies, mut cpu_seconds, mut bytes) = (Vec::new(), 0.0, 0);
    let started = Instant::now();
    let is_over = || started.elapsed().as_secs_f64() > effort.pick(0.05, 0.3);
    while latencies.is_empty() || !is_over() {
        store.change(changed).await;
        wait_until_idle(pid);
        let used = Cpu::read(pid);
        // Unchanged scrapes are too short to read the CPU time of each.
        loop {
            let sent = Instant::now();
            bytes = connection.exchange(&request, |_| ()).await;
            latencies.push(sent.elapsed().as_secs_f64());
            if changed > 0 || is_over() {
                break;
            }
        }
        wait_until_idle(pid);
        cpu_seconds += Cpu::read(pid).since(used);
    }
    let cpu_seconds = cpu_seconds / latencies.len() as f64;
    Cost { seconds: Figure::from_iter(latencies).median(), cpu_seconds, bytes }
}

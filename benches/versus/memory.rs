//! Measures resident memory per stored series after successive workloads.

use std::time::Duration;

use crate::client::{Connection, Encoding, ReadBytes, scrape};
use crate::common::figure::Figure;
use crate::common::table::Table;
use crate::process::{Checks, Server, start_pushgateway, start_quorumgate};
use crate::servers::data_dir::DataDir;
use crate::servers::usage::{resident, wait_until_idle};
use crate::store::{self, Layout};
use crate::{Better, REPETITIONS, compared};

/// Longer than either server defers background work: persisting, garbage collection, releasing memory.
const IDLE_DELAY: Duration = Duration::from_secs(5);
/// Rounds of pushes and scrapes per stage.
const ROUNDS: usize = 10;
/// The workloads, in order.
const STAGES: [&str; 4] = [
    "after the first pushes",
    "then 1 % of the groups pushed ten times, gzip scrapes",
    "then all pushed ten times, gzip scrapes",
    "then plain scrapes",
];

pub(crate) fn table() -> Table {
    Table::new(
        "Resident bytes per stored series, excluding those of the empty process",
        &["quorumgate", "Pushgateway", "gain"],
    )
}

/// Adds the rows of a layout, unless it has too few series for a meaningful result.
pub(crate) async fn measure(table: &mut Table, layout: &Layout) {
    if layout.series() < 10_000 {
        return;
    }
    let mut stages = [(); STAGES.len()].map(|()| [Figure::default(), Figure::default()]);
    for _ in 0..REPETITIONS {
        // Use new processes each time, because a heap does not fully shrink.
        let dir = DataDir::new("memory");
        let servers =
            [start_quorumgate(dir.path(), &[]), start_pushgateway(dir.path(), Checks::Off)];
        for server in &servers {
            store::check_scrape(server).await;
            wait_until_idle(server.pid());
        }
        let empty = servers.each_ref().map(|server| resident(server.pid()));
        for (stage, figures) in stages.iter_mut().enumerate() {
            for server in &servers {
                run_stage(stage, server, layout).await;
            }
            record(figures, layout, &servers, empty);
        }
    }
    for (name, figures) in STAGES.iter().zip(stages) {
        table.row(format!("{}, {name}", layout.name), compared(figures, Better::Lower));
    }
}

async fn run_stage(stage: usize, server: &Server, layout: &Layout) {
    match stage {
        0 => layout.load(server).await,
        1 => push_and_scrape(server, layout, layout.groups.div_ceil(100), Encoding::Gzip).await,
        2 => push_and_scrape(server, layout, layout.groups, Encoding::Gzip).await,
        _ => push_and_scrape(server, layout, 0, Encoding::Plain).await,
    }
}

/// Alternates between pushing to `groups` groups and scraping.
async fn push_and_scrape(server: &Server, layout: &Layout, groups: usize, encoding: Encoding) {
    let mut connection = Connection::open(server.addr(), ReadBytes::LARGE).await;
    for version in 1..=ROUNDS {
        if groups > 0 {
            layout.push_groups(server, groups, version).await;
        }
        connection.send(&scrape(encoding)).await;
    }
}

/// Records the bytes per series once both servers are idle.
fn record(figures: &mut [Figure; 2], layout: &Layout, servers: &[Server; 2], empty: [f64; 2]) {
    std::thread::sleep(IDLE_DELAY);
    for (at, figure) in figures.iter_mut().enumerate() {
        wait_until_idle(servers[at].pid());
        let used = resident(servers[at].pid()) - empty[at];
        figure.add(used / layout.series() as f64);
    }
}

//! Measures the resident memory of the whole process after pushes and gzip scrapes.

use std::thread::JoinHandle;
use std::time::Duration;

use crate::common::figure::Figure;
use crate::common::payload::Body;
use crate::common::table::Table;
use crate::common::{Effort, MIB, is_row_selected, only_targets};
use crate::process::{Checks, start_pushgateway, start_quorumgate};
use crate::servers::data_dir::DataDir;
use crate::servers::targets::{Bounds, Targets};
use crate::servers::usage::resident;
use crate::store::Store;
use crate::{Better, compared, progress};

/// The name of each size, its series unless it has 20 groups, and its bounds.
const SIZES: [(&str, Option<usize>, Bounds); 3] = [
    ("20 groups", None, Bounds { required: 1.0, goal: 1.5 }),
    ("100k series", Some(100_000), Bounds { required: 2.5, goal: 4.0 }),
    ("1M series", Some(1_000_000), Bounds { required: 5.0, goal: 8.0 }),
];

pub(crate) async fn measure(effort: Effort, targets: &mut Targets) -> Table {
    let mut table = Table::new(
        "Resident MiB of the process, 5 s after rounds of pushes to all groups and a gzip scrape",
        &["quorumgate", "Pushgateway", "gain"],
    );
    let mut rows = Vec::new();
    for (size, series, bounds) in SIZES {
        for body in Body::realistic() {
            let name = format!("{size}, {}", body.name);
            let is_slow = series > Some(100_000);
            if !is_row_selected(&name) || (only_targets() && is_slow && body.name != "families") {
                continue;
            }
            progress(&format!("  {name}"));
            let groups = series.map_or(20, |series| series / effort.pick(100, 1) / body.series);
            let rounds = if is_slow { 2 } else { 3 };
            let mut readings = Vec::new();
            for is_ours in [true, false] {
                let dir = DataDir::new(&format!("memory-{}-{is_ours}", rows.len()));
                let server = if is_ours {
                    start_quorumgate(dir.path(), &[])
                } else {
                    start_pushgateway(dir.path(), Checks::Off)
                };
                let store = Store::fill(server, body, groups).await;
                store.verify().await;
                for _ in 1..rounds {
                    store.change(groups).await;
                    store.verify().await;
                }
                readings.push(read_later(store, dir, effort));
            }
            rows.push((name, bounds, readings));
        }
    }
    for (name, bounds, readings) in rows {
        let figures: Vec<Figure> = readings.into_iter().map(|it| it.join().unwrap()).collect();
        let [ours, theirs]: [Figure; 2] = figures.try_into().unwrap();
        targets.add("memory, Pushgateway / ours", &name, [&theirs, &ours], Some(bounds));
        table.row(name, compared([ours, theirs], Better::Lower));
    }
    table
}

/// Lets the server release memory in the background, then reads its resident size and stops it.
fn read_later(store: Store, dir: DataDir, effort: Effort) -> JoinHandle<Figure> {
    std::thread::spawn(move || {
        std::thread::sleep(Duration::from_secs(effort.pick(0, 5)));
        let mib = resident(store.server.pid()) / MIB;
        drop((store, dir));
        Figure::from_iter([mib])
    })
}

//! Measures leader stability and memory use under sustained load.

use std::time::Duration;

use crate::common::Effort;
use crate::common::figure::Figure;
use crate::common::table::{Cell, Table};
use crate::load::{Load, Target};
use crate::progress;
use crate::trio::Trio;

const CLIENTS: usize = 64;
const MIB: f64 = 1024.0 * 1024.0;

pub(crate) async fn measure(pair: &[Trio; 2], effort: Effort) -> Table {
    let mut table = Table::new(
        "Sustained load: 64 clients push 1 KiB to the leader for one minute",
        &["elections", "failed pushes", "pushes/s", "p99 ms", "MiB before", "MiB after"],
    );
    for (trio, name) in std::iter::zip(pair, ["quorumgate", "baseline"]) {
        progress(&format!("  {name}"));
        let (before, resident) = (trio.wait_for_leader().await, trio.resident());
        let duration = Duration::from_secs(effort.pick(5, 60));
        let load = Load { target: Target::Leader, clients: CLIENTS, bytes: 1024, duration };
        let pushed = load.run(trio).await;
        let elections = trio.wait_for_leader().await.term - before.term;
        let cells = [
            elections as f64,
            pushed.failed as f64,
            pushed.per_second,
            pushed.p99_ms,
            resident / MIB,
            trio.resident() / MIB,
        ];
        let cells = cells.map(|value| Cell::Measured(Figure::from_iter([value])));
        table.row(name, cells.to_vec());
    }
    table
}

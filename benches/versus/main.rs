//! Compares quorumgate with the Pushgateway, as real processes.
//!
//! Each result is the median of a few repetitions. The two servers alternate, so that background load
//! affects both. CPU time is the server's alone, including background work. The Pushgateway acknowledges
//! a push before it is on disk, quorumgate only afterwards. See `docs/performance.md`.
//!
//! Does nothing without `--bench`, which `cargo bench` passes; `--quick` is a smoke test. `--only=100k`
//! selects one store size, `--only=tls` the cost of TLS, and `--only=manners` that of misbehaving
//! clients. `QUORUMGATE_BIN` selects another binary.

#![expect(
    clippy::unwrap_used,
    clippy::panic,
    clippy::indexing_slicing,
    clippy::print_stdout,
    clippy::cast_precision_loss,
    clippy::cast_sign_loss,
    clippy::cast_possible_truncation,
    reason = "a benchmark panics on any error, prints its results and converts counts to floats"
)]

mod client;
mod durable;
mod memory;
mod misbehaving_clients;
mod process;
mod pushes;
mod scrapes;
mod store;
mod tls;

#[path = "../common/bare.rs"]
mod bare;

#[path = "../common/mod.rs"]
mod common;

#[path = "../servers/mod.rs"]
mod servers;

#[expect(dead_code, reason = "only tests/it uses all of it")]
#[path = "../../tests/support/mod.rs"]
mod support;

use common::table::{Cell, Table, write_json};
use common::{Effort, bench_dir, values};
use process::{Checks, find_pushgateway, start_pushgateway, start_quorumgate};
use servers::data_dir::DataDir;
use servers::machine;
use store::{LAYOUTS, Layout};

/// Repetitions of each measurement.
const REPETITIONS: usize = 3;

fn main() {
    let Some(effort) = Effort::from_args() else {
        println!("nothing measured: run `make bench`");
        return;
    };
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let about = machine::describe(effort, &format!("pushgateway {}", find_pushgateway().version()));
    println!("{}", machine::summary(&about));
    let tables = runtime.block_on(measure(effort));
    println!();
    tables.iter().for_each(Table::print);
    write_json(&bench_dir().join("versus.json"), &about, &tables);
}

async fn measure(effort: Effort) -> Vec<Table> {
    let mut pushes = pushes::table();
    let mut scrapes = scrapes::table();
    let mut memory = memory::table();
    let only = values("only");
    for layout in LAYOUTS {
        let skipped = effort == Effort::Quick && layout.series() > 10_000;
        if skipped || !(only.is_empty() || only.iter().any(|name| name == layout.name)) {
            continue;
        }
        progress(&format!("{} series stored", layout.name));
        measure_layout(layout, effort, [&mut pushes, &mut scrapes, &mut memory]).await;
    }
    let mut tables = vec![pushes, scrapes, memory];
    if only.is_empty() {
        progress("durable pushes");
        tables.extend(durable::measure(effort).await);
    }
    let is_wanted = |part| only.is_empty() || only.iter().any(|name| name == part);
    if is_wanted("tls") {
        progress("TLS");
        tables.push(tls::measure(effort).await);
    }
    if is_wanted("manners") {
        progress("misbehaving clients");
        tables.push(misbehaving_clients::measure(effort).await);
    }
    tables
}

async fn measure_layout(layout: &Layout, effort: Effort, tables: [&mut Table; 3]) {
    let [pushes, scrapes, memory] = tables;
    progress("  memory");
    memory::measure(memory, layout).await;
    let dir = DataDir::new("stored");
    let quorumgate = start_quorumgate(dir.path(), &[]);
    let unchecked = start_pushgateway(dir.path(), Checks::Off);
    for server in [&quorumgate, &unchecked] {
        store::check_scrape(server).await;
        layout.load(server).await;
    }
    progress("  scrapes");
    scrapes::measure(scrapes, layout, effort, [&quorumgate, &unchecked]).await;

    // Loading the Pushgateway with checks on takes minutes, but it reads its state file unchecked.
    process::stop(unchecked);
    let checked = start_pushgateway(dir.path(), Checks::On);
    layout.verify(&checked).await;
    progress("  pushes");
    pushes::measure(pushes, layout, effort, [&quorumgate, &checked]).await;
}

/// Three cells: the two values, and the factor by which quorumgate is better.
fn compared(pair: [common::figure::Figure; 2], better: Better) -> Vec<Cell> {
    let [ours, theirs] = pair.each_ref().map(common::figure::Figure::median);
    let ratio = match better {
        Better::Lower => theirs / ours,
        Better::Higher => ours / theirs,
    };
    let [ours, theirs] = pair;
    vec![Cell::Measured(ours), Cell::Measured(theirs), Cell::Ratio(ratio)]
}

/// Whether a lower or a higher value is better.
#[derive(Debug, Clone, Copy)]
enum Better {
    Lower,
    Higher,
}

/// Prints progress; a full run takes minutes.
fn progress(what: &str) {
    println!("... {what}");
}

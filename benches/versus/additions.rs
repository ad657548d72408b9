//! Compares additions with ordinary pushes of the same body, each to a replica of its own.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::client::{Connection, ReadBytes};
use crate::common::payload::{Body, GROUPS};
use crate::common::table::{Cell, Table};
use crate::common::{Effort, is_row_selected};
use crate::process::start_quorumgate;
use crate::servers::data_dir::DataDir;
use crate::servers::load::{Pushes, Turns, Until};
use crate::servers::request::{group_path, put};
use crate::servers::targets::{Bounds, Targets};
use crate::servers::usage::settle;
use crate::store::{Store, sample_value};
use crate::{REPETITIONS, progress};

pub(crate) const CLIENTS: usize = 64;
const BOUNDS: Bounds = Bounds { required: 1.5, goal: 1.2 };
/// The default of `--limits.series-per-added-family`.
const LARGE_FAMILY: usize = 10_000;

struct Case {
    name: String,
    body: Body,
    groups: usize,
    /// The series that the body's family has before the additions; 0 for none.
    stored_series: usize,
}

pub(crate) async fn measure(effort: Effort, targets: &mut Targets) -> Table {
    let mut table = Table::new(
        "Additions from 64 clients to one replica, beside ordinary pushes of the same body",
        &["increments/s", "pushes/s", "CPU us/increment", "CPU us/push", "CPU ratio"],
    );
    for case in cases(effort).into_iter().filter(|case| is_row_selected(&case.name)) {
        progress(&format!("  {}", case.name));
        let turns = run(&case, effort).await;
        let cpu = turns.each_ref().map(Turns::cpu_us);
        targets.add("CPU per increment / per push", &case.name, cpu.each_ref(), Some(BOUNDS));
        let ratio = Cell::Ratio(cpu[0].median() / cpu[1].median());
        let rates = turns.each_ref().map(|turns| turns.figure(|run| run.per_second));
        let cells = rates.into_iter().chain(cpu).map(Cell::Measured).chain([ratio]);
        table.row(case.name, cells.collect());
    }
    table
}

fn cases(effort: Effort) -> Vec<Case> {
    let body = Body::new("counter", &counters([LARGE_FAMILY / 2].into_iter(), 3));
    let counter = |name: &str, stored_series| Case {
        name: name.to_owned(),
        body: body.clone(),
        groups: 1,
        stored_series,
    };
    let groups = effort.pick(100, GROUPS);
    let spread = |name| Case {
        name: format!("{name}, {groups} groups"),
        body: Body::named(name).clone(),
        groups,
        stored_series: 0,
    };
    let hot = [counter("one hot series", 0), counter("one of 10,000 series", LARGE_FAMILY)];
    hot.into_iter().chain(["cron", "histograms", "families"].map(spread)).collect()
}

/// One family with these series.
pub(crate) fn counters(series: impl Iterator<Item = usize>, value: u32) -> String {
    let lines = series.map(|number| format!("calls_total{{route=\"/r{number:05}\"}} {value}\n"));
    std::iter::once("# TYPE calls_total counter\n".to_owned()).chain(lines).collect()
}

pub(crate) fn add_path(group: usize) -> String {
    format!("/add{}", group_path(group))
}

/// The turns of the additions, and those of the ordinary pushes.
async fn run(case: &Case, effort: Effort) -> [Turns; 2] {
    let dirs = ["added", "pushed"].map(DataDir::new);
    // `cron` and `families` have only gauges, which an addition would otherwise replace.
    let flags = ["--add.gauges=sum".to_owned()];
    let stores = dirs.each_ref().map(|dir| Store {
        server: start_quorumgate(dir.path(), &flags),
        pushes: Pushes::new(&case.body, case.groups),
    });
    if case.stored_series > 0 {
        let zeros = put(&add_path(0), counters(0..case.stored_series, 0).as_bytes());
        Connection::open(stores[0].server.addr(), ReadBytes::SMALL).await.send(&zeros).await;
    }
    let paths: [fn(usize) -> String; 2] = [add_path, group_path];
    for (store, path) in std::iter::zip(&stores, paths) {
        store.load_at(path, CLIENTS, Until::Pushes(case.groups)).await;
    }
    let pids = stores.each_ref().map(|store| vec![store.server.pid()]);
    // Long enough for the deferred writes of the state database.
    let pause = Duration::from_secs(effort.pick(0, 3));
    settle(&pids.concat(), pause).await;
    let until = Until::Seconds(effort.pick(0.1, 1.0));
    let load = async |at: usize| stores[at].load_at(paths[at], CLIENTS, until).await;
    let turns = Turns::take(pids, REPETITIONS, pause, load).await;
    verify_total(&stores[0], case).await;
    turns
}

/// Compares the sum of all stored samples with that of all added ones.
async fn verify_total(store: &Store, case: &Case) {
    let stored = store.scraped_values().await;
    assert_eq!(stored.len(), (case.groups * case.body.series).max(case.stored_series));
    // The same sequence again. A body has few variants, which their addresses identify.
    let (replay, mut variants) = (Pushes::new(&case.body, case.groups), BTreeMap::new());
    for (_, text) in (0..store.pushes.count()).map(|_| replay.take()) {
        variants.entry(text.as_ptr()).or_insert((text, 0.0)).1 += 1.0;
    }
    let sum = |text: &[u8]| -> f64 {
        let lines = std::str::from_utf8(text).unwrap().lines();
        lines.filter(|line| !line.starts_with('#')).map(sample_value).sum()
    };
    let added: f64 = variants.values().map(|(text, times)| sum(text) * times).sum();
    // Rounding errors are far below the value of one body.
    let (total, tolerance) = (stored.iter().sum::<f64>(), added / replay.count() as f64 / 100.0);
    assert!((total - added).abs() < tolerance, "the total is {total}, but {added} was added");
}

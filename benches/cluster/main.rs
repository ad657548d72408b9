//! Compares three quorumgate replicas with three etcd members, as real processes in alternating runs.
//!
//! Both are durable, on the same disk and over loopback, with their default timeouts. The clients run
//! in this process and share the CPUs. See `docs/performance.md`.
//!
//! Does nothing without `--bench`, which `cargo bench` passes; `--quick` is a smoke test. Options:
//! - `--only=reads,pushes,steady,failover,tls` selects parts, and `--rows=TEXT` rows of pushes and faults.
//! - `--rounds=50` sets the rounds per fault.
//! - `--gate=FLAG` passes a flag to the replicas, and `QUORUMGATE_BIN` selects their binary.
//! - `--beside=PATH` compares with another quorumgate instead of etcd; `--beside-gate=FLAG` is its flag.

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
mod etcd;
mod failover;
mod http;
mod load;
mod mutual_tls;
mod pushes;
mod reads;
mod steady;
mod trio;

#[expect(dead_code, reason = "this benchmark builds bodies of an exact size")]
#[path = "../common/mod.rs"]
mod common;

#[expect(dead_code, reason = "replicas never become idle")]
#[path = "../servers/mod.rs"]
mod servers;

#[expect(dead_code, reason = "only tests/it uses all of it")]
#[path = "../../tests/support/mod.rs"]
mod support;

use common::figure::Figure;
use common::table::{Cell, Table, write_json};
use common::{Effort, bench_dir, values};
use servers::machine;
use support::{deps, process};
use trio::{Program, Trio};

fn main() {
    let Some(effort) = Effort::from_args() else {
        println!("nothing measured: run `make bench-cluster`");
        return;
    };
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let path = process::program();
    let flags = values("gate");
    let baseline = (values("only") != ["tls"]).then(baseline_program);
    let about = machine::describe(effort, baseline.as_ref().map_or("itself", |(_, name)| name));
    println!("{}", machine::summary(&about));
    let mut tables = Vec::new();
    if let Some((baseline, _)) = baseline {
        let gate = Program::Quorumgate { path: path.clone(), flags: flags.clone() };
        tables = runtime.block_on(measure([gate, baseline], effort));
    }
    if is_selected("tls") {
        progress("mutual TLS");
        tables.push(runtime.block_on(mutual_tls::measure(&path, &flags, effort)));
    }
    println!();
    tables.iter().for_each(Table::print);
    write_json(&bench_dir().join("cluster.json"), &about, &tables);
}

/// The program to compare with, and its name.
fn baseline_program() -> (Program, String) {
    if let Some(path) = values("beside").pop() {
        let flags = values("beside-gate");
        let name = format!("{path} {}", flags.join(" "));
        return (Program::Quorumgate { path: path.into(), flags }, name);
    }
    let path = deps().join("etcd/usr/bin/etcd");
    assert!(path.exists(), "etcd is missing: run `make test-deps` first");
    let version = process::version(&path);
    (Program::Etcd { path }, format!("etcd {version}"))
}

fn is_selected(part: &str) -> bool {
    let only = values("only").join(",");
    only.is_empty() || only.split(',').any(|name| name == part)
}

async fn measure(programs: [Program; 2], effort: Effort) -> Vec<Table> {
    let [ours, theirs] = programs;
    let mut pair = [Trio::start(ours, "gate"), Trio::start(theirs, "beside")];
    let mut tables = Vec::new();
    // Reads run first, while nothing else is stored.
    if is_selected("reads") {
        progress("linearizable reads");
        tables.push(reads::measure(&pair, effort).await);
    }
    if is_selected("pushes") {
        progress("pushes");
        tables.push(pushes::measure(&pair, effort, &values("rows")).await);
    }
    if is_selected("steady") {
        progress("steady load");
        tables.push(steady::measure(&pair, effort).await);
    }
    if is_selected("failover") {
        progress("failover");
        tables.push(failover::measure(&mut pair, effort, &values("rows")).await);
    }
    tables
}

/// Whether a lower or a higher value is better.
#[derive(Debug, Clone, Copy)]
enum Better {
    Lower,
    Higher,
}

/// Three cells: the factor by which quorumgate is better, and the two values.
fn compared(pair: [Figure; 2], better: Better) -> Vec<Cell> {
    let [ours, theirs] = pair.each_ref().map(Figure::median);
    let ratio = match better {
        Better::Lower => theirs / ours,
        Better::Higher => ours / theirs,
    };
    let [ours, theirs] = pair.map(Cell::Measured);
    vec![Cell::Ratio(ratio), ours, theirs]
}

/// Prints progress; a full run takes half an hour.
fn progress(what: &str) {
    println!("... {what}");
}

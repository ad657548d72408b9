//! Compares three quorumgate replicas with three etcd members, as real processes in alternating runs.
//!
//! Both are durable, on the same disk and over loopback, with their default timeouts. The clients run
//! in this process and share the CPUs. See `docs/performance.md`.
//!
//! Does nothing without `--bench`, which `cargo bench` passes; `--quick` is a smoke test. Options:
//! - `--only=pushes,idle,reads,steady,failover,tls` selects parts, and `--rows=TEXT` rows.
//!   `--only=targets` runs what the table of targets needs from the first two.
//! - `--only=sizing` measures absolute figures per replica; it runs only when it is named.
//! - `--base=PATH` is the earlier quorumgate that idle CPU time is compared with.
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
mod failover;
mod http;
mod idle;
mod load;
mod mutual_tls;
mod pushes;
mod reads;
mod sizing;
mod steady;
mod trio;

#[path = "../common/mod.rs"]
mod common;

#[expect(dead_code, reason = "replicas never become idle")]
#[path = "../servers/mod.rs"]
mod servers;

#[expect(dead_code, reason = "only tests/it uses all of it")]
#[path = "../../tests/support/mod.rs"]
mod support;

use common::figure::Figure;
use common::table::{Cell, Table, report};
use common::{Effort, bench_dir, is_named, is_selected, only_targets, values};
use servers::machine;
use servers::targets::Targets;
use support::process;
use trio::Program;

fn main() {
    let Some(effort) = Effort::from_args() else {
        println!("nothing measured: run `make bench-cluster`");
        return;
    };
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let (baseline, name) = baseline_program();
    let about = machine::describe(effort, &name);
    println!("{}", machine::summary(&about));
    let tables = runtime.block_on(measure(baseline, effort));
    report(&bench_dir().join("cluster.json"), &about, &tables);
}

/// The program to compare with, and its name.
fn baseline_program() -> (Program, String) {
    if let Some(path) = values("beside").pop() {
        let flags = values("beside-gate");
        let name = format!("{path} {}", flags.join(" "));
        return (Program::Quorumgate { path: path.into(), flags }, name);
    }
    let path = servers::etcd::program();
    let version = process::version(&path);
    (Program::Etcd { path }, format!("etcd {version}"))
}

async fn measure(baseline: Program, effort: Effort) -> Vec<Table> {
    let (path, flags) = (process::program(), values("gate"));
    let programs = [Program::Quorumgate { path: path.clone(), flags: flags.clone() }, baseline];
    let (mut tables, mut targets) = (Vec::new(), Targets::default());
    if is_selected("pushes") || only_targets() {
        progress("pushes");
        tables.push(pushes::measure(&programs, effort, &mut targets).await);
    }
    if is_selected("idle") || only_targets() {
        progress("idle replicas");
        tables.push(idle::measure(&programs[0], effort, &mut targets).await);
    }
    if is_selected("reads") {
        progress("linearizable reads");
        tables.push(reads::measure(&programs, effort).await);
    }
    if is_selected("steady") {
        progress("steady load");
        tables.push(steady::measure(&programs, effort).await);
    }
    if is_selected("failover") {
        progress("failover");
        tables.push(failover::measure(&programs, effort).await);
    }
    if is_selected("tls") {
        progress("mutual TLS");
        tables.push(mutual_tls::measure(&path, &flags, effort).await);
    }
    if is_named("sizing") {
        progress("sizing");
        tables.push(sizing::measure(&programs[0], effort).await);
    }
    tables.push(targets.table());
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

//! Microbenchmarks of parsing, preparing and applying pushes, and of rendering scrapes.
//!
//! One thread, no disk, no network. Each result is the median of a few repetitions. Does nothing without
//! `--bench`, which `cargo bench` passes; `--quick` is a smoke test. `--only="text, gzip"` renders only
//! this encoding, and `--only=deadlines` measures only expiry.

#![expect(
    clippy::unwrap_used,
    clippy::indexing_slicing,
    clippy::print_stdout,
    clippy::cast_precision_loss,
    reason = "a benchmark panics on any error, prints its results and converts counts to floats"
)]

mod apply;
mod deadlines;
mod parse;
mod render;
mod state;
mod timing;

#[path = "../common/mod.rs"]
mod common;

use common::table::{Table, write_json};
use common::{Effort, bench_dir};

// The binary's allocator, so that allocations cost the same here.
#[cfg(feature = "jemalloc")]
#[global_allocator]
static ALLOCATOR: tikv_jemallocator::Jemalloc = tikv_jemallocator::Jemalloc;

fn main() {
    let Some(effort) = Effort::from_args() else {
        println!("nothing measured: run `make bench`");
        return;
    };
    if common::values("only") == ["deadlines"] {
        return deadlines::measure(effort).print();
    }
    if !common::values("only").is_empty() {
        return render::measure(effort).print();
    }
    let tables = [
        parse::measure(effort),
        apply::measure(effort),
        render::measure(effort),
        deadlines::measure(effort),
    ];
    tables.iter().for_each(Table::print);
    let about = serde_json::json!({ "effort": format!("{effort:?}").to_lowercase() });
    write_json(&bench_dir().join("isolated.json"), &about, &tables);
}

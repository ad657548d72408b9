//! Counts the bytes that the state machine allocates for the baseline of a counter, in this process.

use quorumgate::harness::state::{Change, State};

use crate::additions::counters;
use crate::common::Effort;
use crate::common::figure::Figure;
use crate::common::table::{Cell, Table};
use crate::peak_memory;
use crate::servers::targets::{Bounds, Targets};

const BOUNDS: Bounds = Bounds { required: 150.0, goal: 100.0 };

pub(crate) fn measure(effort: Effort, targets: &mut Targets) -> Table {
    let mut table = Table::new(
        "Allocated bytes of the state machine, beyond those after as many pushes by one writer",
        &["per baseline"],
    );
    for series in [1, 2, 10, 100] {
        let pushes = effort.pick(10_000, 100_000) / series;
        let bytes = retained(series, pushes, pushes) - retained(series, pushes, 1);
        let [bytes, count] =
            [bytes, (pushes - 1) * series].map(|it| Figure::from_iter([it as f64]));
        let name = format!("{series} per writer");
        targets.add("bytes / baselines of counters", &name, [&bytes, &count], Some(BOUNDS));
        table.row(name, vec![Cell::Measured(bytes.scaled(count.median().recip()))]);
    }
    table
}

/// The size of a store after these pushes. Its totals and its deduplication window do not depend on
/// the number of writers.
fn retained(series: usize, pushes: usize, writers: usize) -> usize {
    let text = counters(0..series, 3);
    let (_state, usage) = peak_memory::measure(|| {
        let mut state = State::default();
        for push in 1..=pushes as u64 {
            let change =
                Change::sum(&[("job", "functions")], text.as_bytes(), push % writers as u64);
            let entry = state.entry(change);
            state.apply(&entry);
            state.discard_dirty();
        }
        state
    });
    usage.retained
}

//! Counts the bytes that the state machine allocates for the baseline of a counter, in this process.

use quorumgate::exposition::{ParseRules, parse_text};
use quorumgate::group::{
    AddLimits, AddMode, AddOptions, Batch, GroupStore, GroupingKey, Mutation, Outcome, PushRules,
    RequestId, StateLimits, prepare_addition,
};
use quorumgate::harness::bench::from_writer;
use quorumgate::limits::Limits;
use quorumgate::time::clock::UnixNanos;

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
    let (text, limits) = (counters(0..series, 3), Limits::default());
    let families = parse_text(text.as_bytes(), &ParseRules::new(&limits, false)).unwrap();
    let key = GroupingKey::new([("job".to_owned(), "functions".to_owned())]);
    let options =
        AddOptions { mode: AddMode::Add, sum_gauges: false, limits: AddLimits::default() };
    let rules = PushRules { labels_max: limits.labels_per_series, own: &[] };
    let addition = prepare_addition(key, families, &options, &rules);
    let (_store, usage) = peak_memory::measure(|| {
        let mut store = GroupStore::new([7; 16]);
        for index in 1..=pushes as u64 {
            let id = RequestId(u128::from(index).to_le_bytes());
            let change = from_writer(addition.clone(), index % writers as u64);
            let at = UnixNanos(index.cast_signed());
            let batch = Batch::new(at, StateLimits::default(), vec![Mutation { id, change }]);
            assert_eq!(store.apply(index, &batch), [Outcome::Applied]);
            drop(store.take_dirty());
        }
        store
    });
    usage.retained
}

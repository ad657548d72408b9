//! Measures expiry and selector entries in a state machine in which every group has a TTL.

use std::time::Duration;

use crate::common::Effort;
use crate::common::table::{Cell, Table};
use crate::state::{Change, State, push_text};
use crate::timing::{measure as repeat, timed};

fn push(group: usize) -> Change {
    push_text(b"", group).with_ttl(Duration::from_hours(1))
}

fn apply(state: &mut State, change: Change) -> Duration {
    let entry = state.entry(change);
    let elapsed = timed(|| state.apply(&entry));
    state.discard_dirty();
    elapsed
}

pub(crate) fn measure(effort: Effort) -> Table {
    let columns = ["none due, us", "one expires, us", "vs first row", "selector, ms"];
    let mut table = Table::new("Applying an entry when every group has a TTL", &columns);
    let (mut state, mut fresh, mut first) = (State::default(), 0.., None);
    for groups in [1000, effort.pick(10_000, 1_000_000)] {
        while state.group_count() < groups {
            apply(&mut state, push(fresh.next().unwrap()));
        }
        let idle = repeat(effort, || apply(&mut state, Change::expire_one(0)));
        let one = repeat(effort, || {
            apply(&mut state, push(fresh.next().unwrap()));
            apply(&mut state, Change::expire_one(i64::MAX))
        });
        let selection = state.deletion(r#"{instance=~".*none.*"}"#);
        let scan = repeat(effort, || apply(&mut state, selection.clone()));
        assert_eq!(state.group_count(), groups);
        let ratio = one.median() / *first.get_or_insert_with(|| one.median());
        let [idle, one, scan] =
            [idle.scaled(1e6), one.scaled(1e6), scan.scaled(1e3)].map(Cell::Measured);
        table.row(format!("{groups} groups"), vec![idle, one, Cell::Ratio(ratio), scan]);
    }
    table
}

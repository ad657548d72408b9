//! Measures applying a push to the state machine at different state sizes.

use crate::common::Effort;
use crate::common::payload::{Body, GROUPS};
use crate::common::table::{Cell, Table};
use crate::state::{State, push, with_groups};
use crate::timing::{measure as repeat, timed};

pub(crate) fn measure(effort: Effort) -> Table {
    let columns = ["us", "ns/series", "vs 1 group"];
    let mut table = Table::new("Applying a push that replaces or creates its group", &columns);
    let many = effort.pick(100, GROUPS);
    for body in Body::realistic() {
        let mut first = None;
        for (groups, is_new) in [(1, false), (many, false), (many, true)] {
            let mut state = with_groups(body, groups);
            let mut next = groups..;
            let seconds = repeat(effort, || {
                let at = next.next().unwrap();
                if is_new && at.is_multiple_of(groups) {
                    state = State::default();
                }
                let entry = state.entry(push(body, at % groups, at / groups));
                let elapsed = timed(|| state.apply(&entry));
                state.discard_dirty();
                elapsed
            });
            let ratio = seconds.median() / *first.get_or_insert_with(|| seconds.median());
            let case = if is_new { "new groups".to_owned() } else { format!("{groups} stored") };
            table.row(
                format!("{}, {case}", body.name),
                vec![
                    Cell::Measured(seconds.scaled(1e6)),
                    Cell::Measured(seconds.scaled(1e9 / body.series as f64)),
                    Cell::Ratio(ratio),
                ],
            );
        }
    }
    table
}

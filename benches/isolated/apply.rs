//! Measures applying a push to the state machine at different state sizes.

use crate::common::Effort;
use crate::common::payload::GROUP_SERIES;
use crate::common::table::{Cell, Table};
use crate::state::{State, push};
use crate::timing::{measure as repeat, timed};

/// Versions of the pushed group, so that consecutive pushes differ.
const VERSIONS: usize = 8;

pub(crate) fn measure(effort: Effort) -> Table {
    let columns = ["us", "ns/series", "vs empty store"];
    let mut table = Table::new("Applying a push of 100 series that replaces its group", &columns);
    let mut empty = None;
    for groups in [0, 10, 100, 1000] {
        let mut state = State::with_groups(groups);
        state.discard_dirty();
        // Replace a group in the middle, or the only one.
        let changes: Vec<_> = (0..VERSIONS).map(|version| push(groups / 2, version)).collect();
        let mut next = changes.iter().cycle();
        let seconds = repeat(effort, || {
            let batch = state.batch(next.next().unwrap().clone());
            let elapsed = timed(|| state.apply(&batch));
            state.discard_dirty();
            elapsed
        });
        let empty = *empty.get_or_insert_with(|| seconds.median());
        let ratio = seconds.median() / empty;
        table.row(
            format!("{} series stored", groups * GROUP_SERIES),
            vec![
                Cell::Measured(seconds.scaled(1e6)),
                Cell::Measured(seconds.scaled(1e9 / GROUP_SERIES as f64)),
                Cell::Ratio(ratio),
            ],
        );
    }
    table
}

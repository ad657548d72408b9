//! Measures rendering a scrape, depending on how many groups have changed.

use std::time::Duration;

use crate::common::figure::Figure;
use crate::common::payload::{Body, GROUPS};
use crate::common::table::{Cell, Table};
use crate::common::{Effort, MIB, is_row_selected};
use crate::state::{State, push, with_groups};
use crate::timing::{measure as repeat, timed};

/// Row name, `Accept` header, and whether to compress with gzip.
const ENCODINGS: [(&str, &str, bool); 3] = [
    ("text", "text/plain;version=0.0.4", false),
    ("text, gzip", "text/plain;version=0.0.4", true),
    (
        "protobuf",
        "application/vnd.google.protobuf;proto=io.prometheus.client.MetricFamily;encoding=delimited",
        false,
    ),
];

pub(crate) fn measure(effort: Effort) -> Table {
    let columns = ["ms", "ns/series", "MiB", "gain vs full"];
    let mut table = Table::new("Rendering a scrape of 1000 groups (--quick: 100 groups)", &columns);
    let groups = effort.pick(100, GROUPS);
    let cases = Body::realistic().iter().flat_map(|body| ENCODINGS.map(|it| (body, it)));
    for (body, (encoding, accept, gzip)) in cases {
        let name = format!("{}, {encoding}", body.name);
        if !is_row_selected(&name) {
            continue;
        }
        let state = with_groups(body, groups);
        let mut fixture = Fixture { body, state, accept, gzip, version: 0, bytes: 0 };
        let changes = [("full", groups), ("1 % of groups changed", groups / 100), ("unchanged", 0)];
        let mut full: Option<f64> = None;
        for (what, changed) in changes {
            let seconds = repeat(effort, || fixture.render_after(changed));
            let full = *full.get_or_insert_with(|| seconds.median());
            table.row(format!("{name}, {what}"), fixture.cells(&seconds, full));
        }
        let copied = repeat(effort, || fixture.copy());
        table.row(format!("{name}, copying the body"), fixture.cells(&copied, full.unwrap()));
    }
    table
}

/// A state that is scraped repeatedly in one format.
struct Fixture {
    body: &'static Body,
    state: State,
    accept: &'static str,
    gzip: bool,
    version: usize,
    /// The size of the last scrape.
    bytes: usize,
}

impl Fixture {
    /// Pushes to `changed` evenly spread groups, then times a scrape.
    fn render_after(&mut self, changed: usize) -> Duration {
        self.version += 1;
        let groups = usize::try_from(self.state.group_count()).unwrap();
        for at in 0..changed {
            let group = at * groups / changed;
            let entry = self.state.entry(push(self.body, group, self.version));
            self.state.apply(&entry);
        }
        self.state.discard_dirty();
        let mut bytes = 0;
        let elapsed = timed(|| {
            let exposition = self.state.scrape(self.accept, self.gzip);
            bytes = exposition.bytes();
            exposition
        });
        self.bytes = bytes;
        elapsed
    }

    /// Times one copy of the body, a lower bound for sending it.
    fn copy(&self) -> Duration {
        let exposition = self.state.scrape(self.accept, self.gzip);
        timed(|| exposition.to_vec())
    }

    fn cells(&self, seconds: &Figure, full: f64) -> Vec<Cell> {
        let groups = self.state.group_count() as f64;
        let series = groups * self.body.series as f64;
        vec![
            Cell::Measured(seconds.scaled(1e3)),
            Cell::Measured(seconds.scaled(1e9 / series)),
            Cell::Measured(Figure::from_iter([self.bytes as f64 / MIB])),
            Cell::Ratio(full / seconds.median()),
        ]
    }
}

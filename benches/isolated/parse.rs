//! Measures parsing and validating a push, and encoding and decoding its log entry.

use quorumgate::harness::state::{Entry, to_protobuf};

use crate::common::figure::Figure;
use crate::common::payload::{Body, JOB, instance};
use crate::common::table::{Cell, Table};
use crate::common::{Effort, MIB};
use crate::state::{Change, State, push, push_text};
use crate::timing::{measure as repeat, timed};

pub(crate) fn measure(effort: Effort) -> Table {
    let columns = ["us", "ns/series", "MiB/s"];
    let mut table = Table::new("From the body of a push to a log entry", &columns);
    let large = Body::ten_families("10x1000", 10_000);
    for body in Body::realistic().iter().chain([&large]) {
        let mut add = |step: &str, seconds: Figure, bytes: usize| {
            table.row(format!("{}, {step}", body.name), row(&seconds, body.series, bytes));
        };
        let mut groups = 0..;
        let parse = repeat(effort, || {
            let text = body.text(groups.next().unwrap(), 0);
            timed(|| push_text(&text, 0))
        });
        let text = body.text(0, 0);
        add("parse and check text", parse, text.len());

        let (message, instance) = (to_protobuf(&text), instance(0));
        let labels = [("job", JOB), ("instance", &*instance)];
        let parse = repeat(effort, || timed(|| Change::protobuf_push(&labels, &message)));
        add("parse and check protobuf", parse, message.len());

        let entry = State::default().entry(push(body, 0, 0));
        let encoded = entry.encode();
        add("encode the entry", repeat(effort, || timed(|| entry.encode())), encoded.len());
        let decode = repeat(effort, || timed(|| Entry::decode(encoded.clone())));
        add("decode the entry", decode, encoded.len());
    }
    table
}

fn row(seconds: &Figure, series: usize, bytes: usize) -> Vec<Cell> {
    let per_second = bytes as f64 / MIB / seconds.median();
    vec![
        Cell::Measured(seconds.scaled(1e6)),
        Cell::Measured(seconds.scaled(1e9 / series as f64)),
        Cell::Measured(Figure::from_iter([per_second])),
    ]
}

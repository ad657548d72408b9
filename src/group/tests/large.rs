//! A state with large groups and writers, and changes of every kind to it.

use std::time::Duration;

use proptest::prelude::*;

use super::additions::{add, set, ttl};
use super::writers::sum;
use super::*;
use crate::group::{Deletion, Schedule, Selection, Selector};

/// Each has this many metrics, series per metric, and bytes per label.
const GROUPS: [(&str, [usize; 3]); 4] = [
    ("names", [8000, 1, 1]),
    ("series", [1, 30_000, 1]),
    ("labels", [20, 100, 1000]),
    ("small/i=7", [5, 1, 1]),
];

fn body([metrics, series, bytes]: [usize; 3], first: [usize; 2], value: u64) -> String {
    let metric = |name| {
        let line = |n| format!("m{name}{{n=\"{n:0bytes$}\"}} {value}\n");
        format!(
            "# TYPE m{name} counter\n{}",
            (first[1]..first[1] + series).map(line).collect::<String>()
        )
    };
    (first[0]..first[0] + metrics).map(metric).collect()
}

/// Pushes every large shape once, and sums it by two writers.
pub(crate) fn large_groups() -> impl Iterator<Item = Change> {
    GROUPS.into_iter().flat_map(|(path, size)| {
        let (body, summed) = (body(size, [0, 0], 1), format!("summed-{path}"));
        [put(path, &body).scheduled(ttl(9)), sum(&summed, 1, &body), sum(&summed, 2, &body)]
    })
}

/// The large groups beside many small ones.
pub(crate) fn store() -> GroupStore {
    let small = (0..8000).map(|n| put(&format!("small/i={n}"), &body([5, 1, 1], [n % 50, 0], 1)));
    // Fewer than ten groups are checked after each change, which is slow.
    let mut store = Fixture::with(small.chain(large_groups())).store;
    drop(store.take_dirty());
    store
}

/// A change, in a form that is short enough to print.
#[derive(Debug, Clone)]
pub(crate) struct Recipe {
    kind: &'static str,
    group: usize,
    is_summed: bool,
    /// Whether the body has all metrics and all series of the group, or one of each.
    is_whole: [bool; 2],
    /// Whether those names and labels are new.
    is_new: [bool; 2],
}

pub(crate) fn changes() -> impl Strategy<Value = Recipe> {
    let kinds =
        "put post import add set sum new-writer fail expect delete select expire evict wipe";
    let kind = prop::sample::select(kinds.split(' ').collect::<Vec<_>>());
    (kind, 0..GROUPS.len(), any::<(bool, [bool; 2], [bool; 2])>()).prop_map(
        |(kind, group, (is_summed, is_whole, is_new))| Recipe {
            kind,
            group,
            is_summed,
            is_whole,
            is_new,
        },
    )
}

impl Recipe {
    pub(crate) fn build(&self) -> Change {
        let (path, [metrics, series, bytes]) = GROUPS[self.group];
        let path = &format!("{}{path}", if self.is_summed { "summed-" } else { "" });
        let part = |at: usize, all| if self.is_whole[at] { all } else { 1 };
        let first = self.is_new.map(|it| usize::from(it) * 100_000);
        // The larger value takes more bytes.
        let body = &body([part(0, metrics), part(1, series), bytes], first, 1 << 40);
        let until = UnixNanos(1 << 50);
        match self.kind {
            "put" => put(path, body),
            "post" => post(path, body),
            "import" => put(path, body).into_import(true, self.is_summed),
            "add" => add(path, body),
            "set" => set(path, body),
            "sum" => sum(path, 1, body),
            "new-writer" => sum(path, 3, body),
            "fail" => {
                Change::FailedPush { key: key(path), reason: "bad".to_owned(), schedule: None }
            }
            "expect" => post(path, body).scheduled(Schedule {
                expect_every: Some(Duration::from_secs(1)),
                ..Schedule::default()
            }),
            "delete" => delete(path),
            "select" => {
                let text = ["i=~'.*1'", "job=~'summed.*'"][usize::from(self.is_summed)];
                let selection =
                    Selection { selectors: Selector::parse_all(&[text]).unwrap(), before: None };
                Change::DeleteGroups(
                    Deletion::new(selection, &GroupStore::new([0; 16]).view()).into(),
                )
            }
            "expire" => Change::Expire { until, most: 1000 },
            "evict" => Change::EvictWriters { until, most: 4000 },
            _ => Change::Wipe,
        }
    }
}

//! A request takes effect at most once, however often it is retried: a replaced value never
//! reappears. (Applying it twice in a row changes the push time, which `push_times` detects.)

use std::collections::BTreeSet;

use super::Finding;
use super::case::{Case, Read};
use crate::history::Family;

pub(super) const NAME: &str = "at_most_once";

pub(super) fn check(case: &Case<'_>) -> Finding {
    let mut previous: BTreeSet<(u64, &Family)> = BTreeSet::new();
    let mut replaced: BTreeSet<(u64, &Family)> = BTreeSet::new();
    for read in &case.reads {
        let current = values(read);
        replaced.extend(previous.difference(&current));
        if let Some((value, family)) = current.iter().find(|value| replaced.contains(value)) {
            let writer = case
                .writer(*value)
                .map(|writer| format!("{}, sent {} times", writer.op.name(), writer.attempts));
            let writer = writer.unwrap_or_default();
            return Finding::Fail(format!(
                "{family}={value} reappears in {} after it was replaced: {writer}",
                read.op.name()
            ));
        }
        previous = current;
    }
    Finding::Pass
}

fn values<'a>(read: &Read<'a>) -> BTreeSet<(u64, &'a Family)> {
    let cells = read.scraped.groups.values().flat_map(|previous| &previous.cells);
    cells.map(|(family, cell)| (cell.value, family)).collect()
}

//! Compares the searching checkers with a brute-force oracle on small valid and invalid histories.

use std::collections::BTreeMap;
use std::sync::Arc;

use proptest::prelude::*;

use super::{Count, Failed, check_property, verdict_of};
use crate::checkers::{Evidence, Finding};
use crate::history::{
    Action, Cell, Cells, Group, History, LogPosition, Op, OpError, Outcome, ScrapeContents,
    ScrapedGroup,
};

const CASES: u32 = 400;

#[derive(Debug, Clone)]
struct Sketch {
    /// For each write: kind, invocation time, duration, and whether its outcome is unknown.
    changes: Vec<(u8, u64, u64, bool)>,
    /// For each read: invocation time, duration, and how many writes of a shuffled order it sees.
    reads: Vec<(u64, u64, usize)>,
    order: Vec<u64>,
}

fn sketches(kinds: u8) -> impl Strategy<Value = Sketch> {
    let change = (0..kinds, 0_u64..40, 1_u64..20, proptest::bool::weighted(0.15));
    let read = (0_u64..50, 1_u64..15, 0_usize..6);
    let order = proptest::collection::vec(0_u64..30, 5);
    (proptest::collection::vec(change, 1..6), proptest::collection::vec(read, 1..5), order)
        .prop_map(|(changes, reads, order)| Sketch { changes, reads, order })
}

fn group() -> Group {
    Arc::from("g")
}

/// Builds a sketch's history. Reads see the writes in roughly their invocation order, which may or may
/// not respect real time.
fn history(sketch: &Sketch) -> History {
    let cells = |value: u64, families: &[&str]| -> Cells {
        let cell = Cell { value, series: 1 };
        families.iter().map(|family| (Arc::from(*family), cell)).collect()
    };
    let mut ops = Vec::new();
    for (number, (kind, called, length, unknown)) in sketch.changes.iter().enumerate() {
        let value = number as u64 + 1;
        let action = match kind {
            0 => Action::Put { group: group(), cells: cells(value, &["a", "b"]) },
            1 => Action::Post { group: group(), cells: cells(value, &["a"]) },
            2 => Action::Delete { group: group() },
            3 => Action::Post { group: group(), cells: cells(value, &["b"]) },
            4 => Action::Put { group: group(), cells: cells(value, &["a"]) },
            _ => Action::Inconsistent { group: group() },
        };
        ops.push(op(number as u64, *called, called + length, action, *unknown));
    }
    let mut order: Vec<usize> = (0..ops.len()).collect();
    let late = |at: &usize| {
        ops.get(*at).map_or(0, |op| op.called) + sketch.order.get(*at).copied().unwrap_or(0)
    };
    order.sort_by_key(late);
    let mut states = vec![None];
    for at in order {
        if let Some(op) = ops.get(at) {
            let next = after(states.last().and_then(Option::as_ref), &op.action);
            states.push(next);
        }
    }
    for (number, (called, length, steps)) in sketch.reads.iter().enumerate() {
        let mut read = op(100 + number as u64, *called, called + length, Action::Scrape, false);
        let state: Option<Cells> = states.get(*steps % states.len()).cloned().flatten();
        let shown = state.map(|cells| (group(), ScrapedGroup { cells, ..ScrapedGroup::default() }));
        let groups: BTreeMap<Group, ScrapedGroup> = shown.into_iter().collect();
        read.scraped = Some(Arc::new(ScrapeContents { groups, ..ScrapeContents::default() }));
        ops.push(read);
    }
    History { ops, ..History::default() }
}

fn op(id: u64, called: u64, returned: u64, action: Action, unknown: bool) -> Op {
    let outcome = if unknown {
        Outcome::Unknown(OpError { status: None, detail: String::new() })
    } else {
        Outcome::Ok(LogPosition::new(0, 1, "a"))
    };
    let replica = "a".to_owned();
    let (client, key, scraped, last) = (id, None, None, false);
    Op { id, client, replica, called, returned, action, key, outcome, scraped, last }
}

/// An independent, minimal copy of the model.
fn after(state: Option<&Cells>, action: &Action) -> Option<Cells> {
    let mut now = state.cloned();
    match action {
        Action::Put { cells, .. } => now = Some(cells.clone()),
        Action::Post { cells, .. } => now.get_or_insert_default().extend(cells.clone()),
        Action::Delete { .. } | Action::Wipe => now = None,
        Action::Inconsistent { .. } => drop(now.get_or_insert_default()),
        Action::Add { .. } | Action::Sum(_) | Action::Scrape => {}
    }
    now
}

/// Whether some order of all ok operations and a subset of the indeterminate ones explains the reads.
fn explains(left: &[&Op], state: Option<&Cells>) -> bool {
    let ends = |op: &&&Op| if op.position().is_some() { op.returned } else { u64::MAX };
    let first_end = left.iter().map(|op| ends(&op)).min().unwrap_or(u64::MAX);
    if first_end == u64::MAX {
        return true;
    }
    left.iter().enumerate().filter(|(_, op)| op.called <= first_end).any(|(at, op)| {
        if let Some((_, scraped)) = op.read()
            && scraped.groups.get(&group()).map(|shown| &shown.cells) != state
        {
            return false;
        }
        let mut rest = left.to_vec();
        rest.remove(at);
        explains(&rest, after(state, &op.action).as_ref())
    })
}

fn compare(kinds: u8, checker: &'static str) -> Result<(), Failed> {
    let (legal, illegal) = (Count::default(), Count::default());
    check_property(CASES, &sketches(kinds), |sketch| {
        let history = history(sketch);
        let right = explains(&history.ops.iter().collect::<Vec<_>>(), None);
        let found = verdict_of(&history, &Evidence::default(), checker);
        match (&found, right) {
            (Finding::Skipped(_), _) => {}
            (Finding::Pass, true) => legal.add(),
            (Finding::Fail(_), false) => illegal.add(),
            _ => return Err(format!("{checker} returned {found:?}, the oracle {right}")),
        }
        Ok(())
    })?;
    if legal.get() < CASES / 20 || illegal.get() < CASES / 20 {
        let (legal, illegal) = (legal.get(), illegal.get());
        return Err(format!("{legal} legal and {illegal} illegal histories are too few"));
    }
    Ok(())
}

pub(super) fn search() -> Result<(), Failed> {
    compare(6, "linearizable")
}

pub(super) fn zones() -> Result<(), Failed> {
    compare(1, "zones")
}

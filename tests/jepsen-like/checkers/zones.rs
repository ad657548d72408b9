//! Checks the linearizability of groups that are only ever fully replaced with unique values, using
//! the zones of Gibbons and Korach. Exact, O(n log n), and ignores the reported log indexes.
//!
//! All operations on one value must be consecutive. If the first of them completes before the last is
//! invoked, the value has a forward zone, throughout which it was current. Otherwise it has a
//! backward zone, and was current at some point within it.

use std::collections::BTreeMap;

use super::case::Case;
use super::{Checked, Finding};
use crate::history::{Action, Cells, Group, Op, Request};

pub(super) const NAME: &str = "zones";

pub(super) fn check(case: &Case<'_>) -> Finding {
    let (mut checked, mut groups) = (0, 0);
    for group in case.groups() {
        let changes = case.writes(group);
        groups += 1;
        if !is_register(&changes) {
            continue;
        }
        checked += 1;
        if let Checked::Bad(text) = check_group(case, group, &changes) {
            return Finding::Fail(format!("group {group}: {text}"));
        }
    }
    if checked == 0 {
        return Finding::Skipped(format!("none of {groups} groups has PUTs only"));
    }
    Finding::Pass
}

/// Whether every write is a PUT of the same families.
pub(super) fn is_register(changes: &[&Request<'_>]) -> bool {
    let mut families = changes.iter().map(|change| match change.action() {
        Action::Put { cells, .. } => Some(cells.keys().collect::<Vec<_>>()),
        _ => None,
    });
    let Some(first) = families.next() else { return false };
    first.is_some() && families.all(|other| other == first)
}

/// A register operation and its interval on an axis (real time or log index). The axis starts at 1,
/// and the interval of an indeterminate write never ends.
pub(super) struct Access<'a> {
    pub(super) op: &'a Op,
    /// The state that it sets or shows.
    pub(super) state: Option<&'a Cells>,
    pub(super) from: u64,
    pub(super) to: u64,
}

/// The interval between the first completion and the last invocation of the operations on one value.
#[derive(Clone, Copy)]
struct Zone {
    /// The value; `None` is the initial state, written at 0.
    value: Option<u64>,
    first_return: u64,
    last_call: u64,
    written: u64,
}

impl Zone {
    fn is_forward(&self) -> bool {
        self.first_return < self.last_call
    }
}

fn check_group(case: &Case<'_>, group: &Group, changes: &[&Request<'_>]) -> Checked {
    let puts = changes.iter().map(|change| Access {
        op: change.op,
        state: change.action().cells(),
        from: change.called + 1,
        to: change.returned.saturating_add(1),
    });
    let reads = case.reads.iter().map(|read| Access {
        op: read.op,
        state: read.state(group),
        from: read.op.called + 1,
        to: read.op.returned + 1,
    });
    decide(puts, reads, |at| format!("{} ms", at / 1_000_000))
}

/// Checks for an order in which each read returns the preceding PUT. `label` formats an axis point.
pub(super) fn decide<'a>(
    puts: impl Iterator<Item = Access<'a>>,
    reads: impl Iterator<Item = Access<'a>>,
    label: impl Fn(u64) -> String,
) -> Checked {
    let start = Zone { value: None, first_return: 0, last_call: 0, written: 0 };
    let mut zones = BTreeMap::from([(None, start)]);
    for put in puts {
        let value = put.state.and_then(value_of);
        let zone = Zone { value, first_return: put.to, last_call: put.from, written: put.from };
        zones.insert(value, zone);
    }
    for read in reads {
        let value = read.state.map(value_of);
        let Some(zone) = zones.get_mut(&value.flatten()).filter(|_| value != Some(None)) else {
            return Checked::Bad(format!("{} shows a value that was never pushed", read.op.name()));
        };
        zone.first_return = zone.first_return.min(read.to);
        zone.last_call = zone.last_call.max(read.from);
        if read.to < zone.written {
            return Checked::Bad(format!("{} shows a value that was pushed later", read.op.name()));
        }
    }
    // Ignore indeterminate writes that no read saw.
    zones.retain(|_, zone| zone.first_return != u64::MAX);
    overlaps(&zones.into_values().collect::<Vec<_>>(), label)
}

/// The value of all families, if they have the same.
fn value_of(cells: &Cells) -> Option<u64> {
    let mut values = cells.values().map(|cell| cell.value);
    let first = values.next()?;
    values.all(|value| value == first).then_some(first)
}

fn overlaps(zones: &[Zone], label: impl Fn(u64) -> String) -> Checked {
    let mut forward: Vec<&Zone> = zones.iter().filter(|zone| zone.is_forward()).collect();
    forward.sort_by_key(|zone| zone.first_return);
    for (one, next) in forward.iter().zip(forward.iter().skip(1)) {
        if next.first_return < one.last_call {
            return Checked::Bad(format!(
                "{} and {} were both the value at {}",
                format_value(one.value),
                format_value(next.value),
                label(next.first_return)
            ));
        }
    }
    for zone in zones.iter().filter(|zone| !zone.is_forward()) {
        // The last forward zone that begins before this backward one.
        let before = forward.partition_point(|other| other.first_return < zone.last_call);
        let around = before.checked_sub(1).and_then(|at| forward.get(at));
        if let Some(around) = around.filter(|around| zone.first_return < around.last_call) {
            return Checked::Bad(format!(
                "{} was set from {} to {}, while {} was the value throughout",
                format_value(zone.value),
                label(zone.last_call),
                label(zone.first_return),
                format_value(around.value)
            ));
        }
    }
    Checked::Good
}

fn format_value(value: Option<u64>) -> String {
    value.map_or_else(|| "nothing".to_owned(), |value| value.to_string())
}

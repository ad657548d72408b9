//! Strict serializability: the log indexes in the responses order all writes and full scrapes in a
//! way that respects real time and explains every read.
//!
//! A pass is a proof. A failure means that the order which the replicas report is wrong.
//!
//! If the cluster retries a write internally after a lost response, the client gets the retry's index
//! although the write took effect earlier. So a write may take effect anywhere between the highest
//! index acknowledged before its invocation and its reported index. The reported index is tried first.

use std::collections::{BTreeMap, BTreeSet};

use super::case::Case;
use super::model::{self, State};
use super::search::{self, NEVER, Observation, SearchResult, Write};
use super::zones::{self, Access};
use super::{Checked, Finding};
use crate::history::{Action, Group, Op, Request};

/// The most writes to one group in one log entry for which all orders are tried.
const TIES_MAX: usize = 12;

pub(super) const NAME: &str = "order_by_index";

pub(super) fn check(case: &Case<'_>) -> Finding {
    let Floors { floors, violation } = Floors::new(case);
    if let Some(text) = violation {
        return Finding::Fail(text);
    }
    let mut undecided = None;
    for group in case.groups() {
        let spans = match spans(case, group, &floors) {
            Ok(spans) => spans,
            Err(text) => return Finding::Fail(text),
        };
        match check_group(case, group, &spans) {
            Checked::Good => {}
            Checked::Bad(text) => return Finding::Fail(text),
            Checked::OutOfBudget => {
                undecided.get_or_insert_with(|| {
                    format!("group {group}: too many concurrent operations")
                });
            }
        }
    }
    undecided.map_or(Finding::Pass, Finding::Undecided)
}

/// The real-time lower bounds on the operations' log indexes.
struct Floors {
    /// By operation id, the highest index acknowledged before its invocation.
    floors: BTreeMap<u64, u64>,
    violation: Option<String>,
}

impl Floors {
    /// Scans invocations and completions chronologically: a write must get a higher index than any
    /// acknowledged so far, a scrape may get the same.
    fn new(case: &Case<'_>) -> Floors {
        let ops = &case.history.ops;
        let mut calls: Vec<_> = ops.iter().collect();
        calls.sort_by_key(|op| op.called);
        let mut returns: Vec<_> =
            ops.iter().filter_map(|op| op.position().map(|stamp| (op, stamp.index))).collect();
        returns.sort_by_key(|(op, _)| op.returned);
        let mut returns = returns.into_iter().peekable();
        let (mut known, mut by) = (0, None);
        let (mut floors, mut violation) = (BTreeMap::new(), None);
        for op in calls {
            while let Some((before, index)) = returns.next_if(|(r, _)| r.returned < op.called) {
                if index > known {
                    (known, by) = (index, Some(before));
                }
            }
            floors.insert(op.id, known);
            let Some(stamp) = op.position() else { continue };
            let least = if op.action == Action::Scrape { known } else { known + 1 };
            if stamp.index < least && violation.is_none() {
                let before = by.map(Op::name).unwrap_or_default();
                violation = Some(format!("{} was invoked after {before} had completed", op.name()));
            }
        }
        Floors { floors, violation }
    }
}

/// A write and the range of indexes at which it can have taken effect.
#[derive(Clone, Copy)]
struct Span<'a> {
    request: &'a Request<'a>,
    low: u64,
    /// [`NEVER`] if it may not have taken effect.
    high: u64,
}

fn spans<'a>(
    case: &'a Case<'_>,
    group: &Group,
    floors: &BTreeMap<u64, u64>,
) -> Result<Vec<Span<'a>>, String> {
    let changes = case.writes(group);
    let families = model::families(&changes);
    let mut spans = Vec::with_capacity(changes.len());
    for request in changes {
        let low = floors.get(&request.op.id).copied().unwrap_or_default() + 1;
        let seen = case.first_read(request).map_or(NEVER, |first| first.index);
        let high = request.index().unwrap_or(NEVER).min(seen);
        if high < low {
            let name = request.op.name();
            return Err(format!(
                "{name} took effect by index {high}, but {} was acknowledged before its invocation",
                low - 1
            ));
        }
        if high == NEVER && model::is_ignorable(request.action(), &families) {
            continue;
        }
        spans.push(Span { request, low, high });
    }
    Ok(spans)
}

fn check_group(case: &Case<'_>, group: &Group, spans: &[Span<'_>]) -> Checked {
    if replays(case, group, spans) {
        return Checked::Good;
    }
    // The steps within one index: write ranges open, write ranges close, reads happen.
    let point = |index: u64, step: u64| index.saturating_mul(4).saturating_add(step);
    let requests: Vec<&Request<'_>> = spans.iter().map(|span| span.request).collect();
    if zones::is_register(&requests) {
        let puts = spans.iter().map(|span| Access {
            op: span.request.op,
            state: span.request.action().cells(),
            from: point(span.low, 0),
            to: if span.high == NEVER { NEVER } else { point(span.high, 1) },
        });
        let reads = case.reads.iter().map(|read| Access {
            op: read.op,
            state: read.state(group),
            from: point(read.stamp.index, 2),
            to: point(read.stamp.index, 3),
        });
        let decided = zones::decide(puts, reads, |at| format!("index {}", at / 4));
        return match decided {
            Checked::Bad(text) => Checked::Bad(format!("group {group}: {text}")),
            other => other,
        };
    }
    let changes: Vec<Write<'_>> = spans
        .iter()
        .map(|span| Write {
            id: span.request.op.id,
            from: point(span.low, 0),
            to: if span.high == NEVER { NEVER } else { point(span.high, 1) },
            action: &span.request.op.action,
        })
        .collect();
    let mut observations: Vec<Observation<'_>> = case
        .reads
        .iter()
        .map(|read| Observation {
            id: read.op.id,
            from: point(read.stamp.index, 2),
            to: point(read.stamp.index, 3),
            state: read.state(group),
        })
        .collect();
    // Hundreds of scrapes may report the same index.
    observations.dedup_by(|one, other| one.from == other.from && one.state == other.state);
    let mut budget = search::BUDGET;
    match search::search(&changes, &observations, &mut budget) {
        SearchResult::Legal => Checked::Good,
        SearchResult::OutOfBudget => Checked::OutOfBudget,
        SearchResult::Illegal(id) => Checked::Bad(case.describe_violation(group, id)),
    }
}

/// Whether applying each write at its highest possible index explains all reads.
fn replays(case: &Case<'_>, group: &Group, spans: &[Span<'_>]) -> bool {
    let mut order: Vec<&Span<'_>> = spans.iter().filter(|span| span.high != NEVER).collect();
    order.sort_by_key(|span| (span.high, span.request.called));
    let mut left = order.as_slice();
    let mut states: BTreeSet<State> = BTreeSet::from([None]);
    for read in &case.reads {
        while let Some(first) = left.first().filter(|span| span.high <= read.stamp.index) {
            let ties = left.iter().take_while(|span| span.high == first.high).count();
            let (entry, rest) = left.split_at(ties);
            if ties > TIES_MAX {
                return false;
            }
            states = after_entry(&states, entry);
            left = rest;
        }
        let seen = read.state(group);
        states.retain(|state| state.as_ref() == seen);
        if states.is_empty() {
            return false;
        }
    }
    true
}

/// The states that the writes of one log entry can produce, in any order.
fn after_entry(before: &BTreeSet<State>, entry: &[&Span<'_>]) -> BTreeSet<State> {
    if let [only] = entry {
        return before.iter().map(|s| model::after(s.as_ref(), only.request.action())).collect();
    }
    let all = (1_usize << entry.len()) - 1;
    let mut reached: BTreeSet<(usize, State)> = before.iter().map(|s| (0, s.clone())).collect();
    let mut ends = BTreeSet::new();
    // Masks only grow, so the smallest is never reached again.
    while let Some((mask, state)) = reached.pop_first() {
        if mask == all {
            ends.insert(state);
            continue;
        }
        for (bit, span) in entry.iter().enumerate() {
            if mask & (1 << bit) == 0 {
                let next = model::after(state.as_ref(), span.request.action());
                reached.insert((mask | (1 << bit), next));
            }
        }
    }
    ends
}

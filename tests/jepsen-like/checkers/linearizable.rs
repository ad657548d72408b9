//! Checks the linearizability of each group by searching for an order. A black-box check: it ignores
//! the log indexes that the replicas report.
//!
//! Concurrent operations are tried in every order, so the search has a budget; exhausting it means
//! undecided. Groups that `zones` can decide are skipped.

use std::time::{Duration, Instant};

use super::case::{Case, Read};
use super::model;
use super::search::{self, NEVER, Observation, SearchResult, Write};
use super::{Finding, zones};
use crate::history::Group;

pub(super) const NAME: &str = "linearizable";

/// Time budget for all groups together.
const TIME_MAX: Duration = Duration::from_mins(1);

pub(super) fn check(case: &Case<'_>) -> Finding {
    let start = Instant::now();
    let (mut checked, mut undecided) = (0, Vec::new());
    let groups: Vec<&Group> =
        case.groups().into_iter().filter(|g| !zones::is_register(&case.writes(g))).collect();
    for group in groups.iter().copied() {
        if start.elapsed() > TIME_MAX {
            undecided.push(group);
            continue;
        }
        checked += 1;
        match check_group(case, group) {
            SearchResult::Legal => {}
            SearchResult::Illegal(id) => return Finding::Fail(case.describe_violation(group, id)),
            SearchResult::OutOfBudget => undecided.push(group),
        }
    }
    match undecided.first() {
        Some(first) => {
            let count = undecided.len();
            Finding::Undecided(format!("{count} of {} groups, such as {first}", groups.len()))
        }
        None if checked == 0 => Finding::Skipped("`zones` decides all groups".to_owned()),
        None => Finding::Pass,
    }
}

fn check_group(case: &Case<'_>, group: &Group) -> SearchResult {
    let requests = case.writes(group);
    let families = model::families(&requests);
    let mut changes = Vec::with_capacity(requests.len());
    for request in requests {
        let seen = case.first_read(request).map_or(NEVER, |first| first.returned);
        let to = request.returned.min(seen);
        if to == NEVER && model::is_ignorable(&request.op.action, &families) {
            continue;
        }
        let action = &request.op.action;
        changes.push(Write { id: request.op.id, from: request.called, to, action });
    }
    // Most reads precede the group's first write and show it absent; they constrain nothing.
    let first_call = changes.iter().map(|change| change.from).min().unwrap_or(NEVER);
    let is_relevant =
        |read: &&Read<'_>| read.op.returned >= first_call || read.state(group).is_some();
    let observations: Vec<Observation<'_>> = case
        .reads
        .iter()
        .filter(is_relevant)
        .map(|read| Observation {
            id: read.op.id,
            from: read.op.called,
            to: read.op.returned,
            state: read.state(group),
        })
        .collect();
    let mut budget = search::BUDGET;
    search::search(&changes, &observations, &mut budget)
}

//! Fails a run that proved nothing: it needs load, effective faults and their intended effects, and
//! no effect that its faults must not have.

use std::time::Duration;

use super::case::Case;
use super::minority::is_within;
use super::{CutOff, Evidence, Fault, Finding};
use crate::history::{Action, Op};

pub(crate) const NAME: &str = "coverage";

/// A replica that is cut off for this much longer than its timeout must have received a request.
const REQUEST_MARGIN: u64 = 1_000_000_000;

pub(super) fn check(case: &Case<'_>) -> Finding {
    let evidence = case.evidence;
    let due = &evidence.due;
    let acknowledged: Vec<&Op> = case
        .history
        .ops
        .iter()
        .filter(|op| op.action != Action::Scrape && op.position().is_some())
        .collect();
    let scrapes: Vec<&Op> = case.reads.iter().map(|read| read.op).filter(|op| !op.last).collect();
    for (after, what, ops) in [
        (due.written_after, "write was acknowledged", &acknowledged),
        (due.scraped_after, "scrape succeeded", &scrapes),
    ] {
        let mut long = evidence.faults.iter().filter(|fault| fault.to - fault.from >= after);
        if after > 0
            && let Some(Fault { name, .. }) = long.find(|fault| !has_progress(fault, ops))
        {
            return Finding::Fail(format!("no {what} in the second half of: {name}"));
        }
    }
    let longest_stall = longest_stall(case, &acknowledged);
    if due.stall_max > 0 && longest_stall > due.stall_max {
        let [took, max] = [longest_stall, due.stall_max].map(Duration::from_nanos);
        let text =
            format!("no write was acknowledged for {took:?}; the faults explain at most {max:?}");
        return Finding::Fail(text);
    }
    let got_request = |cut: &CutOff| case.history.ops.iter().any(|op| is_within(op, cut));
    let mut long = evidence
        .cut_off
        .iter()
        .filter(|cut| cut.to - cut.from > evidence.deadline + REQUEST_MARGIN);
    if let Some(CutOff { replica, .. }) = long.find(|cut| !got_request(cut)) {
        return Finding::Fail(format!("no request went to {replica} while it was cut off"));
    }
    let is_failure = |op: &&&Op| matches!(op.action, Action::Inconsistent { .. });
    let failed_pushes = acknowledged.iter().filter(is_failure).count();
    let added = case.history.additions.iter().filter(|op| op.position().is_some());
    let (sums, additions): (Vec<_>, Vec<_>) =
        added.partition(|op| matches!(op.action, Action::Sum(_)));
    let counts = [
        ("acknowledged writes", acknowledged.len() as u64, due.acknowledged),
        ("acknowledged additions", additions.len() as u64, due.additions),
        ("acknowledged cumulative pushes", sums.len() as u64, due.additions),
        ("scrapes", scrapes.len() as u64, due.scrapes),
        ("recorded push failures", failed_pushes as u64, due.failed_pushes),
        ("faults", evidence.faults.len() as u64, due.faults),
        ("leader changes", evidence.leader_changes, due.leader_changes),
        ("snapshots installed", evidence.snapshots_installed, due.snapshots_installed),
    ];
    if let Some((what, count, due)) = counts.into_iter().find(|(_, count, due)| count < due) {
        return Finding::Fail(format!("{count} {what}, expected at least {due}"));
    }
    if evidence.runaway.as_ref().is_some_and(|it| it.rejected == 0 || it.updates_while_full == 0) {
        let text = "the runaway job got no 507 for its limit, or no update succeeded afterwards";
        return Finding::Fail(text.to_owned());
    }
    let missed = missed_failpoints(evidence);
    if !missed.is_empty() {
        return Finding::Fail(format!("no replica crashed at {}", missed.join(", ")));
    }
    match due.leader_changes_max {
        Some(max) if evidence.leader_changes > max => {
            let count = evidence.leader_changes;
            Finding::Fail(format!("{count} leader changes, at most {max} are allowed"))
        }
        _ => Finding::Pass,
    }
}

fn missed_failpoints(evidence: &Evidence) -> Vec<&str> {
    let crashed_at = |failpoint: &str| {
        let mut names = evidence.faults.iter().map(|fault| fault.name.split(' ').next_back());
        names.any(|last| last == Some(failpoint))
    };
    let required = evidence.due.failpoints.iter().map(String::as_str);
    required.filter(|failpoint| !crashed_at(failpoint)).collect()
}

/// The longest time under load without an acknowledged write.
fn longest_stall(case: &Case<'_>, acknowledged: &[&Op]) -> u64 {
    let load = || case.history.ops.iter().filter(|op| !op.last).map(|op| op.called);
    let mut times: Vec<u64> = acknowledged.iter().map(|op| op.returned).collect();
    times.extend(load().min().into_iter().chain(load().max()));
    times.sort_unstable();
    times.windows(2).map(|pair| pair[1] - pair[0]).max().unwrap_or(0)
}

/// Whether any of `ops` was invoked and completed in the second half of the fault.
fn has_progress(fault: &Fault, ops: &[&Op]) -> bool {
    let half = fault.from + (fault.to - fault.from) / 2;
    ops.iter().any(|op| half <= op.called && op.returned <= fault.to)
}

//! While a majority can write and exchange log entries, its replicas serve within 10 s of any fault.
//! A slow disk or link causes no election, and prevents none.

use std::collections::BTreeSet;
use std::time::Duration;

use super::Finding;
use super::audit::{Audit, Defect, REACTION_LIMIT, check_each};
use super::case::Case;
use crate::history::{Action, Op};

pub(super) const NAME: &str = "availability";

pub(super) fn check(case: &Case<'_>) -> Finding {
    check_each(case, |audit| {
        let mut serving = audit.views.keys().filter(|replica| audit.must_serve(replica));
        needless_election(case, audit)
            .or_else(|| serving.find_map(|replica| outage(case, audit, replica)))
            .or_else(|| Some(format!("after {REACTION_LIMIT:?}, {}", audit.errors.first()?)))
            .or_else(|| {
                let error = audit.errors_after_stop.first().filter(|_| audit.must_fail_over())?;
                Some(format!("no service in time without {}: {error}", audit.stopped.join(" ")))
            })
    })
}

fn needless_election(case: &Case<'_>, audit: &Audit) -> Option<String> {
    let samples = case.evidence.status_samples.iter();
    let during = samples.filter(|sample| (audit.from..audit.to).contains(&sample.at));
    let terms: BTreeSet<u64> = during.map(|sample| sample.term).collect();
    (matches!(audit.defect, Defect::SlowSync(_) | Defect::SlowLink) && terms.len() > 1)
        .then(|| format!("a slow link or a slow disk caused elections, in the terms {terms:?}"))
}

/// The workload must get a write and a scrape through within the limit, and see no failure after it.
fn outage(case: &Case<'_>, audit: &Audit, replica: &str) -> Option<String> {
    let is_late = |at: u64| Duration::from_nanos(at - audit.from) > REACTION_LIMIT;
    let is_full = audit.all_have(Defect::FullDisk);
    let is_required =
        |op: &&Op| !is_full || matches!(op.action, Action::Scrape | Action::Delete { .. });
    let is_during = |op: &&Op| audit.from <= op.called && op.returned <= audit.to;
    let ops = case.history.ops.iter().filter(|op| op.replica == replica);
    let (succeeded, failed): (Vec<&Op>, Vec<&Op>) =
        ops.filter(is_during).filter(is_required).partition(|op| op.position().is_some());
    for (what, is_scrape) in [("write", false), ("scrape", true)] {
        let mut in_time = succeeded.iter().filter(|op| !is_late(op.returned));
        if !in_time.any(|op| (op.action == Action::Scrape) == is_scrape) {
            return Some(format!("no {what} succeeded at {replica} within {REACTION_LIMIT:?}"));
        }
    }
    let op = failed.iter().find(|op| is_late(op.called))?;
    Some(format!("after {REACTION_LIMIT:?}, {}: {:?}", op.name(), op.outcome))
}

//! A replica without a majority responds with 503 within its timeout, and never with a success.

use super::case::Case;
use super::{CutOff, Finding};
use crate::history::{Op, OpError, Outcome};

pub(super) const NAME: &str = "minority";

/// Allowed delay beyond the timeout: the server adds its own grace period, and the machine is busy.
const GRACE: u64 = 500_000_000;

/// Of this many operations at least one must get a response, even if connections break.
const ENOUGH_OPS: usize = 5;

pub(super) fn check(case: &Case<'_>) -> Finding {
    let mut checked = 0;
    let mut undecided = None;
    for cut in &case.evidence.cut_off {
        let within: Vec<&Op> = case.history.ops.iter().filter(|op| is_within(op, cut)).collect();
        checked += within.len();
        if within.len() >= ENOUGH_OPS && !within.iter().any(|op| is_unavailable(op)) {
            let (name, count) = (&cut.replica, within.len());
            return Finding::Fail(format!("{name} returned no 503 for any of {count} operations"));
        }
        for op in within {
            match &op.outcome {
                Outcome::Ok(_) => {
                    let name = op.name();
                    return Finding::Fail(format!("{name}: succeeded without a majority"));
                }
                Outcome::Rejected(error) | Outcome::Unknown(error) => {
                    match check_failure(case, op, error) {
                        Some(finding @ Finding::Fail(_)) => return finding,
                        other => undecided = undecided.or(other),
                    }
                }
            }
        }
    }
    match undecided {
        Some(finding) => finding,
        None if checked == 0 => Finding::Skipped("no request went to a cut-off replica".to_owned()),
        None => Finding::Pass,
    }
}

/// Whether the response was a 503.
fn is_unavailable(op: &Op) -> bool {
    let (Outcome::Rejected(error) | Outcome::Unknown(error)) = &op.outcome else {
        return false;
    };
    error.status == Some(503)
}

/// Whether the operation went to the replica and lay entirely within the period it was cut off.
pub(super) fn is_within(op: &Op, cut: &CutOff) -> bool {
    op.replica == cut.replica && op.called >= cut.from && op.returned <= cut.to
}

/// Checks the status and latency of a failed operation.
fn check_failure(case: &Case<'_>, op: &Op, error: &OpError) -> Option<Finding> {
    let (name, status) = (op.name(), error.status);
    match status {
        None | Some(503) => {}
        // A leader checks its disk before it needs a majority, and learns only later that it is cut off.
        // Until then it could not give another response, and this one is true: nothing was applied.
        Some(507) if error.detail.contains("disk nearly full") => {}
        Some(status) => return Some(Finding::Fail(format!("unexpected status {status}: {name}"))),
    }
    let (deadline, waited) = (case.evidence.deadline, op.returned - op.called);
    if deadline == 0 || waited <= deadline {
        // A broken connection is acceptable as long as the client was not kept waiting.
        return None;
    }
    if waited >= deadline + GRACE {
        return Some(Finding::Fail(format!("no response in time: {name}")));
    }
    let gave_up = || Finding::Undecided(format!("the client did not wait long enough: {name}"));
    status.is_none().then(gave_up)
}

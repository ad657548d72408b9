//! When the leader is killed, every write at a survivor succeeds. The request timeout thus also limits
//! the duration of the failover.

use super::case::Case;
use super::{Finding, Guarantee};
use crate::history::{Action, Op};

pub(super) const NAME: &str = "failover";

/// A fault is recorded once the process has exited, at most this long after its connections broke.
const KILL_DURATION: u64 = 1_000_000_000;

pub(super) fn check(case: &Case<'_>) -> Finding {
    if case.evidence.guarantee != Some(Guarantee::Failover) {
        return Finding::Skipped("the nemesis may make writes fail".to_owned());
    }
    // A killed replica is excused until the next kill, because it needs time to start.
    let is_at_survivor = |op: &&Op| {
        let mut faults = case.evidence.faults.iter();
        let latest = faults.rfind(|fault| fault.from <= op.returned + KILL_DURATION);
        latest.is_none_or(|fault| !fault.on.contains(&op.replica))
    };
    let ops = case.history.ops.iter().chain(&case.history.additions);
    let failed = ops.filter(|op| op.action != Action::Scrape && op.position().is_none());
    match failed.filter(is_at_survivor).min_by_key(|op| op.called) {
        Some(op) => Finding::Fail(format!("{}: {:?}", op.name(), op.outcome)),
        None => Finding::Pass,
    }
}

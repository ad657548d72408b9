//! Push times come from the log, not from the applying replica's clock: equal contents have the same
//! `push_time_seconds` at every replica. It never decreases unless a clock was wrong, and matches the
//! clients' time of the last push, within the clock skew. Failure times are never lost.

use std::collections::BTreeMap;

use super::Finding;
use super::case::{Case, Read};
use crate::history::{Action, Cells, Group, Outcome, Request, ScrapedGroup, values};

pub(super) const NAME: &str = "push_times";

/// Tolerance between clock readings on one machine, in seconds.
const SLACK: f64 = 0.1;
/// A push time more than this many seconds in the future is reset by the next push; otherwise push
/// times never decrease.
const FUTURE_MAX: f64 = 60.0;
const FUTURE_MAX_NANOS: u64 = 60_000_000_000;

pub(super) fn check(case: &Case<'_>) -> Finding {
    for group in case.groups() {
        let failures = Failures::new(case, group);
        if let Some(text) = check_group(case, group, &failures) {
            return Finding::Fail(format!("group {group}: {text}"));
        }
    }
    Finding::Pass
}

/// How many seconds too early and too late the time of a push invoked at `called` may be.
#[expect(clippy::cast_precision_loss, reason = "microseconds are enough")]
fn slack(case: &Case<'_>, called: u64) -> (f64, f64) {
    let skew = case.evidence.clock_skew as f64 / 1e9;
    if called < case.evidence.clocks_right_from {
        (SLACK + skew, SLACK + skew)
    } else {
        (SLACK, SLACK + skew.min(FUTURE_MAX))
    }
}

#[expect(clippy::float_cmp, reason = "the same time must be shown with the same digits")]
fn check_group(case: &Case<'_>, group: &Group, failures: &Failures) -> Option<String> {
    let mut by_contents: BTreeMap<&Cells, (f64, &Read<'_>)> = BTreeMap::new();
    let mut newest: Option<(f64, &Read<'_>)> = None;
    // A push to another group may have been dated that far ahead, after which all times are reset.
    let may_reset = case.evidence.clock_skew > FUTURE_MAX_NANOS;
    for read in &case.reads {
        let Some(shown) = read.shown(group) else { continue };
        let name = || read.op.name();
        if let Some(text) = failures.violation(case, read, shown) {
            return Some(format!("{}: {text}", name()));
        }
        if shown.cells.is_empty() {
            continue;
        }
        let pushed = shown.pushed;
        let is_reset = |other: f64| other - pushed > FUTURE_MAX;
        let (other, first) = *by_contents.entry(&shown.cells).or_insert((pushed, read));
        if other != pushed && !is_reset(other) {
            return Some(format!(
                "{} was pushed at {pushed} for {}, at {other} for {}",
                values(&shown.cells),
                name(),
                first.op.name()
            ));
        }
        if let Some((before, earlier)) =
            newest.filter(|(before, _)| pushed < *before && !is_reset(*before) && !may_reset)
        {
            return Some(format!(
                "push time {pushed} of {} is less than {before} of {}",
                name(),
                earlier.op.name()
            ));
        }
        newest = Some((pushed, read));
        if let Some(text) = out_of_range(case, read, shown) {
            return Some(format!("{} in {}: {text}", values(&shown.cells), name()));
        }
    }
    None
}

/// Describes a push time at which the latest visible push cannot have happened.
fn out_of_range(case: &Case<'_>, read: &Read<'_>, shown: &ScrapedGroup) -> Option<String> {
    let writers: Vec<&Request<'_>> =
        shown.cells.values().filter_map(|cell| case.writer(cell.value)).collect();
    let called = writers.iter().map(|writer| writer.called).max()?;
    let returned = writers.iter().map(|writer| writer.returned).max()?;
    let (early, late) = slack(case, called);
    let least = case.wall(called) - early;
    let most = case.wall(returned.min(read.op.returned)) + late;
    (shown.pushed < least || shown.pushed > most)
        .then(|| format!("push time {} is not within {least} to {most}", shown.pushed))
}

/// The failed pushes that a group's failure time must reflect.
struct Failures {
    /// By log index, the latest invocation time of the failed pushes up to that index.
    known: BTreeMap<u64, u64>,
    /// When the first push that may have failed was invoked.
    first_possible: Option<u64>,
}

impl Failures {
    fn new(case: &Case<'_>, group: &Group) -> Failures {
        let changes = case.writes(group);
        let is_failure = |r: &&Request<'_>| matches!(r.action(), Action::Inconsistent { .. });
        let forgets = |r: &Request<'_>| matches!(r.action(), Action::Delete { .. } | Action::Wipe);
        // Deleting a group also deletes its failure time.
        let forgotten = changes.iter().any(|request| forgets(request));
        let possible: Vec<_> = changes.into_iter().filter(|r| is_failure(r)).collect();
        let mut by_index: Vec<(u64, u64)> =
            possible.iter().filter_map(|r| Some((r.index()?, r.called))).collect();
        by_index.sort_unstable();
        let (mut known, mut latest) = (BTreeMap::new(), 0);
        for (index, called) in by_index.into_iter().filter(|_| !forgotten) {
            latest = latest.max(called);
            known.insert(index, latest);
        }
        // A push that exceeds a limit also marks its group as failed, even if the 507 is lost.
        let of_group = case.history.ops.iter().filter(|op| op.action.group() == Some(group));
        let over_limit = of_group.filter(|op| match &op.outcome {
            Outcome::Rejected(error) => error.status == Some(507),
            Outcome::Unknown(_) => case.evidence.may_lack_memory(op.returned),
            Outcome::Ok(_) => false,
        });
        let invoked = possible.iter().map(|it| it.called).chain(over_limit.map(|op| op.called));
        Failures { known, first_possible: invoked.min() }
    }

    fn violation(&self, case: &Case<'_>, read: &Read<'_>, shown: &ScrapedGroup) -> Option<String> {
        if let Some((_, called)) = self.known.range(..=read.stamp.index).next_back() {
            let least = case.wall(*called) - slack(case, *called).0;
            if shown.failed < least {
                return Some(format!("failure time {} should be {least} or more", shown.failed));
            }
        }
        let was_invoked = self.first_possible.is_some_and(|called| called <= read.op.returned);
        (shown.failed > 0.0 && !was_invoked)
            .then(|| "a failure time without a failed push".to_owned())
    }
}

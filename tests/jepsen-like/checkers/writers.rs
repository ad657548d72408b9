//! Nothing that a cumulative writer pushes counts twice, and everything acknowledged counts, unless a
//! response warned. No total falls, except by a wipe. Ignores the reported log indexes.
//!
//! The one exception: if a late request sets the baseline of a forgotten writer, the later steps may
//! count again.

use std::collections::BTreeMap;

use super::Finding;
use super::case::Case;
use super::counters::{check_between_wipes, keeps_all, scrapes};
use crate::history::totals::{Answer, Increment, Scrape};
use crate::history::writers::{STEPS, WriterTotal};
use crate::history::{self, Action, Request};

pub(super) const NAME: &str = "writers";

/// An attempt that may have taken effect.
struct Push<'a> {
    step: u64,
    request: &'a Request<'a>,
    /// Whether the response warned that it was not counted; `None` without a response.
    is_uncounted: Option<bool>,
}

/// The pushes of each writer, in invocation order.
type Writers<'a> = BTreeMap<u64, Vec<Push<'a>>>;

pub(super) fn check(case: &Case<'_>) -> Finding {
    let requests = history::merge_attempts(&case.history.additions);
    let mut writers = Writers::new();
    for request in &requests {
        let Action::Sum(WriterTotal { writer, step }) = *request.action() else { continue };
        let is_uncounted = request.op.position().map(|it| it.is_uncounted);
        let push = request.may_have_applied().then_some(Push { step, request, is_uncounted });
        writers.entry(writer).or_default().extend(push);
    }
    if writers.is_empty() {
        return Finding::Skipped("the history has no cumulative writers".to_owned());
    }
    check_totals(case, &writers, keeps_all(case, &requests))
        .map_or_else(Finding::Fail, |()| Finding::Pass)
}

fn check_totals(case: &Case<'_>, writers: &Writers<'_>, keeps_all: bool) -> Result<(), String> {
    let all = scrapes(case, false, |it| &it.sums);
    let mut increments = Vec::new();
    for (&writer, pushes) in writers {
        for step in 0..STEPS {
            let total = WriterTotal { writer, step };
            let sent = pushes.iter().find(|it| it.step >= step).map(|it| it.request.called);
            check_at_most_once(total, sent.unwrap_or(u64::MAX), pushes, &all)?;
            let proofs = pushes.iter().filter(|it| proves_counted(it, step, pushes));
            let kept = proofs.map(|it| it.request).filter(|it| case.must_survive(it));
            let answer = kept.map(|it| it.returned).min().map(Answer::Acknowledged);
            let answer = answer.or_else(|| keeps_all.then_some(Answer::Unknown));
            if let Some((sent, answer)) = sent.zip(answer) {
                increments.push(Increment { number: total.increment(), sent, answer });
            }
        }
    }
    check_between_wipes(case, &increments, &scrapes(case, !keeps_all, |it| &it.sums))?;
    if keeps_all { check_warnings(writers) } else { Ok(()) }
}

/// Checks the increment of one step, which was first pushed at `sent`.
fn check_at_most_once(
    total @ WriterTotal { writer, step }: WriterTotal,
    sent: u64,
    pushes: &[Push<'_>],
    scrapes: &[Scrape<'_>],
) -> Result<(), String> {
    let late = pushes.iter().filter(|it| it.step < step && it.request.returned > sent);
    let low_baselines = late.filter(|it| it.is_uncounted != Some(false)).count() as u64;
    for Scrape { name, ended, totals, .. } in scrapes {
        let wrong = match totals.count(total.increment()) {
            1.. if *ended < sent => "although it was rejected or not sent yet".to_owned(),
            count if count > 1 + low_baselines => format!("{count} times"),
            _ => continue,
        };
        return Err(format!("{name} counts step {step} of writer {writer} {wrong}"));
    }
    Ok(())
}

/// Whether `step` must be in the total once `push` has returned: no push with that step can have only
/// set the baseline. A lost response may have warned, but then a retry of the newest step warns again.
fn proves_counted(push: &Push<'_>, step: u64, all: &[Push<'_>]) -> bool {
    let earlier = || all.iter().filter(|it| it.request.called < push.request.returned);
    let is_newest = earlier().all(|it| it.step <= push.step);
    let may_have_warned =
        |it: &Push<'_>| it.is_uncounted.unwrap_or(!is_newest || it.step != push.step);
    push.step >= step
        && push.is_uncounted == Some(false)
        && !earlier().filter(|it| it.step >= step).any(may_have_warned)
}

/// A warning excuses a loss, so it needs a cause: another push by this writer or a later one.
fn check_warnings(writers: &Writers<'_>) -> Result<(), String> {
    for (writer, pushes) in writers {
        for Push { request, .. } in pushes.iter().filter(|it| it.is_uncounted == Some(true)) {
            let mut others = writers.range(writer..).flat_map(|it| it.1).map(|it| it.request);
            if !others.any(|it| it.op.id != request.op.id && it.called < request.returned) {
                return Err(format!(
                    "{} was not counted, but its writer is new",
                    request.op.name()
                ));
            }
        }
    }
    Ok(())
}

//! An acknowledged increment counts exactly once, an unanswered one at most once, and a rejected one
//! never. No total falls, except by a wipe. Ignores the reported log indexes.

use super::Finding;
use super::case::Case;
use crate::history::totals::{self, Answer, Increment, Scrape, Totals};
use crate::history::{self, Action, Request, ScrapeContents};

pub(super) const NAME: &str = "counters";

pub(super) fn check(case: &Case<'_>) -> Finding {
    if case.history.additions.is_empty() {
        return Finding::Skipped("the history has no additions".to_owned());
    }
    check_totals(case).map_or_else(Finding::Fail, |()| Finding::Pass)
}

fn check_totals(case: &Case<'_>) -> Result<(), String> {
    let requests = history::merge_attempts(&case.history.additions);
    let increments: Vec<Increment> = requests.iter().filter_map(increment).collect();
    let scrapes = scrapes(case, false, |it| &it.totals);
    totals::check_at_most_once(&increments, &scrapes)?;
    if !keeps_all(case, &requests) {
        // The operator may have lost increments. The others must be in the final reads.
        let survives = |it: &&Request<'_>| it.index().is_some() && case.must_survive(it);
        let kept: Vec<_> = requests.iter().filter(survives).filter_map(increment).collect();
        return check_between_wipes(case, &kept, &self::scrapes(case, true, |it| &it.totals));
    }
    check_between_wipes(case, &increments, &scrapes)?;
    wipes(case).try_for_each(|wipe| check_wiped(wipe, &increments, &scrapes))
}

/// Whether there was only one cluster, which must keep all acknowledged requests.
pub(super) fn keeps_all(case: &Case<'_>, requests: &[Request<'_>]) -> bool {
    let mut acknowledged = requests.iter().filter(|request| request.index().is_some());
    case.is_single_lineage() && acknowledged.all(|request| case.must_survive(request))
}

fn increment(request: &Request<'_>) -> Option<Increment> {
    let Action::Add { increment: number } = *request.action() else { return None };
    let answer = match request.index() {
        Some(_) => Answer::Acknowledged(request.returned),
        None if request.may_have_applied() => Answer::Unknown,
        None => Answer::Rejected,
    };
    Some(Increment { number, sent: request.called, answer })
}

pub(super) fn scrapes<'a>(
    case: &Case<'a>,
    only_final: bool,
    totals: fn(&ScrapeContents) -> &Totals,
) -> Vec<Scrape<'a>> {
    let reads = case.reads.iter().filter(|read| read.op.last || !only_final);
    let scrapes = reads.map(|read| Scrape {
        name: read.op.name(),
        started: read.op.called,
        ended: read.op.returned,
        totals: totals(read.scraped),
    });
    scrapes.collect()
}

/// The wipes that may have taken effect, in invocation order.
fn wipes<'a>(case: &'a Case<'a>) -> impl Iterator<Item = &'a Request<'a>> {
    case.requests.iter().filter(|it| *it.action() == Action::Wipe && it.may_have_applied())
}

/// Checks each period in which no wipe can have taken effect, with the increments sent in it.
pub(super) fn check_between_wipes(
    case: &Case<'_>,
    increments: &[Increment],
    scrapes: &[Scrape<'_>],
) -> Result<(), String> {
    let wipes = wipes(case).map(|wipe| (wipe.called, case.done_by(wipe)));
    let mut from = 0;
    for (until, wiped) in wipes.chain([(u64::MAX, u64::MAX)]) {
        let sent: Vec<_> = increments.iter().filter(|it| it.sent >= from).copied().collect();
        let ended: Vec<_> = scrapes.iter().filter(|it| it.ended < until).cloned().collect();
        totals::check_none_lost(&sent, &ended)?;
        from = from.max(wiped);
    }
    Ok(())
}

/// Checks that no retry brings back an increment that the wipe removed.
fn check_wiped(
    wipe: &Request<'_>,
    increments: &[Increment],
    scrapes: &[Scrape<'_>],
) -> Result<(), String> {
    let is_wiped =
        |it: &&Increment| matches!(it.answer, Answer::Acknowledged(at) if at < wipe.called);
    for Increment { number, .. } in increments.iter().filter(is_wiped) {
        let has = |it: &&Scrape<'_>| it.started > wipe.returned && it.totals.count(*number) > 0;
        if let Some(Scrape { name, .. }) = scrapes.iter().find(has) {
            return Err(format!("{name} counts increment {number} after {}", wipe.op.name()));
        }
    }
    Ok(())
}

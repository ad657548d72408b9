//! A short valid history of additions, and each way of breaking it.

use std::sync::Arc;

use super::operator::operated;
use super::{Failed, verdict_of};
use crate::checkers::{EventKind, Evidence, Finding};
use crate::history::totals::{Totals, series_and_value};
use crate::history::writers::WriterTotal;
use crate::history::{Action, History, LogPosition, Op, OpError, Outcome, ScrapeContents};

#[derive(Clone, Copy)]
pub(super) enum Step {
    Acknowledged(u64),
    Unanswered(u64),
    /// An increment, and the status with which it is rejected.
    Rejected(u64, u16),
    /// An attempt by this cumulative writer. The attempt's number is the writer's step.
    Writer(u64, &'static Step),
    /// Acknowledged with the warning that it was not counted.
    Warned(u64),
    /// The increments that a scrape counts.
    Scrape(&'static [u64]),
    Wipe,
    UnansweredWipe,
}

use Step::{Acknowledged, Rejected, Scrape, Unanswered, UnansweredWipe, Warned, Wipe, Writer};

/// The name of a test, a history, the checker that must fail, and a part of its text.
type Bad = (&'static str, &'static [Step], &'static str, &'static str);

pub(super) const BAD: [Bad; 15] = [
    counted("retry_counted_twice", &[Acknowledged(0), Acknowledged(0), Scrape(&[0, 0])], "2 times"),
    counted("unanswered_counted_twice", &[Unanswered(12), Scrape(&[12, 12])], "2 times"),
    counted("rejected_counted", &[Rejected(0, 503), Rejected(0, 507), Scrape(&[0])], "rejected"),
    counted("unknown_increment", &[Acknowledged(0), Scrape(&[0, 13])], "never sent"),
    counted("early_increment", &[Scrape(&[0]), Acknowledged(0)], "before it was sent"),
    counted("overflowing_total", &[Unanswered(12), Scrape(&[12; 16])], "no sum of increments"),
    counted("lost_increment", &[Acknowledged(0), Acknowledged(1), Scrape(&[1])], "acknowledged"),
    counted("late_increment", &[Acknowledged(0), Scrape(&[]), Scrape(&[0])], "acknowledged"),
    counted("lost_retry", &[Unanswered(0), Acknowledged(0), Scrape(&[])], "acknowledged"),
    counted("falling_total", &[Unanswered(0), Scrape(&[0]), Scrape(&[])], "a total fell"),
    counted("lost_before_a_wipe", &[Acknowledged(0), Scrape(&[]), Wipe], "acknowledged"),
    counted("lost_after_a_wipe", &[Wipe, Acknowledged(0), Scrape(&[])], "acknowledged"),
    counted("retry_after_a_wipe", &[Acknowledged(0), Wipe, Acknowledged(0), Scrape(&[0])], "wipe"),
    ("addition_not_found", &[Rejected(0, 404)], "valid_responses", "404"),
    ("addition_in_conflict", &[Rejected(0, 409)], "valid_responses", "409"),
];

const fn counted(name: &'static str, steps: &'static [Step], text: &'static str) -> Bad {
    (name, steps, "counters", text)
}

/// Increments 12 and 13 are the last of one series and the first of the next.
const VALID: [Step; 17] = [
    Scrape(&[]),
    Acknowledged(0),
    Unanswered(1),
    Unanswered(2),
    Rejected(3, 503),
    Rejected(12, 503),
    Scrape(&[0]),
    Acknowledged(0),
    Acknowledged(12),
    Unanswered(13),
    Rejected(13, 507),
    Scrape(&[0, 1, 12, 13]),
    Wipe,
    Acknowledged(4),
    Scrape(&[2, 4]),
    UnansweredWipe,
    Scrape(&[]),
];

/// One operation every ten nanoseconds. The last one is a final read if it is a scrape.
pub(super) fn history(steps: &[Step]) -> History {
    let op = |(step, id): (&Step, u64)| {
        let (action, outcome) = perform(*step, id);
        let key = if let Action::Add { increment } = action { Some(increment) } else { None };
        let scraped = if let Scrape(counted) = step { Some(contents(counted)) } else { None };
        let last = scraped.is_some() && id == steps.len() as u64;
        let (replica, key) = ("a".to_owned(), key.map(|key| key.to_string()));
        let (called, returned) = (10 * id, 10 * id + 1);
        Op { id, client: id, replica, called, returned, action, key, outcome, scraped, last }
    };
    let (additions, ops) = steps.iter().zip(1..).map(op).partition(Op::is_addition);
    History { ops, additions, ..History::default() }
}

fn perform(step: Step, id: u64) -> (Action, Outcome) {
    let position = LogPosition::new(id, 1, "a");
    let ok = Outcome::Ok(position.clone());
    let error = |status| OpError { status, detail: String::new() };
    match step {
        Acknowledged(increment) => (Action::Add { increment }, ok),
        Unanswered(increment) => (Action::Add { increment }, Outcome::Unknown(error(None))),
        Rejected(increment, status) => {
            (Action::Add { increment }, Outcome::Rejected(error(Some(status))))
        }
        Warned(increment) => {
            (Action::Add { increment }, Outcome::Ok(LogPosition { is_uncounted: true, ..position }))
        }
        Writer(writer, attempt) => match perform(*attempt, id) {
            (Action::Add { increment: step }, outcome) => {
                (Action::Sum(WriterTotal { writer, step }), outcome)
            }
            other => other,
        },
        Scrape(_) => (Action::Scrape, ok),
        Wipe => (Action::Wipe, ok),
        UnansweredWipe => (Action::Wipe, Outcome::Unknown(error(None))),
    }
}

fn contents(increments: &[u64]) -> Arc<ScrapeContents> {
    let mut totals = Totals::default();
    for (series, value) in increments.iter().copied().map(series_and_value) {
        totals.add(series, value);
    }
    Arc::new(ScrapeContents { sums: totals.clone(), totals, ..ScrapeContents::default() })
}

/// Requires a failure with this text, or a pass if there is none.
pub(super) fn require(found: &Finding, failure: Option<&str>) -> Result<(), Failed> {
    match (found, failure) {
        (Finding::Pass, None) => Ok(()),
        (Finding::Fail(text), Some(part)) if text.contains(part) => Ok(()),
        _ => Err(format!("expected {}, found {found:?}", failure.unwrap_or("a pass"))),
    }
}

pub(super) fn is_caught((_, steps, checker, text): Bad) -> Result<(), Failed> {
    require(&verdict_of(&history(steps), &Evidence::default(), checker), Some(text))
}

/// The valid history passes, also after it was written to a file.
pub(super) fn legal() -> Result<(), Failed> {
    let file = tempfile::NamedTempFile::new().map_err(|err| err.to_string())?;
    let written = history(&VALID);
    let read = written.write(file.path()).and_then(|()| History::read(file.path()));
    if read.map_err(|err| err.to_string())? != written {
        return Err("the file has another history".to_owned());
    }
    require(&verdict_of(&written, &Evidence::default(), "counters"), None)
}

/// In a mixed-version cluster an addition may get 404 or 409, and must then not count.
pub(super) fn mixed_versions() -> Result<(), Failed> {
    let evidence = Evidence { has_other_version: true, ..Evidence::default() };
    let counted = history(&[Rejected(0, 404), Rejected(1, 409), Scrape(&[1])]);
    require(&verdict_of(&counted, &evidence, "valid_responses"), None)?;
    require(&verdict_of(&counted, &evidence, "counters"), Some("rejected"))?;
    require(&verdict_of(&history(&[Rejected(0, 400)]), &evidence, "valid_responses"), Some("400"))
}

/// An operator's actions may excuse a lost increment, but none that counts twice.
pub(super) fn operator() -> Result<(), Failed> {
    let (level, one, other) =
        ((EventKind::Level, "c"), (EventKind::Emptied, "a"), (EventKind::Emptied, "b"));
    let verdict = |counted, events: &[(EventKind, &str)]| {
        let run = (history(&[Acknowledged(0), Scrape(counted)]), Evidence::default());
        let (history, evidence) = operated(&run, events);
        verdict_of(&history, &evidence, "counters")
    };
    require(&verdict(&[], &[level, one]), Some("acknowledged"))?;
    require(&verdict(&[], &[level, one, other]), None)?;
    require(&verdict(&[0, 0], &[level, one, other]), Some("2 times"))
}

/// A run proves nothing unless enough additions were acknowledged.
pub(super) fn too_few() -> Result<(), Failed> {
    let mut evidence = Evidence::default();
    evidence.due.additions = 2;
    let history = history(&[Acknowledged(0), Unanswered(1), Rejected(2, 503)]);
    require(&verdict_of(&history, &evidence, "coverage"), Some("1 acknowledged additions"))
}

//! Valid and invalid histories of cumulative writers. Writer 0 has the increments 0 to 5, and writer 1
//! those from 6 on.

use super::counters::Step::{
    self, Acknowledged, Rejected, Scrape, Unanswered, Warned, Wipe, Writer,
};
use super::counters::{history, require};
use super::operator::operated;
use super::{Failed, verdict_of};
use crate::checkers::{EventKind, Evidence};

/// The pushes of writer 0, by step.
const OK: [Step; 3] =
    [Writer(0, &Acknowledged(0)), Writer(0, &Acknowledged(1)), Writer(0, &Acknowledged(2))];
const WARNED: [Step; 2] = [Writer(0, &Warned(0)), Writer(0, &Warned(1))];
const LOST: [Step; 2] = [Writer(0, &Unanswered(0)), Writer(0, &Unanswered(1))];
const OTHER: Step = Writer(1, &Acknowledged(0));

const VALID: &[(&str, &[Step])] = &[
    ("retried and late", &[OK[0], OK[2], OK[2], OK[1], OTHER, Scrape(&[0, 1, 2, 6])]),
    ("unanswered", &[LOST[1], Scrape(&[]), Scrape(&[0, 1])]),
    ("forgotten", &[OK[0], WARNED[1], OK[2], Scrape(&[0, 2])]),
    ("older than a forgotten writer", &[OTHER, WARNED[0], Scrape(&[6])]),
    ("lost warning", &[OK[0], LOST[1], OK[2], OK[1], Scrape(&[0, 2])]),
    ("forgotten, then late", &[OK[1], WARNED[0], OK[2], Scrape(&[0, 1, 1, 2])]),
    ("wiped", &[OK[0], Scrape(&[0]), Wipe, Scrape(&[]), OK[1], Scrape(&[0, 1])]),
];

/// A name, a history, and a part of the failure.
const INVALID: &[(&str, &[Step], &str)] = &[
    ("retry counts", &[LOST[0], OK[0], Scrape(&[0, 0])], "2 times"),
    ("forgotten writer counts", &[OK[0], OK[1], Scrape(&[0, 0, 1])], "2 times"),
    ("counts despite a warning", &[OK[0], WARNED[1], Scrape(&[0, 0, 1])], "2 times"),
    ("counts after a warning", &[OK[0], WARNED[0], OK[1], OK[1], Scrape(&[0, 1, 1])], "2 times"),
    ("late push lowers the baseline", &[OK[1], OK[0], OK[1], Scrape(&[0, 1, 1])], "2 times"),
    ("rejected push counts", &[Writer(0, &Rejected(0, 503)), Scrape(&[0])], "rejected"),
    ("counts early", &[OK[0], Scrape(&[0, 1]), OK[1]], "not sent"),
    ("writers overwrite", &[OK[0], OTHER, Scrape(&[6])], "acknowledged"),
    ("skipped step is lost", &[OK[0], OK[2], Scrape(&[0, 2])], "acknowledged"),
    ("lost before a warning", &[OK[0], WARNED[1], Scrape(&[])], "acknowledged"),
    ("lost after a warning", &[OK[0], WARNED[1], OK[2], Scrape(&[0])], "acknowledged"),
    ("retry lacks the warning", &[OK[0], LOST[1], OK[1], Scrape(&[0])], "acknowledged"),
    ("total falls", &[LOST[0], Scrape(&[0]), Scrape(&[])], "a total fell"),
    ("new writer is warned", &[OK[0], Writer(1, &Warned(0)), Scrape(&[0])], "is new"),
];

fn judge(name: &str, steps: &[Step], failure: Option<&str>) -> Result<(), Failed> {
    let found = verdict_of(&history(steps), &Evidence::default(), "writers");
    require(&found, failure).map_err(|why| format!("{name}: {why}"))
}

pub(super) fn legal() -> Result<(), Failed> {
    VALID.iter().try_for_each(|(name, steps)| judge(name, steps, None))
}

pub(super) fn each_violation_is_caught() -> Result<(), Failed> {
    INVALID.iter().try_for_each(|(name, steps, failure)| judge(name, steps, Some(failure)))
}

/// An operator's actions may excuse a lost step, but none that counts twice.
pub(super) fn operator() -> Result<(), Failed> {
    let events = [(EventKind::Level, "c"), (EventKind::Emptied, "a"), (EventKind::Emptied, "b")];
    let verdict = |counted, events| {
        let run = (history(&[OK[0], Scrape(counted)]), Evidence::default());
        let (history, evidence) = operated(&run, events);
        verdict_of(&history, &evidence, "writers")
    };
    require(&verdict(&[], &events[..2]), Some("acknowledged"))?;
    require(&verdict(&[], &events), None)?;
    require(&verdict(&[0, 0], &events), Some("2 times"))
}

pub(super) fn too_few() -> Result<(), Failed> {
    let mut evidence = Evidence::default();
    evidence.due.additions = 1;
    let found = verdict_of(&history(&[Acknowledged(0), LOST[0]]), &evidence, "coverage");
    require(&found, Some("0 acknowledged cumulative pushes"))
}

//! A healthy leader keeps its term under faults that only resemble its exit.

use std::time::Duration;

use super::case::Case;
use super::{Finding, Guarantee};

pub(super) const NAME: &str = "stable_term";

pub(super) fn check(case: &Case<'_>) -> Finding {
    if case.evidence.guarantee != Some(Guarantee::StableTerm) {
        return Finding::Skipped("the nemesis may cause elections".to_owned());
    }
    let samples = &case.evidence.status_samples;
    let Some(first) = samples.first() else {
        return Finding::Undecided("there are no status samples".to_owned());
    };
    let Some(other) = samples.iter().find(|sample| sample.term != first.term) else {
        return Finding::Pass;
    };
    let (replica, at) = (&other.replica, Duration::from_nanos(other.at));
    Finding::Fail(format!("at {at:.2?} {replica} was in term {}, not {}", other.term, first.term))
}

//! Self-tests of the checks of memory limits.

use super::counters::{Step, history};
use super::failover::expect;
use super::{Failed, verdict_of};
use crate::checkers::{Evidence, Fault, MemoryPeak, RunawayReport};
use crate::history::{History, OpError, Outcome};

/// A valid report passes, and each change to it fails its checker.
pub(super) fn reports() -> Result<(), Failed> {
    let peaks = |bytes| vec![MemoryPeak { replica: "a".to_owned(), bytes, limit: 100 }];
    let valid = || RunawayReport {
        peaks: peaks(100),
        rejected: 1,
        updates_while_full: 1,
        ..RunawayReport::default()
    };
    for (checker, wrong) in [
        ("memory", RunawayReport { peaks: peaks(101), ..valid() }),
        ("memory", RunawayReport { peaks: peaks(0), ..valid() }),
        ("memory", RunawayReport { wrong_response: Some("507".to_owned()), ..valid() }),
        ("coverage", RunawayReport { rejected: 0, ..valid() }),
        ("coverage", RunawayReport { updates_while_full: 0, ..valid() }),
    ] {
        for (report, passes) in [(valid(), true), (wrong, false)] {
            let case = format!("{report:?}");
            let evidence = Evidence { runaway: Some(report), ..Evidence::default() };
            expect(&verdict_of(&History::default(), &evidence, checker), passes, &case)?;
        }
    }
    Ok(())
}

/// Only an earlier `memory` fault excuses a 413, and only one that names the memory limit.
pub(super) fn too_large() -> Result<(), Failed> {
    for (fault, from, flag, passes) in [
        ("memory any", 0, "--limits.memory", true),
        ("memory any", 100, "--limits.memory", false),
        ("memory any", 0, "--limits.body-bytes", false),
        ("kill any", 0, "--limits.memory", false),
    ] {
        let mut history = history(&[Step::Rejected(0, 413)]);
        history.additions[0].outcome =
            Outcome::Rejected(OpError { status: Some(413), detail: flag.to_owned() });
        let faults = vec![Fault { name: fault.to_owned(), on: Vec::new(), from, to: 200 }];
        let evidence = Evidence { faults, ..Evidence::default() };
        let case = format!("{flag} with {fault} from {from}");
        expect(&verdict_of(&history, &evidence, "valid_responses"), passes, &case)?;
    }
    Ok(())
}

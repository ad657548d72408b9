//! Self-tests of the checks of a runaway job.

use super::failover::expect;
use super::{Failed, verdict_of};
use crate::checkers::{Evidence, MemoryPeak, RunawayReport};
use crate::history::History;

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

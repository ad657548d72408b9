//! Beside a runaway job, every replica stays within its memory limit, and only growth gets 507.

use serde::{Deserialize, Serialize};

use super::Finding;
use super::case::Case;
use crate::history::{Action, Op, Outcome};

pub(super) const NAME: &str = "memory";

/// What the runaway job and its observers recorded.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct RunawayReport {
    pub(crate) peaks: Vec<MemoryPeak>,
    /// The runaway job's acknowledged pushes.
    pub(crate) accepted: u64,
    /// Its pushes that got 507 for the limit that it fills.
    pub(crate) rejected: u64,
    /// The steady job's acknowledged pushes after the first of those.
    pub(crate) updates_while_full: u64,
    /// The first response that either job must not get.
    pub(crate) wrong_response: Option<String>,
}

/// The most anonymous memory that any process of a replica had.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct MemoryPeak {
    pub(crate) replica: String,
    pub(crate) bytes: u64,
    pub(crate) limit: u64,
}

pub(super) fn check(case: &Case<'_>) -> Finding {
    let Some(report) = &case.evidence.runaway else {
        return Finding::Skipped("no runaway job".to_owned());
    };
    // A peak of 0 was not measured.
    let is_wrong = |peak: &&MemoryPeak| !(1..=peak.limit).contains(&peak.bytes);
    if let Some(MemoryPeak { replica, bytes, limit }) = report.peaks.iter().find(is_wrong) {
        return Finding::Fail(format!("{replica} peaked at {bytes} bytes; its limit is {limit}"));
    }
    let rejected_scrape = |op: &Op| {
        let (Outcome::Rejected(error) | Outcome::Unknown(error)) = &op.outcome else { return None };
        (op.action == Action::Scrape && error.status == Some(507))
            .then(|| format!("{}: 507 {}", op.name(), error.detail))
    };
    let wrong = case.history.ops.iter().find_map(rejected_scrape);
    wrong.or_else(|| report.wrong_response.clone()).map_or(Finding::Pass, Finding::Fail)
}

//! Decides whether a drill passes. No I/O.

use super::super::round::{DrillRecord, Round};
use super::super::settings::Thresholds;
use super::super::verify::Comparison;
use super::{Counts, FaultStats, Report};

/// All reasons why the drill fails; empty if it passes.
pub(super) fn reasons(report: &Report) -> Vec<String> {
    let Report { settings, record, faults, at_survivors, .. } = report;
    let thresholds = settings.thresholds;
    let mut reasons = Vec::new();
    let missing = report.missing();
    if missing > thresholds.missing {
        let max = thresholds.missing;
        reasons.push(format!("{missing} acknowledged pushes are missing (--max-missing {max})"));
    }
    let endpoints = report.endpoints.iter().zip(&record.names);
    let balancers =
        endpoints.filter(|(_, name)| name.is_none()).map(|(it, _)| (&*it.url, it.counts));
    let mut judged = balancers.chain([("surviving endpoints", *at_survivors)]);
    reasons.extend(judged.find_map(|it| too_many_failures(thresholds, it)));
    reasons.extend(faults.iter().flat_map(|stats| fault_failures(thresholds, stats)));
    reasons.extend(record.rounds.iter().flat_map(|round| round_failures(thresholds, round)));
    reasons.extend(record.errors.clone());
    reasons
}

/// Whether the last round had an outage, a loss or another finding that a further fault could worsen.
pub(in super::super) fn must_stop(thresholds: Thresholds, record: &DrillRecord) -> bool {
    let missing: usize = record.rounds.iter().map(|round| round.verification.missing).sum();
    missing > thresholds.missing
        || record.rounds.last().is_some_and(|round| {
            round.gap().length() > thresholds.gap || !round_failures(thresholds, round).is_empty()
        })
}

fn too_many_failures(thresholds: Thresholds, (at, it): (&str, Counts)) -> Option<String> {
    let all =
        [("pushes", it.unacknowledged(), it.tried), ("scrapes", it.scrapes_failed, it.scrapes)];
    let (what, count, tried) =
        all.into_iter().find(|it| thresholds.failed.is_exceeded(it.1, it.2))?;
    let max = thresholds.failed.of(tried);
    Some(format!("{count} {what} at {at} did not succeed, of {tried} (--max-failed allows {max})"))
}

fn fault_failures(thresholds: Thresholds, stats: &FaultStats) -> Vec<String> {
    let (mut reasons, name) = (Vec::new(), stats.fault);
    if stats.gap.max > thresholds.gap {
        let (gap, max) = (stats.gap.max.as_millis(), thresholds.gap);
        reasons.push(format!("{name}: no push was acknowledged for {gap} ms (--max-gap {max:?})"));
    }
    let [_, during, _] = stats.latency;
    if let (Some(max), Some(during)) = (thresholds.p99, during)
        && during.p99 > max
    {
        let p99 = during.p99.as_millis();
        reasons.push(format!("{name}: p99 during the fault is {p99} ms (--max-p99 {max:?})"));
    }
    reasons
}

fn round_failures(thresholds: Thresholds, round: &Round) -> Vec<String> {
    let check = &round.verification;
    let stale = round.requests.scrapes.iter().filter(|scrape| scrape.is_stale).count();
    let mut reasons = round.fault_errors.clone();
    reasons.extend(check.recovery_error.clone());
    if round.replicas_down.len() > thresholds.down {
        let (count, max) = (round.replicas_down.len(), thresholds.down);
        reasons.push(format!("{count} replicas were down (--max-away {max})"));
    }
    if stale > 0 {
        reasons.push(format!("{stale} scrapes were stale: they lacked acknowledged pushes"));
    }
    if check.rejected_but_stored > 0 {
        let count = check.rejected_but_stored;
        reasons.push(format!("{count} rejected pushes were applied anyway"));
    }
    reasons.extend(
        check.scrape_errors.iter().map(|why| format!("the verification scrape failed: {why}")),
    );
    for comparison in [&check.digests, &check.bytes] {
        if let Comparison::Different(why) = comparison {
            reasons.push(format!("replicas are not identical: {why}"));
        }
    }
    if let (Comparison::Unknown(why), 2..) = (&check.digests, round.endpoints) {
        reasons.push(format!("replicas could not be compared: {why}"));
    }
    let number = round.number;
    reasons.into_iter().map(|reason| format!("round {number}: {reason}")).collect()
}

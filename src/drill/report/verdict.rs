//! Decides whether a drill passes. No I/O.

use super::super::cluster::Comparison;
use super::super::rounds::{DrillRecord, Round};
use super::super::settings::Thresholds;
use super::{FaultStats, Report};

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
    for (count, what) in [
        (at_survivors.unacknowledged(), "pushes at surviving replicas were not acknowledged"),
        (at_survivors.scrapes_failed, "scrapes at surviving replicas failed"),
    ] {
        if count > thresholds.failed {
            reasons.push(format!("{count} {what} (--max-failed {})", thresholds.failed));
        }
    }
    for stats in faults {
        reasons.extend(fault_failures(thresholds, stats));
    }
    for round in &record.rounds {
        reasons.extend(round_failures(thresholds, record, round));
    }
    reasons.extend(record.errors.clone());
    reasons
}

fn fault_failures(thresholds: Thresholds, stats: &FaultStats) -> Vec<String> {
    let mut reasons = Vec::new();
    let name = stats.fault;
    if stats.gap.max > thresholds.gap {
        let gap = stats.gap.max.as_millis();
        let max = thresholds.gap;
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

fn round_failures(thresholds: Thresholds, record: &DrillRecord, round: &Round) -> Vec<String> {
    let check = &round.verification;
    let stale = round.requests.scrapes.iter().filter(|scrape| scrape.stale > 0).count();
    let has_no_ack_before_fault = |at: &usize| {
        let mut pushes = round.requests.pushes.iter().filter(|push| push.endpoint == *at);
        !pushes.any(|push| push.is_acknowledged() && push.ended < round.fault_at)
    };
    let mut reasons = round.fault_errors.clone();
    reasons.extend(check.recovery_error.clone());
    if let Some(at) = (0..record.endpoints.len()).find(has_no_ack_before_fault) {
        let at = record.endpoints.get(at).map_or("-", String::as_str);
        reasons.push(format!("{at} acknowledged no push before the fault"));
    }
    if round.down.len() > thresholds.down {
        let count = round.down.len();
        let max = thresholds.down;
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
    match &check.digests {
        Comparison::Different(why) => reasons.push(format!("replicas are not identical: {why}")),
        Comparison::Unknown(why) if record.endpoints.len() > 1 => {
            reasons.push(format!("replicas could not be compared: {why}"));
        }
        Comparison::Identical | Comparison::Unknown(_) => {}
    }
    if let Comparison::Different(why) = &check.bytes {
        reasons.push(format!("replicas are not identical: {why}"));
    }
    let number = round.number;
    reasons.into_iter().map(|reason| format!("round {number}: {reason}")).collect()
}

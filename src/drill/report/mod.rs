//! The report of a drill: statistics and verdict, rendered as text, JSON or HTML.
//! A survivor is an endpoint whose replica stayed up in a round.

mod json;
mod svg;
mod text;
mod verdict;

use std::collections::BTreeMap;
use std::time::Duration;

use askama::Template;

pub(super) use self::verdict::must_stop;
use super::fault::Fault;
use super::record::{Outcome, Push};
use super::round::{DrillRecord, Round};
use super::settings::Settings;
use super::stats::Latency;
use super::verify::Comparison;
use crate::time::clock::{UnixNanos, timestamp};

/// The statistics and verdict of a finished drill.
#[derive(Debug, Template)]
#[template(path = "drill.html")]
pub(super) struct Report {
    settings: Settings,
    pub(super) record: DrillRecord,
    start: UnixNanos,
    /// Totals over all rounds and endpoints.
    total: Counts,
    /// Totals over the endpoints whose replicas stayed up.
    at_survivors: Counts,
    faults: Vec<FaultStats>,
    endpoints: Vec<EndpointStats>,
    /// Client error messages and their counts.
    client_errors: BTreeMap<String, usize>,
    /// Why the drill failed; empty if it passed.
    reasons: Vec<String>,
}

/// Counts of pushes and scrapes, by outcome.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
struct Counts {
    tried: usize,
    acknowledged: usize,
    failed: usize,
    unknown: usize,
    scrapes: usize,
    scrapes_failed: usize,
    scrapes_stale: usize,
}

impl Counts {
    fn unacknowledged(self) -> usize {
        self.failed + self.unknown
    }
}

/// The phases of a round, relative to the fault.
const PHASES: [&str; 3] = ["before", "during", "after"];

/// Statistics over all rounds of one fault.
#[derive(Debug, Clone)]
struct FaultStats {
    fault: Fault,
    /// The gap of each round.
    gaps: Vec<Duration>,
    /// The summary of `gaps`.
    gap: Latency,
    /// The latency of acknowledged pushes at survivors, by phase.
    latency: [Option<Latency>; 3],
    at_survivors: Counts,
    missing: usize,
}

/// Statistics of one endpoint over all rounds.
#[derive(Debug, Clone)]
struct EndpointStats {
    url: String,
    name: String,
    counts: Counts,
    /// The longest gap in any round; `gap_surviving` counts only rounds in which it was a survivor.
    gap: Duration,
    gap_surviving: Option<Duration>,
    rounds_down: usize,
    latency: Option<Latency>,
}

impl Report {
    pub(super) fn new(settings: &Settings, record: DrillRecord, start: UnixNanos) -> Report {
        let mut client_errors: BTreeMap<String, usize> = BTreeMap::new();
        for ((_, reason), count) in record.rounds.iter().flat_map(|round| &round.requests.reasons) {
            *client_errors.entry(reason.clone()).or_default() += count;
        }
        let mut report = Report {
            total: count_requests(&record.rounds, |_, _| true),
            at_survivors: count_requests(&record.rounds, Round::is_survivor),
            endpoints: endpoint_stats(&record),
            faults: fault_stats(&record),
            settings: settings.clone(),
            record,
            start,
            client_errors,
            reasons: Vec::new(),
        };
        report.reasons = verdict::reasons(&report);
        report
    }

    /// Renders the report as a self-contained HTML page.
    pub(super) fn html(&self) -> String {
        self.to_string()
    }

    pub(super) fn passed(&self) -> bool {
        self.reasons.is_empty()
    }

    /// The number of acknowledged pushes that were lost.
    fn missing(&self) -> usize {
        self.record.rounds.iter().map(|round| round.verification.missing).sum()
    }

    /// The round with the longest gap.
    fn worst_round(&self) -> Option<&Round> {
        self.record.rounds.iter().max_by_key(|round| round.gap().length())
    }

    /// Whether the replicas were identical after every round: by digest, and by scrape bytes.
    /// Each is `yes`, `no` or `not compared`.
    fn identical(&self) -> [&'static str; 2] {
        let checks = || self.record.rounds.iter().map(|round| &round.verification);
        let worst = [checks().map(|it| &it.digests).max(), checks().map(|it| &it.bytes).max()];
        worst.map(|worst| worst.map_or("yes", Comparison::label))
    }
}

/// Counts the requests at those endpoints of each round that `include` selects.
fn count_requests<'a>(
    rounds: impl IntoIterator<Item = &'a Round>,
    include: impl Fn(&Round, usize) -> bool,
) -> Counts {
    let mut sum = Counts::default();
    for round in rounds {
        for push in round.requests.pushes.iter().filter(|push| include(round, push.endpoint)) {
            sum.tried += 1;
            match push.outcome {
                Outcome::Acknowledged => sum.acknowledged += 1,
                Outcome::Failed => sum.failed += 1,
                Outcome::Unknown => sum.unknown += 1,
            }
        }
        let scrapes = round.requests.scrapes.iter();
        for scrape in scrapes.filter(|scrape| include(round, scrape.endpoint)) {
            sum.scrapes += 1;
            sum.scrapes_failed += usize::from(!scrape.succeeded);
            sum.scrapes_stale += usize::from(scrape.is_stale);
        }
    }
    sum
}

fn fault_stats(record: &DrillRecord) -> Vec<FaultStats> {
    let of = |fault| record.rounds.iter().filter(move |round| round.fault == fault);
    let is_first = |round: &&Round| of(round.fault).all(|other| other.number >= round.number);
    let stats = record.rounds.iter().filter(is_first).map(|&Round { fault, .. }| {
        let rounds: Vec<_> = of(fault).collect();
        let gaps: Vec<_> = rounds.iter().map(|round| round.gap().length()).collect();
        FaultStats {
            fault,
            gap: Latency::from_samples(gaps.iter().copied()).expect("a fault has a round"),
            gaps,
            latency: [0, 1, 2].map(|phase| Latency::from_samples(latencies(&rounds, phase))),
            at_survivors: count_requests(rounds.iter().copied(), Round::is_survivor),
            missing: rounds.iter().map(|round| round.verification.missing).sum(),
        }
    });
    stats.collect()
}

/// The latencies of the pushes of a phase that were acknowledged at survivors.
fn latencies<'a>(rounds: &'a [&'a Round], phase: usize) -> impl Iterator<Item = Duration> + 'a {
    rounds.iter().flat_map(move |round| {
        let in_phase = move |push: &&Push| phase_of(round, push) == phase;
        let pushes = round.requests.pushes.iter().filter(in_phase);
        let pushes =
            pushes.filter(|push| push.is_acknowledged() && round.is_survivor(push.endpoint));
        pushes.map(Push::latency)
    })
}

/// The phase of a push, as an index into [`PHASES`]. One in flight at the fault counts as `during`.
fn phase_of(round: &Round, push: &Push) -> usize {
    if push.ended <= round.fault_at {
        0
    } else if push.due < round.recovered_at {
        1
    } else {
        2
    }
}

fn endpoint_stats(record: &DrillRecord) -> Vec<EndpointStats> {
    let rounds = &record.rounds;
    let stats = record.endpoints.iter().enumerate().map(|(index, url)| {
        let pushes = rounds.iter().flat_map(|round| &round.requests.pushes);
        let pushes = pushes.filter(|push| push.endpoint == index && push.is_acknowledged());
        let gap = |round: &Round| round.gap_at(index).length();
        EndpointStats {
            url: url.clone(),
            name: record.name(index).to_owned(),
            counts: count_requests(rounds, |_, endpoint| endpoint == index),
            gap: rounds.iter().map(gap).max().unwrap_or_default(),
            gap_surviving: rounds.iter().filter(|round| round.is_survivor(index)).map(gap).max(),
            rounds_down: rounds.iter().filter(|round| round.down.contains(&index)).count(),
            latency: Latency::from_samples(pushes.map(Push::latency)),
        }
    });
    stats.collect()
}

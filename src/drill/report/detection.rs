//! Detection time: which health signal fired first after each fault, and how soon.

use super::super::health::SignalEvent;
use super::super::rounds::{DrillRecord, Round};
use super::super::stats::format_ms;
use super::group_by;
use crate::ctl::table::cell;

/// Shown for a round in which no health signal fired.
const NO_SIGNAL: &str = "none fired";

/// The column headers for [`detection_rows`].
pub(super) const DETECTION_HEADER: [&str; 5] =
    ["FAULT", "ROUNDS", "GAP MAX", "DETECTED WITHIN", "FIRST HEALTH SIGNAL"];

/// The detection time table. Rounds with the same fault and first signal share a row.
pub(super) fn detection_rows(rounds: &[Round]) -> Vec<Vec<String>> {
    let groups = group_by(rounds, |round| {
        let first = round.signals_after_fault().next();
        (round.fault, first.map(|(_, event)| describe(event, replica_role(round, event))))
    });
    let rows = groups.into_iter().map(|((fault, signal), rounds)| {
        let gap = rounds.iter().map(|round| round.gap().length()).max();
        let within = rounds.iter().filter_map(|it| Some(it.signals_after_fault().next()?.0)).max();
        let [gap, within] = [gap, within].map(|longest| cell(longest.map(format_ms)));
        let signal = signal.unwrap_or_else(|| NO_SIGNAL.to_owned());
        vec![fault.to_string(), rounds.len().to_string(), gap, within, signal]
    });
    rows.collect()
}

fn describe(event: &SignalEvent, replica: &str) -> String {
    format!("{} of {replica}: {}", event.signal.source, event.signal.detail)
}

/// Describes the replica that raised a signal by its role, so that rows can be merged across rounds.
fn replica_role(round: &Round, event: &SignalEvent) -> &'static str {
    if round.endpoints == 1 {
        "the only endpoint"
    } else if round.down.contains(&event.endpoint) {
        "the replica that was down"
    } else if round.down.is_empty() {
        "a replica"
    } else {
        "another replica"
    }
}

impl DrillRecord {
    /// Describes the first health signal of a round: its delay, and the replica that raised it.
    pub(in super::super) fn first_signal(&self, round: &Round) -> String {
        let Some((after, event)) = round.signals_after_fault().next() else {
            return NO_SIGNAL.to_owned();
        };
        format!("after {}, {}", format_ms(after), self.describe_with_name(event))
    }

    /// A (delay, description) row for the first firing of each signal, on down replicas and on others.
    pub(super) fn signal_rows(&self, round: &Round) -> Vec<(String, String)> {
        let mut known = Vec::new();
        let mut rows = Vec::new();
        for (after, event) in round.signals_after_fault() {
            let kind = (event.signal.source, round.down.contains(&event.endpoint));
            if !known.contains(&kind) {
                known.push(kind);
                rows.push((format_ms(after), self.describe_with_name(event)));
            }
        }
        rows
    }

    fn describe_with_name(&self, event: &SignalEvent) -> String {
        // A single endpoint may be a load balancer, so show its address instead of a replica name.
        let names = if self.endpoints.len() > 1 { &self.cluster.names } else { &self.endpoints };
        describe(event, names.get(event.endpoint).map_or("-", String::as_str))
    }
}

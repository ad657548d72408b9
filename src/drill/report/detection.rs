//! Detection time: which health signal fired first after each fault, and how soon.

use std::time::Duration;

use super::super::fault::Fault;
use super::super::health::SignalEvent;
use super::super::rounds::{DrillRecord, Round};
use super::super::stats::format_ms;
use crate::ctl::table::cell;

/// Shown for a round in which no health signal fired.
const NO_SIGNAL: &str = "none fired";

/// The rounds of one fault in which the same health signal fired first.
struct Detection {
    fault: Fault,
    signal: String,
    rounds: usize,
    /// The longest time without an acknowledged push in these rounds.
    gap: Duration,
    /// The longest time from the fault to the signal; `None` if no signal fired.
    within: Option<Duration>,
}

/// The column headers for [`detection_rows`].
pub(super) const DETECTION_HEADER: [&str; 5] =
    ["FAULT", "ROUNDS", "GAP MAX", "DETECTED WITHIN", "FIRST HEALTH SIGNAL"];

/// The detection time table. Rounds with the same fault and first signal share a row.
pub(super) fn detection_rows(rounds: &[Round]) -> Vec<Vec<String>> {
    let mut all: Vec<Detection> = Vec::new();
    for round in rounds {
        let (fault, gap, first) =
            (round.fault, round.gap().length(), round.signals_after_fault().next());
        let within = first.map(|(after, _)| after);
        let signal = first.map(|(_, event)| describe(event, replica_role(round, event)));
        let signal = signal.unwrap_or_else(|| NO_SIGNAL.to_owned());
        if let Some(row) = all.iter_mut().find(|row| row.fault == fault && row.signal == signal) {
            row.rounds += 1;
            row.gap = row.gap.max(gap);
            row.within = row.within.max(within);
        } else {
            all.push(Detection { fault, signal, rounds: 1, gap, within });
        }
    }
    let row = |Detection { fault, signal, rounds, gap, within }| {
        let within = cell(within.map(format_ms));
        vec![fault.to_string(), rounds.to_string(), format_ms(gap), within, signal]
    };
    all.into_iter().map(row).collect()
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
        let names = if self.endpoints.len() > 1 { &self.names } else { &self.endpoints };
        describe(event, names.get(event.endpoint).map_or("-", String::as_str))
    }
}

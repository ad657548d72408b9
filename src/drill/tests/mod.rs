//! Unit tests of the drill, and the fixtures that they share.

mod args;
mod commands;
mod health;
mod measurement;
mod verdict;

use std::ffi::OsString;
use std::time::Duration;

use crate::ctl::Environment;
use crate::drill::args::parse;
use crate::drill::fault::Fault;
use crate::drill::health::{HealthSignal, SignalEvent, from_metrics, from_readiness};
use crate::drill::record::{Outcome, Push, RequestLog, Scrape};
use crate::drill::report::Report;
use crate::drill::round::{DrillRecord, Round};
use crate::drill::settings::Settings;
use crate::drill::verify::{Comparison, Verification};
use crate::time::clock::UnixNanos;

fn settings(line: &str) -> Settings {
    parse(line.split_whitespace().map(OsString::from), &Environment::default()).expect(line)
}

fn ms(ms: u64) -> Duration {
    Duration::from_millis(ms)
}

fn push(endpoint: usize, due: u64, outcome: Outcome) -> Push {
    Push { endpoint, value: 0, index: None, due: ms(due), ended: ms(due + 4), outcome }
}

const LEADERLESS: &str = "# TYPE quorumgate_has_leader gauge\nquorumgate_has_leader 0\n\
    quorumgate_trouble{reason=\"behind\",severity=\"warning\"} 0\n\
    quorumgate_trouble{reason=\"no_leader\",severity=\"critical\"} 1\n";

fn signal_event(endpoint: usize, at: u64, signal: HealthSignal) -> SignalEvent {
    SignalEvent { endpoint, at: ms(at), signal }
}

/// A 10 s round with two endpoints. The first replica is down from 2 s to 6 s; the second
/// acknowledges nothing from 2 s to 2.5 s.
fn round() -> Round {
    let mut requests = RequestLog::default();
    for due in (0..10_000).step_by(10) {
        let out = (2000..6000).contains(&due);
        let failed = if out { Outcome::Failed } else { Outcome::Acknowledged };
        requests.pushes.push(push(0, due, failed));
        let held = (2000..2500).contains(&due);
        let ended = if held { 2500 } else { due + 4 };
        let there = push(1, due, Outcome::Acknowledged);
        requests.pushes.push(Push { ended: ms(ended), ..there });
    }
    let scrape = Scrape { endpoint: 1, due: ms(1), ended: ms(2), succeeded: true, is_stale: false };
    requests.scrapes.push(scrape);
    Round {
        fault: Fault::Kill,
        number: 1,
        leaders: ["a".to_owned(), "b".to_owned()],
        endpoints: 2,
        down: vec![0],
        fault_at: ms(2000),
        healed_at: Some(ms(5000)),
        recovered_at: ms(6000),
        end: ms(10_000),
        signals: vec![
            signal_event(0, 2100, from_readiness(None).unwrap()),
            signal_event(1, 3200, from_metrics(LEADERLESS).remove(0)),
            signal_event(1, 3250, from_metrics(LEADERLESS).remove(1)),
        ],
        requests,
        verification: Verification {
            missing_at: vec![Some(0), Some(0)],
            digests: Comparison::Identical,
            bytes: Comparison::Identical,
            ..Verification::default()
        },
        ..Round::default()
    }
}

fn drill_record(rounds: Vec<Round>) -> DrillRecord {
    DrillRecord {
        run: "run".to_owned(),
        endpoints: vec!["http://a<&\">".to_owned(), "http://b".to_owned()],
        names: vec![Some("a".to_owned()), None],
        rounds,
        skipped: vec![(Fault::PowerCut, "needs root".to_owned())],
        ..DrillRecord::default()
    }
}

fn report(line: &str, round: Round) -> Report {
    Report::new(&settings(line), drill_record(vec![round]), UnixNanos(0))
}

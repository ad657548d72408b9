//! Gaps, percentiles, push outcomes and expected values.

use std::collections::BTreeSet;

use http::StatusCode;

use super::{ms, push};
use crate::drill::client::{classify_error, parse_group_values};
use crate::drill::record::{ExpectedState, Ledger, Outcome, Push, RequestLog, value};
use crate::drill::stats::{Gap, Latency, longest_gap};

#[test]
fn the_longest_gap_ignores_gaps_before_the_fault() {
    let gap = |successes: &[u64], fault, end| {
        longest_gap(successes.iter().map(|at| ms(*at)), ms(fault), ms(end))
    };
    let from_to = |from, to| Gap { from: ms(from), to: ms(to) };
    // A longer gap before the fault does not count.
    assert_eq!(gap(&[10, 500, 600, 900, 910], 600, 1000), from_to(600, 900));
    // The gap starts at the last success before the fault.
    assert_eq!(gap(&[10, 590, 900, 950], 600, 1000), from_to(590, 900));
    // Without a later success, the gap lasts until the end.
    assert_eq!(gap(&[10, 590, 1500], 600, 1000), from_to(590, 1000));
    assert_eq!(gap(&[], 600, 1000), from_to(0, 1000));
    // The input need not be sorted.
    assert_eq!(gap(&[900, 10, 590], 600, 910), from_to(590, 900));
}

#[test]
fn percentiles_use_the_nearest_rank() {
    let latency = Latency::from_samples((1..=100).rev().map(ms)).unwrap();
    assert_eq!((latency.count, latency.max), (100, ms(100)));
    assert_eq!((latency.p50, latency.p99), (ms(50), ms(99)));
    let one = Latency::from_samples([ms(7)].into_iter()).unwrap();
    assert_eq!((one.p50, one.p99, one.max), (ms(7), ms(7), ms(7)));
    assert_eq!(Latency::from_samples(std::iter::empty()), None);
    assert_eq!(Latency::from_samples([3, 1, 2, 9].map(ms).into_iter()).unwrap().p50, ms(2));
}

#[test]
fn an_error_counts_as_failed_only_if_the_push_cannot_be_applied() {
    for (status, header, outcome) in [
        (400, None, Outcome::Failed),
        (507, None, Outcome::Failed),
        (503, Some("no_quorum; applied=no"), Outcome::Failed),
        (503, Some("a_newer_code; applied=no"), Outcome::Failed),
        (503, Some("timeout; applied=unknown"), Outcome::Unknown),
        (503, Some("audit_failed; applied=yes"), Outcome::Unknown),
        (503, None, Outcome::Unknown),
        (502, None, Outcome::Unknown),
    ] {
        let mut headers = http::HeaderMap::new();
        if let Some(header) = header {
            headers.insert("x-quorumgate-error", header.parse().unwrap());
        }
        let status = StatusCode::from_u16(status).unwrap();
        assert_eq!(classify_error(status, &headers), outcome, "{status} {header:?}");
    }
}

#[test]
fn scrape_parsing_selects_the_values_of_one_run() {
    let scrape = b"# TYPE quorumgate_drill_push gauge\n\
        quorumgate_drill_push{instance=\"\",job=\"quorumgate_drill\",push=\"7\",run=\"a\"} 1.000007e+06\n\
        quorumgate_drill_push{instance=\"\",job=\"quorumgate_drill\",push=\"8\",run=\"b\"} 8\n\
        quorumgate_drill_push{push=\"x\"} 8\nother{push=\"9\",run=\"a\"} 9\n";
    assert_eq!(parse_group_values(scrape, "a").into_iter().collect::<Vec<_>>(), [(7, 1_000_007)]);
}

#[test]
fn the_ledger_skips_retired_groups() {
    let ledger = Ledger::new(3, BTreeSet::from([0, 2]));
    assert_eq!([ledger.take_group(), ledger.take_group()], [1, 3]);
    assert_eq!(ledger.value(1), value(3, 1));
    ledger.record_push(push(0, 1, 0, Outcome::Acknowledged), None);
    ledger.record_push(push(0, 3, 0, Outcome::Unknown), Some("why".to_owned()));
    let shown = |group, value| [(group, value)].into_iter().collect();
    assert_eq!(ledger.count_missing(ms(5), &shown(1, value(3, 1))), 0);
    assert_eq!(ledger.count_missing(ms(5), &shown(1, value(2, 1))), 1);
    assert_eq!(ledger.count_missing(ms(3), &shown(9, 9)), 0);
    assert_eq!(ledger.finish().reasons["why"], 1);
}

#[test]
fn values_of_earlier_rounds_are_still_expected() {
    let request_log =
        |pushes: &[Push]| RequestLog { pushes: pushes.to_vec(), ..RequestLog::default() };
    let mut expected = ExpectedState::default();
    expected
        .add(1, &request_log(&[0, 1, 2, 3].map(|group| push(0, group, 0, Outcome::Acknowledged))));
    let ends = [(0, Outcome::Acknowledged), (1, Outcome::Failed), (2, Outcome::Unknown)];
    expected.add(2, &request_log(&ends.map(|(group, outcome)| push(0, group, 0, outcome))));
    assert_eq!(expected.retired, BTreeSet::from([2]));
    let kept = [(0, value(2, 0)), (1, value(1, 1)), (3, value(1, 3))].into_iter().collect();
    assert_eq!(expected.missing_in(&kept), [0; 0]);
    let old = [(0, value(1, 0)), (1, value(2, 1))].into_iter().collect();
    assert_eq!(expected.missing_in(&old), [0, 1, 3]);
}

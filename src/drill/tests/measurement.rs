//! Gaps, percentiles, push outcomes and expected values.

use http::StatusCode;

use super::ms;
use crate::drill::record::Outcome;
use crate::drill::series::{Pool, SERIES, Values};
use crate::drill::stats::{Gap, Latency, longest_gap};
use crate::drill::workload::classify_error;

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
fn a_series_is_reused_only_while_scrapes_show_its_value() {
    let (mut pool, now) = (Pool::default(), tokio::time::Instant::now());
    let mut stored: Values = std::iter::from_fn(|| pool.take()).map(|v| (v % SERIES, v)).collect();
    for value in stored.values().filter(|value| **value != 9) {
        pool.finish(*value, Outcome::Acknowledged, now..now + ms(2));
    }
    assert_eq!((stored.len() as u64, pool.take()), (SERIES, None));
    pool.finish(9, Outcome::Failed, now..now);
    let at = |time| now + ms(time)..now + ms(time);
    assert!(pool.observe(&stored, at(0)).is_empty());
    stored.insert(2, 0);
    // The value may have expired at 2, unless a scrape after its acknowledgement has lacked it.
    assert_eq!([0, 2, 1].map(|time| pool.observe(&stored, at(time)).len()), [1, 0, 1]);
    let lost = pool.observe(&stored, at(2)).clone();
    assert_eq!([pool.take(), pool.take()], [Some(SERIES + 1), Some(SERIES + 3)]);
    assert_eq!((pool.settle(&lost), lost), (1, [2].into()));
    assert!(pool.observe(&stored, at(1)).is_empty(), "a loss counts once");
}

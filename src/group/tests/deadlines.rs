//! Expiry as the manual describes it. Entries are one second apart, starting at 1 s.

use std::time::Duration;

use super::*;
use crate::group::{Schedule, Selection, Selector};

fn ttl(seconds: u64) -> Schedule {
    Schedule { ttl: Some(Duration::from_secs(seconds)), ..Schedule::default() }
}

fn rule(seconds: u64) -> Schedule {
    Schedule { ttl_by_rule: Duration::from_secs(seconds), ..Schedule::default() }
}

fn every(seconds: u64) -> Schedule {
    Schedule { expect_every: Some(Duration::from_secs(seconds)), ..Schedule::default() }
}

fn expire(seconds: i64) -> Change {
    Change::Expire { until: UnixNanos(seconds * SECOND), most: 2 }
}

fn jobs(fixture: &Fixture) -> String {
    fixture.store.view().jobs().map(crate::group::JobUsage::job).collect()
}

#[test]
fn every_push_renews_the_ttl_and_client_ttls_override_rules() {
    let (mut fixture, none) = (Fixture::new(), Schedule::default());
    for (body, schedule, expires) in [
        ("rejected 1 5\n", rule(10), Some(11)),
        ("a 1\n", rule(20), Some(22)),
        ("a 1\n", none, None),
        ("a 1\n", ttl(100), Some(104)),
        ("a 1\n", none, Some(105)),
        ("rejected 1 5\n", rule(10), Some(106)),
        ("a 1\n", ttl(0), None),
        ("a 1\n", rule(10), None),
    ] {
        fixture.apply(put("j", body).scheduled(schedule));
        assert_eq!(fixture.store.next_deadline().map(|at| at.0 / SECOND), expires, "{schedule:?}");
    }
}

#[test]
fn a_rejected_push_cannot_shorten_the_ttl_of_accepted_data() {
    let (mut fixture, rejected) = (Fixture::new(), "rejected 1 5\n");
    for (body, seconds, expires) in [
        (rejected, 10, Some(11)),
        ("a 1\n", 0, None),
        (rejected, 1, None),
        ("a 1\n", 100, Some(104)),
        (rejected, 1, Some(105)),
        (rejected, 200, Some(206)),
    ] {
        fixture.apply(put("j", body).scheduled(ttl(seconds)));
        assert_eq!(fixture.store.next_deadline().map(|at| at.0 / SECOND), expires);
    }
}

#[test]
fn a_rule_counts_from_when_an_expected_push_is_due() {
    let schedule = Schedule { expect_every: every(100).expect_every, ..rule(10) };
    let mut fixture = Fixture::with([put("j", "a 1\n").scheduled(schedule), expire(110)]);
    assert_eq!(jobs(&fixture), "j");
    fixture.apply(expire(111));
    assert_eq!(jobs(&fixture), "");
}

#[test]
fn groups_expire_only_by_an_entry_and_earliest_first() {
    let ttls = [("a", 30), ("b", 1), ("c", 10), ("d", 50), ("e", 0)];
    let mut fixture = Fixture::with(ttls.map(|(job, s)| put(job, "m 1\n").scheduled(ttl(s))));
    for (until, left) in [(2, "abcde"), (40, "ade"), (53, "de"), (54, "e"), (9999, "e")] {
        fixture.apply(expire(until));
        assert_eq!(jobs(&fixture), left);
    }
}

#[test]
fn only_a_successful_push_clears_overdue() {
    let mut fixture = Fixture::new();
    for (change, expected) in [
        (put("j", "a 1\n").scheduled(every(10)), Some("0")),
        (expire(10), Some("0")),
        (expire(11), Some("1")),
        (put("j", "rejected 1 5\n"), Some("1")),
        (put("j", "push_overdue 7\n"), Some("0")),
        (expire(15), Some("1")),
        (post("j", "a 1\n").scheduled(every(0)), None),
        // A group that expects no push may use the name itself.
        (post("j", "push_overdue 7\n"), Some("7")),
        (expire(9999), Some("7")),
    ] {
        fixture.apply(change);
        let text = fixture.text();
        let series = r#"push_overdue{instance="",job="j"} "#;
        assert_eq!(text.lines().find_map(|line| line.strip_prefix(series)), expected, "{text}");
    }
}

#[test]
fn a_selection_deletes_matching_groups_that_are_old_enough() {
    let mut fixture = Fixture::with(["a", "b", "c", "d", "e"].map(|job| put(job, "m 1\n")));
    fixture.apply(put("a", "rejected 1 5\n"));
    let selectors = Selector::parse_all(&[r#"job=~"a|b|e""#, r#"job="d""#]).unwrap();
    let before = Some(UnixNanos(5 * SECOND));
    fixture.apply(Change::DeleteSelected(Selection { selectors, before }));
    assert_eq!(jobs(&fixture), "ace");
    let deleted = fixture.store.take_removed().selected.remove(0).1;
    assert_eq!(deleted.iter().map(|key| key.job()).collect::<String>(), "bd");
}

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

/// The `push_overdue` samples, without their name.
fn overdue(fixture: &Fixture) -> String {
    let text = fixture.text().replace("instance=\"\",", "").replace('"', "");
    text.lines().filter_map(|line| line.strip_prefix("push_overdue")).collect()
}

#[test]
fn a_conflict_over_push_overdue_fails_no_push_from_format_4_on() {
    for pushed in [
        "m 1\npush_overdue 7\n",
        "m 1\n# TYPE push_overdue summary\npush_overdue_sum 7\n",
        "m 1\n# TYPE push_overdue gauge\npush_overdue{x=\"1\"} 7\n",
    ] {
        let changes = [put("j", pushed), put("j/x=1", "n 1\n").scheduled(every(10))];
        for [first, second] in [changes.clone(), [changes[1].clone(), changes[0].clone()]] {
            let mut fixture = Fixture::new();
            fixture.format = BatchFormat::V3;
            assert_eq!(fixture.apply(first), Outcome::Applied);
            assert!(matches!(fixture.apply(second.clone()), Outcome::Rejected(_)), "{pushed}");
            fixture.format = BatchFormat::V4;
            assert_eq!(fixture.apply(second), Outcome::Applied, "{pushed}");
            assert_eq!(overdue(&fixture), "{job=j,x=1} 0", "{pushed}");
            let view = fixture.store.view();
            assert_eq!(samples(&view).len(), 2);
            assert_eq!(usage::sizes(&view), [("j".into(), 2, 7, view.state_bytes())]);
        }
    }
}

#[test]
fn a_pushed_push_overdue_stays_until_it_conflicts() {
    let gauge = put("a", "# TYPE push_overdue gauge\npush_overdue 7\n");
    let mut fixture = Fixture::with([gauge, put("b", "").scheduled(every(10))]);
    assert_eq!(overdue(&fixture), "{job=a} 7{job=b} 0");
    assert_eq!(fixture.apply(post("a", "push_overdue 8\n")), Outcome::Applied);
    assert_eq!(overdue(&fixture), "{job=b} 0");
    // This group cannot exist beside the other, and must not take its gauge.
    let twin = put("b/instance=", "").scheduled(every(10));
    assert!(matches!(fixture.apply(twin), Outcome::Rejected(_)));
    assert_eq!(overdue(&fixture), "{job=b} 0");
}

#[test]
fn a_selection_deletes_matching_groups_that_are_old_enough() {
    let mut fixture = Fixture::with(["a", "b", "c", "d", "e"].map(|job| put(job, "m 1\n")));
    fixture.apply(put("a", "rejected 1 5\n"));
    let selectors = Selector::parse_all(&[r#"job=~"a|b|e""#, r#"job="d""#]).unwrap();
    let before = Some(UnixNanos(5 * SECOND));
    fixture.apply(Change::DeleteSelected(Selection { selectors, before }));
    assert_eq!(jobs(&fixture), "ace");
    let deleted = fixture.store.take_report().removals.remove(0).keys;
    assert_eq!(deleted.iter().map(|key| key.job()).collect::<String>(), "bd");
}

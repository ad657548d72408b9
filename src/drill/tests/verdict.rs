//! The verdict and the rendered reports.

use serde_json::{Value, json};

use super::{drill_record, ms, report, round, settings};
use crate::drill::report::{Report, must_stop};
use crate::drill::round::{DrillRecord, Round};
use crate::drill::verify::Comparison::{Different, Unknown};
use crate::time::clock::UnixNanos;

#[test]
fn only_survivors_count_for_the_verdict() {
    let report = report("drill", round());
    assert!(report.passed(), "{}", report.text());
    let json: Value = serde_json::from_str(&report.json()).unwrap();
    assert_eq!(
        json["pushes"],
        json!({ "tried": 2000, "acknowledged": 1600, "failed": 400, "unknown": 0 })
    );
    assert_eq!(json["pushes_at_survivors"]["failed"], 0);
    assert_eq!(json["faults"][0]["gap_ms"]["max"], 506.0);
    assert_eq!(json["endpoints"][0]["gap_ms"], 4010.0);
    assert_eq!(json["endpoints"][0]["gap_surviving_ms"], Value::Null);
    assert_eq!(json["faults"][0]["latency_ms"]["before"]["max"], 4.0);
    assert_eq!(json["faults"][0]["latency_ms"]["during"]["max"], 500.0);
    assert_eq!(json["faults"][0]["latency_ms"]["after"]["count"], 400);
    assert_eq!(json["verdict"]["pass"], true);
}

/// Modifies a passing round.
type Change = fn(&mut Round);

/// Flags and changes that fail a drill, each with a part of the expected reason.
const FAILURES: &[(&str, Change, &str)] = &[
    ("--max-gap 500ms", |_| {}, "kill: no push was acknowledged for 506 ms (--max-gap 500ms)"),
    ("--max-p99 100ms", |_| {}, "p99 during the fault is"),
    ("--max-failed 19.9%", |it| it.down.clear(), "of 2000 (--max-failed allows 398)"),
    ("--max-failed 0", |it| it.requests.scrapes[0].succeeded = false, "1 scrapes at http://b"),
    ("--max-gap 4s", |it| it.balancers.push(0), "no push was acknowledged for 4010 ms"),
    ("", |it| it.verification.missing = 1, "1 acknowledged pushes are missing"),
    ("", |it| it.requests.scrapes[0].is_stale = true, "1 scrapes were stale"),
    ("", |it| it.verification.rejected_but_stored = 2, "2 rejected pushes"),
    ("", |it| it.verification.recovery_error = Some("b is down".into()), "b is down"),
    ("", |it| it.verification.scrape_errors.push("b: x".into()), "scrape failed: b: x"),
    ("", |it| it.verification.digests = Different("d".into()), "identical: d"),
    ("", |it| it.verification.bytes = Different("e".into()), "identical: e"),
    ("", |it| it.verification.digests = Unknown("f".into()), "compared: f"),
    ("", |it| it.replicas_down = ["a".into(), "b".into()].into(), "2 replicas were down"),
    ("", |it| it.fault_errors.push("no leader".into()), "round 1: no leader"),
];

#[test]
fn each_threshold_and_each_finding_fails_a_drill() {
    for (flags, change, part) in FAILURES {
        let (line, mut round) = (&format!("drill {flags}"), round());
        change(&mut round);
        let stops = must_stop(settings(line).thresholds, &drill_record(vec![round.clone()]));
        assert_eq!(stops, flags.is_empty() || flags.contains("gap"), "{part}");
        let report = report(line, round);
        let text = report.text();
        assert!(!report.passed() && text.contains(part), "{part}: {text}");
        let (head, _) = text.split_once("\n\n").unwrap();
        assert!(head.starts_with("verdict: FAIL\nFAILED: ") && head.contains(part), "{text}");
        assert!(text.ends_with("verdict: FAIL\n"), "{text}");
    }
    let mut missing = round();
    missing.verification.missing = 1;
    assert!(report("drill --max-missing 1", missing).passed());
    let balanced = report("drill --max-failed 20%", Round { down: Vec::new(), ..round() });
    assert!(balanced.passed() && balanced.text().contains(" 400 (50% for 3990 ms) "));
    let cut_short = vec!["round 2: b is down".to_owned()];
    let record = DrillRecord { errors: cut_short, ..drill_record(vec![round()]) };
    let text = Report::new(&settings("drill"), record, UnixNanos(0)).text();
    assert!(text.contains("FAILED: round 2: b is down"), "{text}");
}

#[test]
fn all_endpoints_count_if_all_replicas_were_down() {
    let mut all = round();
    all.down = vec![0, 1];
    assert!(all.is_survivor(0) && all.is_survivor(1));
    let mut some = round();
    some.down = vec![1];
    assert!(some.is_survivor(0) && !some.is_survivor(1));
    assert_eq!(some.gap().length(), ms(4010));
}

#[test]
fn text_and_html_begin_with_the_verdict() {
    let report = report("drill", round());
    assert!(report.text().starts_with("verdict: PASS\n\nROUND "), "{}", report.text());
    let page = report.html();
    let first = page.split_once("<main>\n").unwrap().1.lines().next().unwrap();
    assert!(first.starts_with("<h1>") && first.contains(">passed<"), "{first}");
}

#[test]
fn the_html_report_is_self_contained_and_well_formed() {
    let page = report("drill", round()).html();
    for part in
        ["passed", "Skipped power-cut: needs root", "506 ms", "4010 ms", "fault", "healthy again"]
    {
        assert!(page.contains(part), "{part} is missing");
    }
    assert!(page.contains("http://a&lt;&amp;&quot;&gt;"), "endpoints are escaped in charts");
    assert!(!page.contains("http://a<"), "endpoints are escaped");
    for foreign in ["src=", "href=", "url(", "@import", "<script", "<link"] {
        assert!(!page.contains(foreign), "the page has an external reference: {foreign}");
    }
    for tag in ["svg", "figure", "table", "div", "text"] {
        let opened =
            page.matches(&format!("<{tag} ")).count() + page.matches(&format!("<{tag}>")).count();
        assert_eq!(opened, page.matches(&format!("</{tag}>")).count(), "{tag}");
    }
    assert!(!page.contains("NaN") && !page.contains("inf "), "no number is out of bounds");
}

#[test]
fn every_chart_has_a_version_that_fits_a_phone() {
    let page = report("drill", round()).html();
    let figures: Vec<_> = page.split("<figure>").skip(1).collect();
    assert_eq!(figures.len(), 1);
    for figure in figures {
        let (_, chart) = figure.split_once(r#"<svg class="narrow" viewBox="0 0 340 "#).unwrap();
        let (chart, _) = chart.split_once("</svg>").unwrap();
        for rest in chart.split(r#" x=""#).skip(1) {
            let x: f64 = rest.split('"').next().unwrap().parse().unwrap();
            assert!((0.0..=340.0).contains(&x), "{x} is outside the chart");
        }
    }
}

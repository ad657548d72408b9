//! The verdict and the rendered reports.

use serde_json::{Value, json};

use super::{drill_record, ms, report, round, settings};
use crate::drill::cluster::Comparison;
use crate::drill::report::Report;
use crate::drill::rounds::{DrillRecord, Round};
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
type Change = Box<dyn Fn(&mut Round)>;

/// Command lines and changes that fail a drill, each with a part of the expected reason.
fn failing_cases() -> Vec<(&'static str, Change, &'static str)> {
    vec![
        (
            "drill --max-gap 500ms",
            Box::new(|_| {}),
            "kill: no push was acknowledged for 506 ms (--max-gap 500ms)",
        ),
        ("drill --max-p99 100ms", Box::new(|_| {}), "p99 during the fault is"),
        (
            "drill",
            Box::new(|round| round.verification.missing = 1),
            "1 acknowledged pushes are missing",
        ),
        ("drill", Box::new(|round| round.down.clear()), "400 pushes at surviving replicas"),
        (
            "drill --max-failed 400",
            Box::new(|round| round.down.clear()),
            "no push was acknowledged for",
        ),
        ("drill", Box::new(|round| round.requests.scrapes[0].stale = 1), "1 scrapes were stale"),
        (
            "drill",
            Box::new(|round| {
                round.requests.scrapes.iter_mut().for_each(|scrape| scrape.succeeded = false);
            }),
            "scrapes at surviving replicas failed (--max-failed 0)",
        ),
        (
            "drill",
            Box::new(|round| round.verification.rejected_but_stored = 2),
            "2 rejected pushes",
        ),
        (
            "drill",
            Box::new(|round| round.verification.recovery_error = Some("b is down".to_owned())),
            "b is down",
        ),
        (
            "drill",
            Box::new(|round| round.verification.scrape_errors.push("b: x".to_owned())),
            "scrape failed: b: x",
        ),
        (
            "drill",
            Box::new(|round| round.verification.digests = Comparison::Different("d".to_owned())),
            "identical: d",
        ),
        (
            "drill",
            Box::new(|round| round.verification.bytes = Comparison::Different("e".to_owned())),
            "identical: e",
        ),
        (
            "drill",
            Box::new(|round| round.verification.digests = Comparison::Unknown("f".to_owned())),
            "compared: f",
        ),
        (
            "drill",
            Box::new(|round| round.fault_at = ms(1)),
            "acknowledged no push before the fault",
        ),
        ("drill", Box::new(|round| round.down = vec![0, 1]), "2 replicas were down (--max-away 1)"),
        (
            "drill",
            Box::new(|round| round.fault_errors.push("no leader".to_owned())),
            "round 1: no leader",
        ),
    ]
}

#[test]
fn each_threshold_and_each_finding_fails_a_drill() {
    for (line, change, part) in failing_cases() {
        let mut round = round();
        change(&mut round);
        if line.contains("--max-failed") {
            // Only the endpoints together have gaps.
            round.requests.pushes.retain(|push| push.endpoint == 0);
        }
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
    assert!(report.text().starts_with("verdict: PASS\n\nrun "), "{}", report.text());
    let page = report.html();
    let first = page.split_once("<body>\n").unwrap().1.lines().next().unwrap();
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
    for total in [[2000, 1600, 400, 0], [1000, 1000, 0, 0]] {
        let cells = total.map(|count| format!("<td>{count}</td>")).concat();
        assert!(page.contains(&format!("</th>{cells}")), "{total:?} is missing");
    }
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
    assert_eq!(figures.len(), 2);
    for figure in figures {
        let (_, chart) = figure.split_once(r#"<svg class="narrow" viewBox="0 0 340 "#).unwrap();
        let (chart, _) = chart.split_once("</svg>").unwrap();
        for rest in chart.split(r#" x=""#).skip(1) {
            let x: f64 = rest.split('"').next().unwrap().parse().unwrap();
            assert!((0.0..=340.0).contains(&x), "{x} is outside the chart");
        }
    }
}

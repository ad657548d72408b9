//! Cluster health, health signals and detection time.

use http::StatusCode;
use serde_json::{Value, json};

use super::{LEADERLESS, ms, report, round, signal_event};
use crate::api::cluster::ClusterInfo;
use crate::drill::cluster::check_healthy;
use crate::drill::health::{HealthSignal, from_metrics, from_readiness, from_status};

fn status(name: &str, leader: &str, down: Option<&str>) -> ClusterInfo {
    let member = |name: &str| {
        json!({ "name": name, "address": format!("{name}:1"), "voter": true,
            "reachable": down != Some(name) })
    };
    let info = json!({ "cluster_id": "c", "replica": name, "leader": leader, "term": 2, "healthy": true,
        "members": [member("a"), member("b")] });
    serde_json::from_value(info).unwrap()
}

#[test]
fn a_cluster_is_healthy_when_all_endpoints_agree() {
    check_healthy(&[status("a", "b", None), status("b", "b", None)]).unwrap();
    for (statuses, part) in [
        (
            vec![status("a", "b", None), status("b", "a", None)],
            "b follows leader a, but others follow b",
        ),
        (vec![status("a", "b", Some("b"))], "b is down: unreachable from a"),
        (vec![status("a", "", None)], "unhealthy"),
        (
            vec![ClusterInfo { waits_for: Some("a peer".to_owned()), ..status("a", "", None) }],
            "a reports an unhealthy status: a peer",
        ),
    ] {
        let why = check_healthy(&statuses).unwrap_err().to_string();
        assert!(why.contains(part), "{why}");
    }
}

#[test]
fn health_signals_are_parsed() {
    let describe = |signs: &[HealthSignal]| -> Vec<String> {
        signs.iter().map(|sign| format!("{}: {}", sign.source, sign.detail)).collect()
    };
    assert_eq!(from_readiness(Some(StatusCode::OK)), None);
    let unready = [Some(StatusCode::SERVICE_UNAVAILABLE), None].map(|s| from_readiness(s).unwrap());
    assert_eq!(describe(&unready), ["/-/ready: 503", "/-/ready: no answer"]);
    let metrics = ["quorumgate_has_leader: 0", "quorumgate_trouble: no_leader, critical"];
    assert_eq!(describe(&from_metrics(LEADERLESS)), metrics);
    let trouble = json!({ "reason": "member_down", "severity": "warning", "text": "b is down" });
    let status = from_status(&serde_json::from_value(json!({ "troubles": [trouble] })).unwrap());
    assert_eq!(describe(&status), ["ctl status: member_down, warning"]);
    assert_eq!(from_status(&serde_json::from_value(json!({ "healthy": true })).unwrap()), []);
}

#[test]
fn the_report_shows_the_first_signal_after_the_fault() {
    let mut with_early_signal = round();
    with_early_signal.signals.insert(0, signal_event(1, 1999, from_metrics(LEADERLESS).remove(0)));
    for round in [round(), with_early_signal] {
        let report = report("drill", round);
        let row = "100 ms           /-/ready of a: no answer";
        assert!(report.text().contains(row), "{}", report.text());
        let json: Value = serde_json::from_str(&report.json()).unwrap();
        let first =
            json!({ "after_ms": 100.0, "endpoint": 0, "sign": "/-/ready", "says": "no answer" });
        assert_eq!(json["rounds"][0]["first_sign"], first);
        assert_eq!(json["rounds"][0]["signs"].as_array().unwrap().len(), 3);
        assert!(report.html().contains(">fault detected</text>"));
    }
}

#[test]
fn the_report_shows_that_no_signal_fired() {
    let mut quiet = round();
    quiet.signals.clear();
    let report = report("drill", quiet);
    let row = "-                none fired";
    assert!(report.text().contains(row), "{}", report.text());
    let json: Value = serde_json::from_str(&report.json()).unwrap();
    assert_eq!(json["rounds"][0]["first_sign"], Value::Null);
}

#[test]
fn the_time_of_a_manual_fault_is_estimated_from_the_load() {
    // The last healthy probe was 300 ms before the fault, or shortly after it.
    for last_healthy in [1700, 2050] {
        let mut round = round();
        round.fault_at = ms(last_healthy);
        round.estimate_fault_time();
        assert_eq!(round.fault_at, ms(1994), "the last success of the replica that is down");
    }
    // If the gap began after the first signal, the time of the probe is kept.
    let mut unaffected = round();
    unaffected.fault_at = ms(1700);
    unaffected.signals[0].at = ms(1900);
    unaffected.estimate_fault_time();
    assert_eq!(unaffected.fault_at, ms(1700));
}

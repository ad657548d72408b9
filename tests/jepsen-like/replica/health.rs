//! Reads a replica's health signals: alert metrics, cluster status and readiness.

use std::net::SocketAddr;
use std::time::Duration;

use serde_json::Value;

use crate::checkers::{HealthLevel, HealthSignal};
use crate::support::http::{self, Response};

/// The timeout of a typical scraper or probe.
const LIMIT: Duration = Duration::from_secs(1);
const TROUBLE: &str = "quorumgate_trouble{reason=\"";

pub(crate) const SIGNALS: [HealthSignal; 3] =
    [HealthSignal::Alert, HealthSignal::Status, HealthSignal::Ready];

/// Reads one signal's level and reasons; `None` without a usable response.
pub(crate) fn read(web: SocketAddr, signal: HealthSignal) -> Option<(HealthLevel, Vec<String>)> {
    let target = match signal {
        HealthSignal::Alert => "/-/metrics",
        HealthSignal::Status => "/api/v1/cluster",
        HealthSignal::Ready => "/-/ready?verbose",
    };
    let response = http::send(web, "GET", target, b"", LIMIT).ok()?;
    match signal {
        HealthSignal::Alert if response.status != 200 => None,
        HealthSignal::Alert => alert(&response),
        HealthSignal::Status => status(&response),
        HealthSignal::Ready => Some(ready(&response)),
    }
}

fn level(is_critical: bool, is_healthy: bool) -> HealthLevel {
    match (is_critical, is_healthy) {
        (true, _) => HealthLevel::Red,
        (false, false) => HealthLevel::Yellow,
        (false, true) => HealthLevel::Green,
    }
}

fn alert(response: &Response) -> Option<(HealthLevel, Vec<String>)> {
    let has_leader = response.metric("quorumgate_has_leader")? > 0.0;
    let text = response.text();
    let raised = text.lines().filter_map(|line| line.strip_prefix(TROUBLE)?.strip_suffix("\"} 1"));
    let raised: Vec<(&str, &str)> =
        raised.filter_map(|labels| labels.split_once("\",severity=\"")).collect();
    let is_critical = raised.iter().any(|(_, severity)| *severity == "critical");
    let reasons = raised.iter().map(|(reason, _)| (*reason).to_owned()).collect();
    Some((level(is_critical, has_leader), reasons))
}

fn status(response: &Response) -> Option<(HealthLevel, Vec<String>)> {
    let json: Value = serde_json::from_slice(&response.body).ok()?;
    let data = &json["data"];
    let issues = data["troubles"].as_array().cloned().unwrap_or_default();
    let is_critical = issues.iter().any(|issue| issue["severity"] == "critical");
    let reasons = issues.iter().filter_map(|issue| issue["reason"].as_str());
    Some((level(is_critical, data["healthy"] == true), reasons.map(str::to_owned).collect()))
}

fn ready(response: &Response) -> (HealthLevel, Vec<String>) {
    let text = response.text();
    let failed = text.lines().filter_map(|line| line.split_once(": failed"));
    (level(response.status != 200, true), failed.map(|(check, _)| check.to_owned()).collect())
}

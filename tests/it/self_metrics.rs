//! Self-metrics, compared with the Pushgateway's.

use std::collections::BTreeSet;

use crate::harness::eventually;
use crate::harness::process::{Pushgateway, Server, WAIT_TIMEOUT};

/// Requests for every handler and outcome that the Pushgateway counts, and some that it does not.
const REQUESTS: &[(&str, &str, &str)] = &[
    ("PUT", "/metrics/job/j", "a 1\n"),
    ("POST", "/metrics/job/j", "b 2\n"),
    ("PUT", "/metrics/job/j", "a 1 5\n"),
    ("POST", "/metrics/job/j", "nonsense"),
    ("PUT", "/metrics/job/", "a 1\n"),
    ("PUT", "/metrics/job@base64/ag", "a 1\n"),
    ("PUT", "/metrics/job@base64/!!", "a 1\n"),
    ("DELETE", "/metrics/job/j", ""),
    ("DELETE", "/metrics/job@base64/!!", ""),
    ("PATCH", "/metrics/job/j", ""),
    ("GET", "/-/healthy", ""),
    ("HEAD", "/status", ""),
    ("GET", "/-/ready", ""),
    ("GET", "/status", ""),
    ("GET", "/", ""),
    ("GET", "/static/nothing", ""),
    ("GET", "/nowhere", ""),
    ("GET", "/api/v1/status", ""),
    ("GET", "/api/v1/metrics", ""),
    ("OPTIONS", "/api/v1/metrics", ""),
    ("PUT", "/api/v1/admin/wipe", ""),
    ("PUT", "/-/quit", ""),
    ("GET", "/metrics", ""),
];

/// Sends `REQUESTS` and returns the resulting HTTP metrics, without durations.
fn request_metrics(server: &Server) -> BTreeSet<String> {
    for (method, target, body) in REQUESTS {
        server.send(method, target, body);
    }
    let scrape = server.get("/metrics");
    let of_requests = scrape.lines().filter(|line| {
        let name = line.trim_start_matches("# HELP ").trim_start_matches("# TYPE ");
        let is_duration = name.starts_with("pushgateway_http_push_duration_seconds{")
            || name.starts_with("pushgateway_http_push_duration_seconds_sum{");
        name.starts_with("pushgateway_http_") && !is_duration
    });
    of_requests.map(str::to_owned).collect()
}

#[test]
#[ignore = "needs the Pushgateway"]
fn requests_are_counted_as_the_pushgateway_counts_them() {
    if Pushgateway::reference().is_none() {
        return;
    }
    let pushgateway = Server::start_pushgateway(&["--web.enable-admin-api"]).unwrap();
    let gate = Server::start(&["--web.enable-admin-api", "--web.self-metrics=inline"]);
    let expected = request_metrics(&pushgateway);
    let counted = "pushgateway_http_requests_total{code=\"";
    assert!(expected.iter().filter(|line| line.starts_with(counted)).count() > 10, "{expected:#?}");
    let found = request_metrics(&gate);
    let missing: Vec<_> = expected.difference(&found).collect();
    let additional: Vec<_> = found.difference(&expected).collect();
    assert!(
        missing.is_empty() && additional.is_empty(),
        "missing: {missing:#?}\nadditional: {additional:#?}"
    );
}

#[test]
fn a_snapshot_is_also_triggered_by_log_bytes() {
    let flags = ["--storage.snapshot-bytes=1MiB", "--storage.snapshot-entries=1000000"];
    let server = Server::start(&flags);
    let value = "v".repeat(100_000);
    let push = |n: usize| {
        let response = server.send("PUT", "/metrics/job/j", &format!("a{{x=\"{n}{value}\"}} 1\n"));
        assert_eq!(response.status, 200, "{}", response.text());
    };
    (0..15).for_each(push);
    let index = eventually(WAIT_TIMEOUT, "a snapshot", || {
        let status = server.get("/api/v1/cluster");
        let status: serde_json::Value = serde_json::from_str(&status).unwrap();
        status["data"]["log"]["snapshot_index"].as_u64().filter(|index| *index > 0)
    });
    // Ten pushes are less than a MiB.
    assert!(index > 10, "{index}");
}

#[test]
fn state_and_disk_metrics_are_reported() {
    let server = Server::start(&["--web.self-metrics=inline", "--storage.snapshot-entries=5"]);
    for n in 0..20 {
        let response = server.send("PUT", &format!("/metrics/job/j/n/{}", n % 3), "a 1\nb 2\n");
        assert_eq!(response.status, 200, "{}", response.text());
    }
    let metric = |name: &str| {
        let scrape = server.get("/metrics");
        let value = scrape.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' '));
        value.map(|value| value.parse::<f64>().unwrap())
    };
    assert_eq!(metric("quorumgate_groups"), Some(3.0));
    // Each group has two pushed series and two push time series.
    assert_eq!(metric("quorumgate_series"), Some(12.0));
    assert_eq!(metric("quorumgate_families"), Some(4.0));
    // Each series has at least three labels.
    let bytes = metric("quorumgate_state_bytes").unwrap();
    assert!((12.0 * 20.0..1e5).contains(&bytes), "{bytes}");
    // The pushes were sequential, so each had its own fsync.
    let syncs = metric("quorumgate_log_fsync_duration_seconds_count").unwrap();
    assert!(syncs >= 20.0, "{syncs}");
    assert!(metric("quorumgate_log_fsync_duration_seconds_sum").unwrap() > 0.0);
    assert!(metric("quorumgate_applied_index").unwrap() >= 20.0);
    let age = eventually(WAIT_TIMEOUT, "a snapshot", || metric("quorumgate_snapshot_age_seconds"));
    assert!((0.0..WAIT_TIMEOUT.as_secs_f64()).contains(&age), "{age}");
    assert!(metric("quorumgate_snapshot_last_bytes").unwrap() > 0.0);
}

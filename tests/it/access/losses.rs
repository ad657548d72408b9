//! A push that is denied or rejected is counted for an alert, and the log names its job.

use super::permissions::start;
use crate::harness::process::Server;
use crate::harness::web_config::{PASSWORD, basic, users};

const RULES: &str = "- {principals: [anonymous], verbs: [read]}\n\
                     - {principals: [push], verbs: [push], jobs: [retries]}";
const DENIED: &str = r#"quorumgate_push_losses_total{reason="denied"}"#;
const REJECTED: &str = r#"quorumgate_push_losses_total{reason="rejected"}"#;

#[test]
fn a_push_without_a_valid_token_shows() {
    let (_site, gate) = start("", RULES, &[]);
    assert_eq!(gate.send("DELETE", "/metrics/job/a", "").status, 401);
    assert_eq!(gate.metric(DENIED), Some(0.0));
    for (path, header, logged) in [
        ("/metrics/job/none", None, "/job/none"),
        ("/add/metrics/job@base64/bmlnaHRseQ", Some("Bearer wrong"), "job=nightly"),
        ("/metrics/job/forbidden", Some("Bearer read-token"), "/job/forbidden"),
    ] {
        gate.send_with("PUT", path, header.map(|it| ("Authorization", it)).as_slice());
        gate.wait_for_log(logged);
    }
    assert_eq!(gate.metric(DENIED), Some(3.0));
}

#[test]
#[ignore = "slow"]
fn a_password_after_the_challenge_is_no_loss() {
    let (_site, gate) = start(&users(&["push-user"]), RULES, &["--limits.request-timeout=3s"]);
    assert_eq!(gate.send("PUT", "/metrics/job/retries", "").status, 401);
    let login = basic("push-user", PASSWORD);
    assert_eq!(
        gate.send_with("PUT", "/metrics/job/retries", &[("Authorization", &login)]).status,
        200
    );
    assert_eq!(gate.send("PUT", "/metrics/job/gives-up", "").status, 401);
    let log = gate.wait_for_log("/job/gives-up");
    assert!(!log.contains("/job/retries"), "{log}");
    assert_eq!(gate.metric(DENIED), Some(1.0));
}

#[test]
fn unchecked_and_misdirected_pushes_show() {
    let gate = Server::start(&["--push.disable-consistency-check"]);
    assert_eq!(gate.send("PUT", "/metrics/job/a", "a one\n").status, 400);
    assert_eq!(gate.send("POST", "/login", "").status, 404);
    assert_eq!(gate.metric(REJECTED), Some(0.0));
    assert_eq!(gate.send("PUT", "/metrics/job/a", "a 1\na 2\n").status, 202);
    assert_eq!(gate.send("PUT", "/metrics/jobs/a", "a 1\n").status, 404);
    assert_eq!(gate.send("PUT", "/job/a", "a 1\n").status, 404);
    let repeated = "# TYPE s summary\ns_sum 1\ns_sum 2\ns_count 1\n";
    assert_eq!(gate.send("PUT", "/metrics/job/a", repeated).status, 202);
    assert_eq!(gate.metric(REJECTED), Some(4.0));
}

#[test]
fn a_full_disk_names_the_job() {
    let gate = Server::start(&["--limits.disk-free-bytes=200000GiB"]);
    assert_eq!(gate.send("PUT", "/metrics/job/nightly", "a 1\n").status, 507);
    gate.wait_for_log("/job/nightly");
}

//! A rule for some jobs grants no access to other jobs, or else causes a warning.

use super::permissions::{send_as, start};
use crate::harness::http;

#[test]
fn a_rule_for_some_jobs_cannot_wipe_copy_or_import_the_others() {
    let rules = "- {principals: [push, read], verbs: [push, delete, admin], jobs: [ci-*]}\n\
                 - {principals: [delete], verbs: [push, delete, admin], jobs: [ci-*, '**']}";
    let (_site, gate) = start("", rules, &["--web.enable-admin-api"]);
    let stored = || send_as(&gate, "read", "GET", "/metrics", "").metric("m");
    assert_eq!(send_as(&gate, "delete", "PUT", "/metrics/job/prod/a/b", "m 1\n").status, 200);
    for (principal, method, path, status) in [
        ("push", "PUT", "admin/wipe", 403),
        ("read", "PUT", "admin/wipe", 403),
        ("push", "GET", "admin/snapshot", 403),
        ("read", "GET", "admin/snapshot", 200),
        ("push", "PUT", "admin/member/add", 403),
        ("read", "PUT", "admin/member/add", 400),
        ("push", "PUT", "admin/upgrade/finish", 200),
        ("push", "DELETE", "groups?match={a=%22b%22}&dry_run", 403),
        ("delete", "DELETE", "groups?match={a=%22b%22}&dry_run", 200),
    ] {
        let response = send_as(&gate, principal, method, &format!("/api/v1/{path}"), "");
        assert_eq!(response.status, status, "{principal} {path}: {}", response.text());
    }
    for (job, status) in [("prod", 403), ("ci-a", 200)] {
        let headers = [("Authorization", "Bearer push-token"), ("X-Quorumgate-Import", "replace")];
        let path = format!("/metrics/job/{job}/a/b");
        let import = http::request("PUT", &path, &headers, b"m{job=\"prod\"} 2\n");
        assert_eq!(http::exchange(gate.addr(), &import).unwrap().status, status, "{job}");
    }
    assert_eq!(stored(), Some(3.0));
    for principal in ["delete", "admin"] {
        assert_eq!(send_as(&gate, principal, "PUT", "/api/v1/admin/wipe", "").status, 202);
    }
    assert_eq!(stored(), None);
}

#[test]
fn misleading_rules_are_logged_with_their_number() {
    let rules = "- {principals: [push], verbs: [push, read, admin], jobs: ['*']}\n\
                 - {principals: [push], verbs: [push, read], jobs: [ci-*]}\n\
                 - {principals: [push], verbs: [push, admin], jobs: [ci-*]}\n\
                 - {principals: [push], verbs: [push], jobs: [com.example.*, ci-.*]}";
    let (_site, gate) = start("", rules, &[]);
    let log = gate.wait_for_log("rule=8");
    let warnings: Vec<&str> = log.lines().filter(|line| line.contains(" rule=")).collect();
    let expected =
        [("rule=6", "limit read"), ("rule=7", "limit admin"), ("rule=8", "pattern=ci-.*")];
    assert_eq!(warnings.len(), expected.len(), "{log}");
    for (line, (rule, part)) in warnings.into_iter().zip(expected) {
        assert!(["level=warn", rule, part].iter().all(|part| line.contains(part)), "{line}");
    }
}

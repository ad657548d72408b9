//! What applies to pushes applies to exports: permissions, the audit log, limits and expiry.

use serde_json::{Value, json};

use super::{
    JSON, PATH, assert_error, assert_partial, assert_stored, counter, export, has_failed, post,
    request, resource, resource_with,
};
use crate::adding::{groups, samples};
use crate::audit;
use crate::harness::process::Server;
use crate::harness::web_config::{WebConfigDir, sha256};

/// A request with one counter for each job.
fn for_jobs(jobs: &[&str]) -> Vec<u8> {
    request(&jobs.iter().map(|job| resource(job, &[counter("runs", 1.0)])).collect::<Vec<_>>())
}

#[test]
fn every_job_needs_the_permission_and_is_audited() {
    let site = WebConfigDir::new("");
    let [ci, twin, reader] = ["ci", "twin", "reader"].map(sha256);
    let auth = format!(
        "principals: [{{name: ci, tokens_sha256: [{ci}]}}, {{name: twin, tokens_sha256: [{twin}]}}, \
         {{name: reader, tokens_sha256: [{reader}]}}]\nrules:\n\
         - {{principals: [ci, twin], verbs: [push], jobs: [ci-*]}}\n\
         - {{principals: [anonymous, reader], verbs: [read]}}\n"
    );
    site.write("auth.yml", &auth);
    let log = site.path("audit.log");
    let gate =
        site.start_server(&["--otlp.enable", &site.flag("auth"), &format!("--audit.log={log}")]);
    let mut lines = (0..).map(|number| audit::line(log.as_ref(), number));
    let mut send = |token: &str, body: &[u8]| {
        let headers = [("Authorization", &*format!("Bearer {token}")), ("X-Pushgateway-TTL", "1d")];
        (export(&gate, &headers, body), lines.find(|line| line["status"] != 503).unwrap())
    };
    let both = for_jobs(&["ci-2", "ci-1", "ci-2"]);

    let (response, line) = send("ci", &for_jobs(&["ci-1", "prod"]));
    assert_error(&response, 403, "may not push the job \"prod\"");
    assert_eq!(line["groups"], json!([{"job": "ci-1"}, {"job": "prod"}]));
    assert!(line["result"] == "denied" && line["id"].is_null(), "{line}");
    assert_error(&send("reader", b"{}").0, 403, "may not push");
    let (response, _) = send("wrong", &both);
    assert_error(&response, 401, "Unauthorized");
    assert!(response.header("WWW-Authenticate").is_some());
    assert_eq!(groups(&gate, "ci-1").len(), 0);

    let (response, first) = send("ci", &both);
    assert_stored(&response);
    assert_eq!(first["groups"], json!([{"job": "ci-1"}, {"job": "ci-2"}]));
    let found = ["verb", "principal", "result", "series", "details"].map(|key| first[key].clone());
    assert_eq!(json!(found), json!(["otlp", "ci", "done", 3, {"ttl": ["1d"]}]));
    let (_, retry) = send("ci", &both);
    assert!(retry["repeat"] == true && retry["id"] == first["id"] && retry["id"].is_string());
    // The same bytes from another principal are not a retry.
    assert_stored(&send("twin", &both).0);
    assert_eq!(samples(&gate, "ci-2"), "runs_total 4");

    let partly = request(&[resource("ci-3", &[counter("runs", 1.0), counter("bad", -731.25)])]);
    let (_, line) = send("ci", &partly);
    assert!(line["group"]["job"] == "ci-3" && line["result"] == "done", "{line}");
    assert_eq!(line["details"]["rejected_points"], json!(["1"]));
    assert!(line["reason"].is_string() && !line.to_string().contains("731.25"), "{line}");
}

#[test]
fn the_rate_limit_applies() {
    let site = WebConfigDir::new("rate_limit: {burst: 1, interval: 1h}");
    let gate = site.start_server(&["--otlp.enable"]);
    post(&gate, PATH, &[JSON], b"{}");
    assert_error(&post(&gate, PATH, &[JSON], b"{}"), 429, "Too Many Requests");
}

#[test]
fn size_and_storage_limits_apply() {
    let gate = Server::start(&[
        "--otlp.enable",
        "--limits.series-per-push=4",
        "--limits.series-per-job=3",
    ]);
    assert_error(&export(&gate, &[], &for_jobs(&["a"; 5])), 413, "--limits.series-per-push");
    let many = request(&vec![json!({}); 70_000]);
    assert_error(&export(&gate, &[], &many), 413, "resources");
    assert_eq!(gate.metric("quorumgate_oldest_remembered_request_age_seconds"), None);

    assert_stored(&export(&gate, &[], &for_jobs(&["a", "b"])));
    let grown = |job| resource(job, &[counter("new", 1.0), counter("more", 1.0)]);
    let partly = request(&[grown("a"), resource("c", &[counter("runs", 1.0)])]);
    for _attempt in 0..2 {
        assert_partial(&export(&gate, &[], &partly), 2, "--limits.series-per-job");
        let invalid = resource("d", &[counter("runs", -1.0)]);
        let response = export(&gate, &[], &request(&[invalid, grown("b")]));
        assert_error(&response, 507, "--limits.series-per-job");
    }
    assert_eq!(["a", "b", "c"].map(|job| samples(&gate, job)), ["runs_total 1"; 3]);
    assert_eq!(["a", "b", "c"].map(|job| has_failed(&gate, job)), [true, true, false]);
}

#[test]
fn a_full_disk_gets_507() {
    let gate = Server::start(&["--otlp.enable", "--limits.disk-free-bytes=200000GiB"]);
    assert_error(&export(&gate, &[], &for_jobs(&["a", "b"])), 507, "--limits.disk-free-bytes");
}

#[test]
fn expiry_applies_and_a_group_of_one_instance_needs_it() {
    let site = WebConfigDir::new("");
    site.write("ttl.yml", "rules: [{job: ruled, ttl: 1d}]");
    let group_by = ["--otlp.group-by=service.instance.id", "--otlp.group-by=host.name"];
    let gate = Server::start(&[&["--otlp.enable", &site.flag("ttl")], &group_by[..]].concat());
    let of_instance = |job| -> Value {
        let attributes = [("service.name", job), ("service.instance.id", "i"), ("host.name", "h")];
        resource_with(&attributes, &[counter("runs", 1.0)])
    };
    let body = request(&[of_instance("j")]);
    for headers in [&[][..], &[("X-Pushgateway-TTL", "never")]] {
        assert_error(&export(&gate, headers, &body), 400, "needs a time to live");
    }
    let shared = resource("shared", &[counter("runs", 1.0)]);
    let mixed = request(&[of_instance("j"), of_instance("ruled"), shared]);
    assert_partial(&export(&gate, &[], &mixed), 1, "X-Pushgateway-TTL");
    assert_eq!((groups(&gate, "j").len(), &*samples(&gate, "shared")), (0, "runs_total 1"));
    assert!(groups(&gate, "ruled")[0]["expires_at"].is_string());

    let headers = [("X-Pushgateway-TTL", "2h"), ("X-Pushgateway-Expect-Every", "1h")];
    assert_stored(&export(&gate, &headers, &body));
    let group = &groups(&gate, "j")[0];
    assert!(group["ttl"] == "2h" && group["expect_every"] == "1h", "{group}");
    assert_eq!(samples(&gate, "j"), r#"runs_total{host_name="h",instance="i"} 1"#);
}

#[test]
fn the_log_names_every_job_with_rejected_points() {
    let gate = Server::start(&["--otlp.enable"]);
    let jobs = ["job-one", "job-two", "job-three"];
    let resources = jobs.map(|job| resource(job, &[counter("runs", 1.0), counter("bad", -1.0)]));
    assert_partial(&export(&gate, &[], &request(&resources)), 3, "job-one");
    for job in jobs {
        gate.wait_for_log(job);
    }
    assert_eq!(gate.metric(r#"quorumgate_push_losses_total{reason="rejected"}"#), Some(1.0));
}

//! What applies to ordinary pushes applies to additions: permissions, audit, limits, expiry, warnings.

use super::{assert_response, groups, push, samples, send};
use crate::audit;
use crate::harness::body::gzip;
use crate::harness::process::Server;
use crate::harness::web_config::{WebConfigDir, sha256};

#[test]
fn permissions_and_the_audit_log_follow_the_job_and_the_mode() {
    let site = WebConfigDir::new("");
    let auth = format!(
        "principals: [{{name: ci, tokens_sha256: [{}]}}]\nrules:\n\
         - {{principals: [ci], verbs: [push], jobs: [ci-*]}}\n\
         - {{principals: [ci], verbs: [delete], jobs: [ci-1]}}\n",
        sha256("token")
    );
    site.write("auth.yml", &auth);
    let log = site.path("audit.log");
    let flags = ["--web.route-prefix=/p", "--add.jobs=ci-fn,prod", "--add.default-job=prod"];
    let files = [&*site.flag("auth"), &format!("--audit.log={log}")];
    let gate = site.start_server(&[&flags[..], &files].concat());
    let cases = [
        ("PUT /p/add/metrics/job/ci-1", 200, "add", "ci-1"),
        ("POST /p/set/metrics/job@base64/Y2ktMg", 200, "set", "ci-2"),
        ("PUT /p/metrics/job/ci-3", 200, "push", "ci-3"),
        ("PUT /p/metrics/job/ci-fn", 200, "add", "ci-fn"),
        ("PUT /p/metrics/a/b/job/ci-4/job/prod", 200, "add", "ci-4"),
        ("PUT /p/add/metrics/job/prod/job/ci-1", 403, "add", "prod"),
        ("PUT /p/set/metrics/job@base64/cHJvZA", 403, "set", "prod"),
        ("PUT /p/metrics", 403, "add", "prod"),
        ("PUT /p/metrics/a/job/ci/ci-1", 403, "add", "prod"),
        ("PUT /p/metrics/a/b/job/prod/job/ci-1", 403, "add", "prod"),
        ("PUT /p/sum/1-w/metrics/job/ci-5", 200, "sum", "ci-5"),
        ("PUT /p/sum/1-w/metrics/job/prod/a/metrics/job/ci-5", 403, "sum", "prod"),
        ("DELETE /p/sum/1-w/metrics/job/ci-5", 403, "delete", "ci-5"),
        ("DELETE /p/metrics/", 403, "delete", "prod"),
        ("DELETE /p/set/metrics/job/ci-2", 403, "delete", "ci-2"),
        ("DELETE /p/add/metrics/job/ci-1", 202, "delete", "ci-1"),
    ];
    for (number, (line, status, verb, job)) in cases.into_iter().enumerate() {
        let response = send(&gate, line, &[("Authorization", "Bearer token")], "m 1\n");
        assert_eq!(response.status, status, "{line}: {}", response.text());
        let logged = audit::line(log.as_ref(), number);
        assert!(logged["verb"] == verb && logged["group"]["job"] == job, "{line}: {logged}");
        assert_eq!(logged["details"]["writer"][0] == "1-w", line.contains("/sum/"), "{logged}");
        assert_eq!(logged["series"] == 1, status == 200, "{line}: {logged}");
    }
    assert_eq!(gate.send("PUT", "/p/add/metrics/job/ci-1", "m 1\n").status, 401);
}

#[test]
fn limits_expiry_warnings_and_request_metrics_apply() {
    let gate = Server::start(&[
        "--add.default-job=app",
        "--ttl.default=1d",
        "--push.timestamps=strip",
        "--limits.series-per-push=2",
        "--limits.series-per-added-family=3",
        "--limits.buckets-per-series=3",
        "--limits.label-value-bytes=8",
    ]);
    let series =
        |numbers: &[u8]| numbers.iter().map(|n| format!("m{{i=\"{n}\"}} 1\n")).collect::<String>();
    for (path, job) in [
        ("/add/metrics/job/a", "a"),
        ("/set/metrics/job/s", "s"),
        ("/metrics", "app"),
        ("/sum/1-w/metrics/job/w", "w"),
    ] {
        let line = format!("PUT {path}");
        push(&gate, &line, &series(&[1, 2]));
        assert!(groups(&gate, job)[0]["expires_at"].is_string(), "{path}");
        let headers = [
            ("X-Pushgateway-TTL", "2h"),
            ("X-Pushgateway-Expect-Every", "1h"),
            ("Content-Encoding", "gzip"),
        ];
        assert_response(&send(&gate, &line, &headers, gzip(series(&[3]).as_bytes())), 200, "");
        let group = &groups(&gate, job)[0];
        assert!(group["ttl"] == "2h" && group["expect_every"] == "1h", "{group}");

        for (rest, body, status, part) in [
            ("", series(&[1, 2, 3]), 413, "--limits.series-per-push"),
            ("", series(&[4]), 507, "--limits.series-per-added-family"),
            ("/a/123456789", series(&[1]), 400, "--limits.label-value-bytes"),
            ("", "n 1".to_owned(), 200, "warning: "),
            ("", "n 1 1700000000000\n".to_owned(), 200, "warning: stripped"),
            ("", "push_time_seconds 1\n".to_owned(), 200, "the gateway sets it"),
            ("/a/b%2Fc/d", String::new(), 200, "a@base64"),
        ] {
            assert_response(&gate.send("PUT", &format!("{path}{rest}"), &body), status, part);
        }
    }
    assert_eq!(samples(&gate, "a"), r#"m{i="1"} 1; m{i="2"} 1; m{i="3"} 1; n 2"#);
    let counted = r#"pushgateway_http_requests_total{code="507",handler="push",method="put"}"#;
    assert_eq!(gate.metric(counted), Some(4.0));
    assert_eq!(gate.metric("pushgateway_http_push_size_bytes_count"), Some(36.0));

    let histogram = |a, b| {
        let buckets = [a, b, "+Inf"].map(|le| format!("h_bucket{{le=\"{le}\"}} 1\n")).concat();
        format!("# TYPE h histogram\n{buckets}h_sum 1\nh_count 1\n")
    };
    push(&gate, "PUT /add/metrics/job/h", &histogram("1", "2"));
    let response = gate.send("PUT", "/add/metrics/job/h", &histogram("3", "4"));
    assert_response(&response, 507, "--limits.buckets-per-series");
}

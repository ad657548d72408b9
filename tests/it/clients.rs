//! Real clients: Python's `prometheus_client`, curl as in the tutorials, and a Prometheus server.
//!
//! Every scenario runs against the Pushgateway first, which validates the expected results.

use std::process::Command;
use std::time::Duration;

use crate::harness::process::Server;
use crate::harness::prometheus::Prometheus;
use crate::harness::{dependency, eventually, http, installed, proto};
use crate::support::root;

/// The Pushgateway, if installed, and quorumgate.
fn servers() -> Vec<Server> {
    let mut servers: Vec<Server> = Server::start_pushgateway(&[]).into_iter().collect();
    if std::env::var_os("COMPAT_ORIGINAL_ONLY").is_none() {
        servers.push(Server::start(&[]));
    }
    servers
}

/// Runs a scenario of `clients.py` against each server, which must then expose all of `present`
/// and no line that starts with one of `absent`.
fn python(scenario: &str, present: &[&str], absent: &[&str]) {
    let Some(python) = dependency("python/bin/python") else { return };
    for server in servers() {
        let output = Command::new(&python)
            .arg(root().join("tests/it/clients.py"))
            .arg(server.addr().to_string())
            .arg(scenario)
            .output()
            .unwrap();
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        check(&server, present, absent);
    }
}

fn check(server: &Server, present: &[&str], absent: &[&str]) {
    // The Pushgateway responds to a DELETE before it applies it.
    eventually(Duration::from_secs(20), "the expected series", || {
        let scrape = server.get("/metrics");
        let has = |start: &str| scrape.lines().any(|line| line.starts_with(start));
        (present.iter().all(|line| has(line)) && !absent.iter().any(|line| has(line))).then_some(())
    });
}

#[test]
#[ignore = "needs the Python client"]
fn python_push_to_gateway() {
    python(
        "push",
        &[
            "# HELP job_last_success_unixtime Last time a batch job succeeded",
            "# TYPE job_last_success_unixtime gauge",
            "job_last_success_unixtime{instance=\"\",job=\"batch\"} 2",
        ],
        &["job_last_success_unixtime{instance=\"\",job=\"batch\"} 1"],
    );
}

#[test]
#[ignore = "needs the Python client"]
fn python_pushadd_to_gateway() {
    python(
        "pushadd",
        &[
            "job_last_success_unixtime{instance=\"\",job=\"batch\"} 1",
            "added{instance=\"\",job=\"batch\"} 7",
        ],
        &[],
    );
}

#[test]
#[ignore = "needs the Python client"]
fn python_delete_from_gateway() {
    python(
        "delete",
        &["job_last_success_unixtime{instance=\"b\",job=\"batch\"} 1"],
        &["job_last_success_unixtime{instance=\"a\",job=\"batch\"} 1"],
    );
}

#[test]
#[ignore = "needs the Python client"]
fn python_compressed() {
    python("compressed", &["job_last_success_unixtime{instance=\"\",job=\"batch\"} 3"], &[]);
}

#[test]
#[ignore = "needs the Python client"]
fn python_grouping_keys() {
    python(
        "grouping",
        &[
            "job_last_success_unixtime{empty=\"\",instance=\"\",job=\"with/slash\",number=\"5\",\
             path=\"/var/tmp\",text=\"two words\"} 1",
            "job_last_success_unixtime{a=\"b+c&d=%\",instance=\"\",job=\"plus+ü\"} 2",
        ],
        &[],
    );
}

#[test]
#[ignore = "needs the Python client"]
fn python_all_kinds() {
    python(
        "kinds",
        &[
            "# TYPE requests_total counter",
            "requests_total{code=\"200\",instance=\"\",job=\"batch\"} 3",
            "# TYPE work_seconds summary",
            "work_seconds_count{instance=\"\",job=\"batch\"} 1",
            "work_seconds_sum{instance=\"\",job=\"batch\"} 0.5",
            "size_bytes_bucket{instance=\"\",job=\"batch\",le=\"1\"} 0",
            "size_bytes_bucket{instance=\"\",job=\"batch\",le=\"10\"} 1",
            "size_bytes_bucket{instance=\"\",job=\"batch\",le=\"+Inf\"} 1",
        ],
        &[],
    );
}

#[test]
#[ignore = "needs the Python client"]
fn python_default_registry() {
    python(
        "default_registry",
        &["process_open_fds{instance=\"\",job=\"batch\"} ", "python_info{"],
        &[],
    );
}

/// Runs a shell command from the tutorials, with the address in `$GATEWAY`.
fn shell(server: &Server, script: &str) -> String {
    let output = Command::new("sh")
        .args(["-ec", script])
        .env("GATEWAY", server.addr().to_string())
        .output()
        .unwrap();
    assert!(output.status.success(), "{script}: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap()
}

#[test]
#[ignore = "needs curl"]
fn curl_as_in_the_tutorials() {
    if !installed("curl") {
        return;
    }
    for server in servers() {
        let output = shell(
            &server,
            "echo 'some_metric 3.14' | curl -sS --data-binary @- http://$GATEWAY/metrics/job/some_job",
        );
        assert_eq!(output, "");
        check(&server, &["some_metric{instance=\"\",job=\"some_job\"} 3.14"], &[]);
        let many = "cat <<'END' | curl -sS --data-binary @- \
                    http://$GATEWAY/metrics/job/some_job/instance/some_instance\n\
                    # TYPE some_metric counter\nsome_metric{label=\"val1\"} 42\n\
                    # TYPE another_metric gauge\n# HELP another_metric Just an example.\n\
                    another_metric 2398.283\nEND\n";
        // The tutorials use one name for both, but the first has made it untyped.
        let output = shell(&server, many);
        assert!(output.starts_with("pushed metrics are invalid or inconsistent"), "{output}");
        shell(&server, "curl -sS --fail -X DELETE http://$GATEWAY/metrics/job/some_job");
        assert_eq!(shell(&server, many), "");
        let group = "instance=\"some_instance\",job=\"some_job\"";
        check(
            &server,
            &[
                &format!("some_metric{{{group},label=\"val1\"}} 42"),
                "# HELP another_metric Just an example.",
                &format!("another_metric{{{group}}} 2398.283"),
            ],
            &["some_metric{instance=\"\""],
        );
        shell(
            &server,
            "curl -sS --fail -X DELETE http://$GATEWAY/metrics/job/some_job/instance/some_instance",
        );
        check(&server, &[], &["some_metric", "another_metric"]);
    }
}

#[test]
#[ignore = "needs curl"]
fn curl_pushes_errors_and_deletes() {
    if !installed("curl") {
        return;
    }
    for server in servers() {
        shell(
            &server,
            "echo 'm 1' | curl -sS --fail -T - http://$GATEWAY/metrics/job/a/instance/b",
        );
        shell(
            &server,
            "echo 'n 1' | curl -sS --fail --data-binary @- http://$GATEWAY/metrics/job/a",
        );
        check(&server, &["m{instance=\"b\",job=\"a\"} 1", "n{instance=\"\",job=\"a\"} 1"], &[]);
        // A common mistake: unlike --data-binary, --data strips newlines.
        let output = shell(
            &server,
            "printf '# TYPE m untyped\\nm 1\\n' | curl -sS --data @- http://$GATEWAY/metrics/job/a",
        );
        let rejection = "text format parsing error in line 1: unexpected end of input stream\n";
        assert!(output.starts_with(rejection), "{output}");
        assert_eq!(output.contains("--data-binary"), !server.is_pushgateway(), "{output}");
        shell(&server, "curl -sS --fail -X DELETE http://$GATEWAY/metrics/job/a/instance/b");
        check(&server, &["n{instance=\"\",job=\"a\"} 1"], &["m{"]);
        shell(
            &server,
            "gzip -c <<'END' | curl -sS --fail -H 'Content-Encoding: gzip' \
                        --data-binary @- http://$GATEWAY/metrics/job/z\nz 1\nEND\n",
        );
        let scrape = shell(&server, "curl -sS --fail --compressed http://$GATEWAY/metrics");
        assert!(scrape.contains("\nz{instance=\"\",job=\"z\"} 1\n"));
    }
}

const PUSHED: &str = "# TYPE temperature gauge\ntemperature{instance=\"attic\"} 21.5\n\
                      # TYPE done_total counter\ndone_total 7\n\
                      # TYPE size histogram\nsize_bucket{le=\"1\"} 1\nsize_bucket{le=\"+Inf\"} 4\n\
                      size_sum 9\nsize_count 4\n\
                      # TYPE took summary\ntook{quantile=\"0.5\"} 0.25\ntook_sum 2\ntook_count 8\n";

/// Checks the query results, which are identical for both exposition formats.
fn check_promql(prometheus: &Prometheus) {
    let found = prometheus.query("temperature");
    assert_eq!(found.len(), 1);
    // honor_labels: the pushed job and instance stay, nothing becomes exported_job.
    let labels =
        serde_json::json!({"__name__": "temperature", "instance": "attic", "job": "batch"});
    assert_eq!(found[0], (labels, "21.5".to_owned()));
    // An empty instance keeps Prometheus from adding that of the gateway.
    let labels = serde_json::json!({"__name__": "done_total", "job": "batch"});
    assert_eq!(prometheus.query("done_total"), [(labels, "7".to_owned())]);
    assert_eq!(prometheus.value("sum by (le) (size_bucket{job=\"batch\",le=\"1.0\"} or size_bucket{job=\"batch\",le=\"1\"})"), "1");
    assert_eq!(prometheus.value("size_bucket{job=\"batch\",le=\"+Inf\"}"), "4");
    assert_eq!(prometheus.value("size_sum / size_count"), "2.25");
    assert_eq!(prometheus.value("took{quantile=\"0.5\"}"), "0.25");
    assert_eq!(prometheus.value("up{job=\"gateway\"}"), "1");
    let age: f64 = prometheus.value("time() - push_time_seconds{job=\"batch\"}").parse().unwrap();
    assert!((-1.0..120.0).contains(&age), "{age}");
    assert_eq!(prometheus.value("push_failure_time_seconds{job=\"batch\"}"), "0");
}

#[test]
#[ignore = "slow"]
fn prometheus_scrapes_text() {
    for server in servers() {
        let Some(prometheus) = Prometheus::start(server.addr(), 1, &[]) else { return };
        assert_eq!(server.send("PUT", "/metrics/job/batch", PUSHED).status, 200);
        check_promql(&prometheus);
        // Deleted series go stale at the next scrape.
        assert_eq!(server.send("DELETE", "/metrics/job/batch", "").status, 202);
        assert_eq!(prometheus.value("absent(temperature)"), "1");
    }
}

#[test]
#[ignore = "slow"]
fn prometheus_scrapes_protobuf() {
    for server in servers() {
        let flags = ["--enable-feature=native-histograms"];
        let Some(prometheus) = Prometheus::start(server.addr(), 1, &flags) else { return };
        assert_eq!(server.send("PUT", "/metrics/job/batch", PUSHED).status, 200);
        let media = "application/vnd.google.protobuf; proto=io.prometheus.client.MetricFamily; \
                     encoding=delimited";
        let native = proto::delimited(
            r#"name:"native" type:HISTOGRAM metric:{histogram:{sample_count:6 sample_sum:12 schema:0 zero_threshold:0.001 zero_count:1 positive_span:{offset:0 length:2} positive_delta:2 positive_delta:1}}"#,
        );
        let push = http::request("POST", "/metrics/job/batch", &[("Content-Type", media)], &native);
        assert_eq!(http::exchange(server.addr(), &push).unwrap().status, 200);
        check_promql(&prometheus);
        // Only the protobuf format carries a native histogram.
        assert_eq!(prometheus.value("histogram_count(native)"), "6");
        assert_eq!(prometheus.value("histogram_sum(native)"), "12");

        // An inconsistent native histogram makes Prometheus reject the entire scrape.
        let broken = proto::delimited(
            r#"name:"broken" type:HISTOGRAM metric:{histogram:{sample_count:6 schema:0 positive_span:{offset:0 length:2} positive_delta:2}}"#,
        );
        let push =
            http::request("POST", "/metrics/job/broken", &[("Content-Type", media)], &broken);
        let response = http::exchange(server.addr(), &push).unwrap();
        if server.is_pushgateway() {
            assert_eq!(response.status, 200);
            assert_eq!(prometheus.value("up == 0"), "0");
        } else {
            assert_eq!(response.status, 400);
            assert!(
                response.text().contains("has a native histogram with 1 buckets in spans of 2")
            );
        }
    }
}

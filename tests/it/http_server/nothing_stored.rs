//! Requests that store or delete nothing: the response and the log report the cause.

use std::process::Command;

use super::{GZIP, assert_response, connect_and_send, push, stored};
use crate::harness::cluster::{Cluster, THREE};
use crate::harness::process::{Server, WAIT_TIMEOUT};
use crate::harness::{eventually, http, installed};
use crate::support::wait_for_text;

#[test]
fn an_escaped_label_name_in_the_path_names_the_flag() {
    const FLAG: &str = "--push.enable-utf8-names";
    let (plain, utf8) = (Server::start(&[]), Server::start(&[FLAG]));
    let escaped = "/metrics/job/j/U__service_2e_name/shop";
    assert_response(&plain.send("PUT", escaped, "a 1\n"), 200, FLAG);
    assert_response(&plain.send("PUT", "/metrics/job/j/service.name/shop", "a 1\n"), 400, FLAG);
    assert_eq!(plain.send("PUT", "/metrics/job/j/a/U__b_2e_c", "a 1\n").text(), "");
    assert_eq!(utf8.send("PUT", escaped, "a 1\n").text(), "");
}

#[test]
fn a_delete_that_misses_the_groups_of_its_job_warns_at_every_replica() {
    let cluster = Cluster::start_all(THREE, &[]);
    cluster.until_ready(THREE);
    let succeed = |name: &str, method: &str, path: &str| {
        eventually(WAIT_TIMEOUT, "a change to succeed", || {
            let response = cluster.server(name).send(method, path, "");
            (response.status < 300).then(|| response.text())
        })
    };
    let job = "/metrics/job/j";
    succeed(THREE[0], "PUT", "/metrics/job/j/instance/a");
    for (n, name) in THREE.iter().enumerate() {
        wait_for_text("/api/v1/groups", || succeed(name, "DELETE", job));
        assert_eq!(succeed(name, "DELETE", "/metrics/job/other"), "");
        let other = THREE[(n + 1) % THREE.len()];
        // This replica may not have applied the push when the delete arrives.
        for _ in 0..5 {
            succeed(other, "PUT", job);
            let response = cluster.server(name).send("DELETE", job, "");
            assert!(!response.text().contains("nothing was deleted"));
        }
    }
}

/// The load balancer of the Compose deployment gives every change a key.
#[test]
fn a_delete_with_an_idempotency_key_warns_of_a_miss_but_not_of_a_retry() {
    let server = Server::start(&[]);
    let job = "/metrics/job/j";
    for path in [job, "/metrics/job/j/instance/a"] {
        assert_eq!(server.send("PUT", path, "a 1\n").status, 200);
    }
    let delete = |key: &str| server.send_with("DELETE", job, &[("Idempotency-Key", key)]);
    for attempt in ["first", "retry"] {
        let response = delete("hit");
        assert_eq!((response.status, &*response.text()), (202, ""), "{attempt}");
    }
    let mut keys = (0_u64..).map(|n| n.to_string());
    eventually(WAIT_TIMEOUT, "the warning", || {
        delete(&keys.next()?).text().contains("nothing was deleted").then_some(())
    });
}

#[test]
fn a_push_to_a_wrong_path_shows_the_right_one_and_is_logged() {
    let server = Server::start(&[]);
    for (path, status) in [
        ("/metrics/job/", 400),
        ("/metrics/job//instance/a", 400),
        ("/job/j", 404),
        ("/metrics/metrics/job/j", 404),
        ("/metrics/jobs/j", 404),
        ("/api/v1/metrics/job/j", 404),
        ("/metrics", 405),
    ] {
        assert_response(&server.send("POST", path, "a 1\n"), status, " /metrics/job/JOB");
        server.wait_for_log(&format!("path={path}\n"));
    }
    let redirect = server.send("PUT", "/Metrics/job/j", "a 1\n");
    assert_response(&redirect, 307, "nothing was changed");
    assert_eq!(redirect.header("location"), Some("/metrics/job/j"));
    server.wait_for_log("path=/Metrics/job/j\n");
    assert_response(&server.send("PUT", "/metrics/job/100%", "a 1\n"), 400, "%25");
    assert_eq!(stored(&server).matches("\na{").count(), 0);

    let server = Server::start(&["--web.route-prefix=/hidden"]);
    assert_response(&server.send("PUT", "/hidden/job/j", ""), 404, " /hidden/metrics/job/JOB");
    let outside = server.send("PUT", "/metrics/job/j", "");
    assert_response(&outside, 404, "--web.route-prefix");
    assert!(!outside.text().contains("hidden"));
}

#[test]
fn other_protocols_are_named() {
    let server = Server::start(&[]);
    let otlp = b"\x0a\x10\x0a\x00\x12\x0c\x0a\x00\x12\x08\x0a\x02up\x2a\x02\x0a\x00";
    for (body, name) in [
        (&otlp[..], "OTLP"),
        (b"{\"resourceMetrics\":[{}]}", "OTLP"),
        (b"{\"rows\": 1}", "JSON"),
        (b"cpu,host=a idle=0.5,user=3i 1700000000000000000\n", "InfluxDB"),
        (b"cpu value=1", "InfluxDB"),
        (b"backup.runs:1|c\n", "StatsD"),
        (b"runs:1|c|#env:prod", "StatsD"),
        (b"servers.a.load 0.5 1700000000\n", "Graphite"),
        (b"metric=rows&value=1", "form"),
    ] {
        assert_response(&push(&server, &[], body), 400, name);
    }
    let headers = [("Content-Encoding", "snappy"), ("X-Prometheus-Remote-Write-Version", "0.1.0")];
    assert_response(&push(&server, &headers, b"\x02\x04\x0a\x00"), 400, "remote write");
    assert_response(&server.send_with("POST", "/receive", &headers), 404, "remote write");
    for (path, name) in [
        ("/api/v1/write", "remote write"),
        ("/v1/metrics", "OTLP"),
        ("/api/v2/write?bucket=b", "InfluxDB"),
    ] {
        assert_response(&server.send("POST", path, ""), 404, name);
    }
    let _client = connect_and_send(&server, "servers.a.load 0.5 1700000000\n");
    server.wait_for_log("StatsD or Graphite");
}

#[test]
fn remote_write_is_named_in_the_first_line() {
    let server = Server::start(&[]);
    for (encoding, version) in [
        ("snappy", "X-Prometheus-Remote-Write-Version"),
        ("zstd", "X-VictoriaMetrics-Remote-Write-Version"),
    ] {
        for (path, status) in [("/metrics/job/j", 400), ("/api/v1/write", 404), ("/metrics", 405)] {
            let headers = [("Content-Encoding", encoding), (version, "1")];
            let request = http::request("POST", path, &headers, b"\x02\x04\x0a\x00");
            let response = http::exchange(server.addr(), &request).unwrap();
            assert_response(&response, status, "(remote write is not supported)\ncause: ");
        }
    }
}

#[test]
fn a_change_that_the_api_lacks_is_not_explained_as_a_push() {
    let server = Server::start(&[]);
    for (method, route, status) in
        [("DELETE", "metrics", 405), ("PUT", "status", 405), ("POST", "unknown", 404)]
    {
        let response = server.send(method, &format!("/api/v1/{route}"), "");
        assert_response(&response, status, "\ncause: the API only reads");
    }
}

#[test]
fn a_dropped_unchecked_push_is_reported() {
    let server = Server::start(&["--push.disable-consistency-check"]);
    assert_response(&push(&server, &[], "a 1\na 2\n"), 202, "warning: nothing was stored: ");
    assert_eq!(push(&server, &[], "a 1\n").text(), "");
}

#[test]
#[ignore = "slow"]
fn a_noisy_client_is_logged_at_a_bounded_rate_with_a_count() {
    const PUSHES: usize = 300;
    let mut server = Server::start(&[]);
    for _ in 0..PUSHES {
        assert_eq!(push(&server, &[], "a one\n").status, 400);
    }
    assert_eq!(server.send("PUT", "/metrics/job/quiet", "a one\n").status, 400);
    server.wait_for_log("path=/metrics/job/quiet");
    server.wait_for_log("suppressed warnings");
    // The count of a burst just before the exit is not lost.
    for _ in 0..PUSHES {
        assert_eq!(push(&server, &[], "a one\n").status, 400);
    }
    server.signal("TERM");
    assert!(server.wait().success());
    let log = server.stderr();
    let counts = log.lines().filter_map(|line| line.split_once(" lines=")?.1.parse::<usize>().ok());
    assert_eq!(log.matches("path=/metrics/job/j\n").count() + counts.sum::<usize>(), 2 * PUSHES);
}

#[test]
#[ignore = "needs curl"]
fn curl_with_redirects_never_empties_a_group() {
    if !installed("curl") {
        return;
    }
    for prefix in ["", "/p"] {
        let server = Server::start(&[&format!("--web.route-prefix={prefix}")]);
        let curl = |method: &str, path: &str, body: &str| {
            let url = format!("http://{}{prefix}{path}", server.addr());
            let mut curl = Command::new("curl");
            curl.args(["-q", "-sL", "--noproxy", "*", "--path-as-is", "-o", "/dev/null"]);
            curl.args(["-w", "%{http_code}", "-X", method, "--data-binary", body, &url]);
            String::from_utf8(curl.output().unwrap().stdout).unwrap()
        };
        let value = || server.send("GET", &format!("{prefix}/metrics"), "").metric("a");
        for (n, method, path) in [
            (1, "PUT", "//metrics/job/j"),
            (2, "POST", "//metrics/job/j/?x=//"),
            (3, "PUT", "//metrics/job@base64/ag"),
        ] {
            assert_eq!(curl(method, path, &format!("a {n}\n")), "200", "{path}");
            assert_eq!(value(), Some(f64::from(n)), "{path}");
        }
        for path in [
            "/%2Fmetrics/job/j",
            "/./metrics/job/j",
            "/x/../metrics/job/j",
            "/metrics/job//j",
            "/metrics/job/j/.",
            "/metrics/job/x/../j",
            "/metrics/job/x/%2e%2e/j",
            "//metrics/job/x/../j",
            "//metrics/../api/v1/groups",
        ] {
            for method in ["PUT", "POST", "DELETE"] {
                assert_eq!(curl(method, path, "a 9\n"), "400", "{method} {path}");
            }
        }
        let doubled = format!("{prefix}//metrics/job/j");
        let empty_gzip = http::request("PUT", &doubled, &[GZIP], b"");
        assert_eq!(http::exchange(server.addr(), &empty_gzip).unwrap().status, 400);
        assert_eq!(value(), Some(3.0));
        assert_eq!(server.send("GET", &format!("{prefix}//metrics"), "").status, 301);
        assert_eq!(curl("DELETE", "//metrics/job/j", ""), "202");
        assert_eq!(value(), None);
    }
}

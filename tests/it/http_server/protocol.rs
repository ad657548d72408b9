//! HTTP corner cases that load balancers, scrapers and client libraries run into.

use std::io::Write as _;

use serde_json::Value;

use super::{
    GZIP, PROBE, PROTOBUF, assert_closed, assert_response, connect_and_send, next_response, push,
    stored,
};
use crate::harness::cluster::{Cluster, THREE};
use crate::harness::http::Response;
use crate::harness::process::Server;
use crate::harness::proto::delimited;

#[test]
fn pushed_metrics_take_precedence_over_self_metrics_of_the_same_name() {
    let names = ["process_cpu_seconds_total", "pushgateway_http_push_size_bytes_count"];
    let (separate, inline) = (Server::start(&[]), Server::start(&["--web.self-metrics=inline"]));
    for name in names {
        let body = format!("{name} 7041.39\n");
        assert_eq!(push(&separate, &[], &body).text(), "");
        assert_response(&push(&inline, &[], &body), 200, &format!("warning: {name} collides"));
        inline.wait_for_log(&format!("{name} collides"));
        for server in [&separate, &inline] {
            let scrape = stored(server);
            let shown: Vec<_> = scrape.lines().filter(|line| line.starts_with(name)).collect();
            assert_eq!(shown, [format!("{name}{{instance=\"\",job=\"j\"}} 7041.39")]);
            assert!(server.metric(name).is_some());
        }
    }
    assert_response(&push(&separate, &[], "pushgateway_build_info 1\n"), 400, "should have GAUGE");
}

#[test]
fn a_duplicate_quantile_or_bucket_is_rejected() {
    let server = Server::start(&[]);
    for (kind, start) in [("summary", "s{quantile"), ("histogram", "s_bucket{le")] {
        let once = format!("# TYPE s {kind}\n{start}=\"0.9\"}} 1\n{start}=\"0.5\"}} 1\n");
        assert_eq!(push(&server, &[], &once).status, 200);
        let twice = push(&server, &[], format!("{once}{start}=\"0.90\"}} 2\n"));
        assert_response(&twice, 400, "was collected before");
        assert_response(&twice, 400, "=\"0.9\" comes twice");
    }
}

#[test]
#[ignore = "slow"]
fn the_header_timeout_spares_connections_that_have_sent_nothing() {
    let mut server = Server::start(&["--limits.header-timeout=500ms"]);
    let (mut ahead, _unused) = (connect_and_send(&server, ""), connect_and_send(&server, ""));
    // After these three time out, the header timeout has long passed for the first two as well.
    for _ in 0..3 {
        assert_closed(&mut connect_and_send(&server, "G"));
    }
    ahead.write_all(PROBE.as_bytes()).unwrap();
    assert_eq!(next_response(&mut ahead).status, 200);
    server.signal("TERM");
    assert!(server.wait().success());
    assert!(!server.stderr().contains("shutdown timeout"), "{}", server.stderr());
}

#[test]
#[ignore = "slow"]
fn idle_connections_are_closed_after_the_idle_timeout() {
    let server = Server::start(&["--limits.idle-timeout=2s", "--limits.header-timeout=1h"]);
    let (mut silent, mut used) = (connect_and_send(&server, ""), connect_and_send(&server, PROBE));
    assert_eq!(next_response(&mut used).status, 200);
    assert_closed(&mut silent);
    assert_closed(&mut used);
}

#[test]
fn a_delete_with_gzip_encoding_and_no_body_succeeds() {
    let server = Server::start(&[]);
    for rest in ["\r\n", "Content-Length: 0\r\n\r\n", "Transfer-Encoding: chunked\r\n\r\n0\r\n\r\n"]
    {
        assert_eq!(push(&server, &[], "a 1\n").status, 200);
        assert_response(&push(&server, &[GZIP], ""), 400, "EOF");
        let head = "DELETE /metrics/job/j HTTP/1.1\r\nHost: x\r\nContent-Encoding: gzip\r\n";
        assert_eq!(
            next_response(&mut connect_and_send(&server, &format!("{head}{rest}"))).status,
            202
        );
        assert!(!stored(&server).contains("job=\"j\""));
    }
}

fn assert_json_error(response: &Response, status: u16, kind: &str, part: &str) {
    assert_response(
        response,
        status,
        &format!(r#"{{"status":"error","errorType":"{kind}","error":"#),
    );
    let document: Value = serde_json::from_slice(&response.body).unwrap();
    assert!(document["error"].as_str().unwrap().contains(part), "{document}");
    assert_eq!(response.header("Content-Type"), Some("application/json"));
    assert_eq!(response.header("Access-Control-Allow-Origin"), Some("*"));
}

#[test]
#[ignore = "slow"]
fn a_scraper_gets_the_error_before_its_scrape_timeout() {
    let mut cluster = Cluster::start_all(THREE, &["--read.timeout=1h"]);
    cluster.kill(THREE[1]);
    cluster.kill(THREE[2]);
    let short_timeout = [("X-Prometheus-Scrape-Timeout-Seconds", "1")];
    let get = |target| cluster.server(THREE[0]).send_with("GET", target, &short_timeout);
    assert_response(&get("/metrics"), 503, "quorum");
    assert_json_error(&get("/api/v1/metrics"), 503, "unavailable", "quorum");
}

#[test]
fn api_errors_are_json() {
    let response = Server::start(&[]).send("GET", "/api/v1/metrics?consistency=%22x", "");
    assert_json_error(&response, 400, "bad_data", "consistency=\"x");
}

#[test]
fn a_response_sent_before_the_body_is_read_closes_the_connection() {
    let server = Server::start(&[]);
    let head = |path: &str| format!("PUT /metrics/job/{path} HTTP/1.1\r\nHost: x\r\n");
    for (expect, late) in [("Expect: 100-continue\r\n", 0), ("", 1 << 20)] {
        let start = format!("{}{expect}Content-Length: 1048576\r\n\r\n", head("a/b"));
        let mut client = connect_and_send(&server, &start);
        let rejection = next_response(&mut client);
        assert_eq!((rejection.status, rejection.header("Connection")), (400, Some("close")));
        // A client that sends its entire body before it reads gets no connection reset.
        client.write_all(&vec![b'\n'; late]).unwrap();
        assert_closed(&mut client);
    }
    let mut client = connect_and_send(&server, "");
    for (rest, status) in [
        ("Transfer-Encoding: Chunked\r\n\r\n4\r\na 1\n\r\n0\r\n\r\n", 200),
        ("Content-Length: 4\r\n\r\na x\n", 400),
        ("Content-Length: 4\r\n\r\na 1\n", 200),
    ] {
        client.write_all((head("a") + rest).as_bytes()).unwrap();
        let read = next_response(&mut client);
        assert_eq!((read.status, read.header("Connection")), (status, None));
    }
}

#[test]
fn unsupported_transfer_codings_are_rejected() {
    let server = Server::start(&[]);
    for (codings, status) in [
        ("gzip, chunked", 501),
        ("chunked, chunked", 501),
        ("identity\r\nTransfer-Encoding: chunked", 501),
        ("chunked\r\nTransfer-Encoding: chunked", 501),
        // The length of these bodies cannot be determined (RFC 9112, section 6.3).
        ("chunked, gzip", 400),
        ("gzip", 400),
    ] {
        let head = "PUT /metrics/job/j HTTP/1.1\r\nHost: x\r\nTransfer-Encoding";
        let mut client = connect_and_send(&server, &format!("{head}: {codings}\r\n\r\n0\r\n\r\n"));
        assert_eq!(next_response(&mut client).status, status, "{codings}");
        assert_closed(&mut client);
    }
}

#[test]
fn hosts_and_request_targets_are_validated() {
    let server = Server::start(&[]);
    let status = |target: &str, host: &str| {
        next_response(&mut connect_and_send(
            &server,
            &format!("GET {target} HTTP/1.1\r\nHost: {host}\r\n\r\n"),
        ))
        .status
    };
    for host in ["]", "a b", "[::1", "[::1]x", "a/b", "u@a", "ü"] {
        assert_eq!(status("/metrics", host), 400, "{host}");
    }
    for host in ["", "a_b-c.d:9091", "[::1]", "[::1%25lo]:9091", "::1"] {
        assert_eq!(status("/metrics", host), 200, "{host}");
    }
    let targets = ["metrics", "x:80", "metrics/job/j", "http://x/metrics", "http://x"];
    assert_eq!(targets.map(|target| status(target, "x")), [400, 400, 400, 200, 200]);
}

#[test]
fn the_api_renders_the_infinite_bucket_of_a_native_histogram() {
    let server = Server::start(&[]);
    let body = delimited(
        "name:\"h\" type:HISTOGRAM metric:{histogram:{sample_count:2 schema:3 \
         positive_span:{offset:0 length:1} positive_span:{offset:8192 length:1} \
         positive_delta:1 positive_delta:0}}",
    );
    assert_eq!(push(&server, &[PROTOBUF], body).status, 200);
    let shown = server.send("GET", "/api/v1/metrics", "");
    assert_response(&shown, 200, r#""1.7976931348623157e+308","+Inf""#);
}

#[test]
fn the_telemetry_path_may_equal_a_group_path() {
    let server = Server::start(&["--web.telemetry-path=/metrics/job/j"]);
    assert_eq!(push(&server, &[], "a 1\n").status, 200);
    assert_response(
        &server.send("GET", "/metrics/job/j", ""),
        200,
        "a{instance=\"\",job=\"j\"} 1\n",
    );
}

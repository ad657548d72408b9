//! What balancers, scrapers and client libraries meet.

use std::io::Write as _;

use serde_json::Value;

use super::{GZIP, PROBE, PROTOBUF, answer, assert_ends, assert_says, begin, push, stored};
use crate::harness::cluster::{Cluster, THREE};
use crate::harness::http::Response;
use crate::harness::process::Server;
use crate::harness::proto::delimited;

#[test]
fn names_of_the_gateways_own_metrics() {
    let names = ["process_cpu_seconds_total", "pushgateway_http_push_size_bytes_count"];
    let (apart, inline) = (Server::gate(&[]), Server::gate(&["--web.self-metrics=inline"]));
    for name in names {
        let body = format!("{name} 7041.39\n");
        assert_eq!(push(&apart, &[], &body).text(), "");
        assert_says(&push(&inline, &[], &body), 200, &format!("warning: {name} collides"));
        inline.until_said(&format!("{name} collides"));
        for server in [&apart, &inline] {
            let scrape = stored(server);
            let shown: Vec<_> = scrape.lines().filter(|line| line.starts_with(name)).collect();
            assert_eq!(shown, [format!("{name}{{instance=\"\",job=\"j\"}} 7041.39")]);
            assert!(server.metric(name).is_some());
        }
    }
    assert_says(&push(&apart, &[], "pushgateway_build_info 1\n"), 400, "should have GAUGE");
}

#[test]
fn a_quantile_or_bucket_twice() {
    let server = Server::gate(&[]);
    for (kind, start) in [("summary", "s{quantile"), ("histogram", "s_bucket{le")] {
        let once = format!("# TYPE s {kind}\n{start}=\"0.9\"}} 1\n{start}=\"0.5\"}} 1\n");
        assert_eq!(push(&server, &[], &once).status, 200);
        let twice = push(&server, &[], format!("{once}{start}=\"0.90\"}} 2\n"));
        assert_says(&twice, 400, "was collected before");
        assert_says(&twice, 400, "=\"0.9\" comes twice");
    }
}

#[test]
fn a_connection_that_is_opened_ahead() {
    let mut server = Server::gate(&["--limits.header-timeout=500ms"]);
    let (mut ahead, _unused) = (begin(&server, ""), begin(&server, ""));
    // Then the time for a header block has long passed for those, too.
    for _ in 0..3 {
        assert_ends(&mut begin(&server, "G"));
    }
    ahead.write_all(PROBE.as_bytes()).unwrap();
    assert_eq!(answer(&mut ahead).status, 200);
    server.signal("TERM");
    assert!(server.wait().success());
    assert!(!server.stderr().contains("shutdown timeout"), "{}", server.stderr());
}

#[test]
fn a_flag_says_how_long_connections_rest() {
    let server = Server::gate(&["--limits.idle-timeout=2s", "--limits.header-timeout=1h"]);
    let (mut silent, mut used) = (begin(&server, ""), begin(&server, PROBE));
    assert_eq!(answer(&mut used).status, 200);
    assert_ends(&mut silent);
    assert_ends(&mut used);
}

#[test]
fn a_delete_that_announces_gzip() {
    let server = Server::gate(&[]);
    for rest in ["\r\n", "Content-Length: 0\r\n\r\n", "Transfer-Encoding: chunked\r\n\r\n0\r\n\r\n"]
    {
        assert_eq!(push(&server, &[], "a 1\n").status, 200);
        assert_says(&push(&server, &[GZIP], ""), 400, "EOF");
        let head = "DELETE /metrics/job/j HTTP/1.1\r\nHost: x\r\nContent-Encoding: gzip\r\n";
        assert_eq!(answer(&mut begin(&server, &format!("{head}{rest}"))).status, 202);
        assert!(!stored(&server).contains("job=\"j\""));
    }
}

fn assert_document(answer: &Response, status: u16, kind: &str, part: &str) {
    assert_says(answer, status, &format!(r#"{{"status":"error","errorType":"{kind}","error":"#));
    let document: Value = serde_json::from_slice(&answer.body).unwrap();
    assert!(document["error"].as_str().unwrap().contains(part), "{document}");
    assert_eq!(answer.header("Content-Type"), Some("application/json"));
    assert_eq!(answer.header("Access-Control-Allow-Origin"), Some("*"));
}

#[test]
fn a_scraper_learns_the_reason_before_it_leaves() {
    let mut cluster = Cluster::of(THREE, &["--read.timeout=1h"]);
    cluster.kill(THREE[1]);
    cluster.kill(THREE[2]);
    let hurry = [("X-Prometheus-Scrape-Timeout-Seconds", "1")];
    let get = |target| cluster.server(THREE[0]).send_with("GET", target, &hurry);
    assert_says(&get("/metrics"), 503, "quorum");
    assert_document(&get("/api/v1/metrics"), 503, "unavailable", "quorum");
}

#[test]
fn the_api_refuses_in_json() {
    let answer = Server::gate(&[]).send("GET", "/api/v1/metrics?consistency=%22x", "");
    assert_document(&answer, 400, "bad_data", "consistency=\"x");
}

#[test]
fn an_answer_before_the_body_says_that_the_connection_ends() {
    let server = Server::gate(&[]);
    let head = |path: &str| format!("PUT /metrics/job/{path} HTTP/1.1\r\nHost: x\r\n");
    for (expect, late) in [("Expect: 100-continue\r\n", 0), ("", 1 << 20)] {
        let start = format!("{}{expect}Content-Length: 1048576\r\n\r\n", head("a/b"));
        let mut client = begin(&server, &start);
        let refusal = answer(&mut client);
        assert_eq!((refusal.status, refusal.header("Connection")), (400, Some("close")));
        // Who sends all before it listens is not cut off.
        client.write_all(&vec![b'\n'; late]).unwrap();
        assert_ends(&mut client);
    }
    let mut client = begin(&server, "");
    for (rest, status) in [
        ("Transfer-Encoding: Chunked\r\n\r\n4\r\na 1\n\r\n0\r\n\r\n", 200),
        ("Content-Length: 4\r\n\r\na x\n", 400),
        ("Content-Length: 4\r\n\r\na 1\n", 200),
    ] {
        client.write_all((head("a") + rest).as_bytes()).unwrap();
        let read = answer(&mut client);
        assert_eq!((read.status, read.header("Connection")), (status, None));
    }
}

#[test]
fn transfer_codings() {
    let server = Server::gate(&[]);
    for (codings, status) in [
        ("gzip, chunked", 501),
        ("chunked, chunked", 501),
        ("identity\r\nTransfer-Encoding: chunked", 501),
        ("chunked\r\nTransfer-Encoding: chunked", 501),
        // Nobody can tell where these end (RFC 9112, section 6.3).
        ("chunked, gzip", 400),
        ("gzip", 400),
    ] {
        let head = "PUT /metrics/job/j HTTP/1.1\r\nHost: x\r\nTransfer-Encoding";
        let mut client = begin(&server, &format!("{head}: {codings}\r\n\r\n0\r\n\r\n"));
        assert_eq!(answer(&mut client).status, status, "{codings}");
        assert_ends(&mut client);
    }
}

#[test]
fn hosts_and_targets() {
    let server = Server::gate(&[]);
    let status = |target: &str, host: &str| {
        answer(&mut begin(&server, &format!("GET {target} HTTP/1.1\r\nHost: {host}\r\n\r\n")))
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
fn a_native_histogram_that_has_seen_infinity() {
    let server = Server::gate(&[]);
    let body = delimited(
        "name:\"h\" type:HISTOGRAM metric:{histogram:{sample_count:2 schema:3 \
         positive_span:{offset:0 length:1} positive_span:{offset:8192 length:1} \
         positive_delta:1 positive_delta:0}}",
    );
    assert_eq!(push(&server, &[PROTOBUF], body).status, 200);
    let shown = server.send("GET", "/api/v1/metrics", "");
    assert_says(&shown, 200, r#""1.7976931348623157e+308","+Inf""#);
}

#[test]
fn a_scrape_at_the_path_of_a_group() {
    let server = Server::gate(&["--web.telemetry-path=/metrics/job/j"]);
    assert_eq!(push(&server, &[], "a 1\n").status, 200);
    assert_says(&server.send("GET", "/metrics/job/j", ""), 200, "a{instance=\"\",job=\"j\"} 1\n");
}

//! The route, its encodings, and the status for each outcome.

use super::{
    JSON, PATH, PROTOBUF, assert_error, assert_partial, assert_stored, counter, export, gauge,
    has_failed, points, post, request, resource, resource_with,
};
use crate::adding::{assert_response, groups, samples};
use crate::harness::body::gzip;
use crate::harness::http::{self, Response};
use crate::harness::process::Server;

/// Encodes a length-delimited protobuf field of less than 128 bytes.
fn field(number: u8, content: &[u8]) -> Vec<u8> {
    [&[number << 3 | 2, u8::try_from(content.len()).unwrap()], content].concat()
}

/// A request of the service `j` with the delta counter `runs`.
fn protobuf_request(value: f64) -> Vec<u8> {
    let attribute = [field(1, b"service.name"), field(2, &field(1, b"j"))].concat();
    let point = [&[0x21][..], &value.to_le_bytes()].concat();
    let sum = [field(1, &point), vec![0x10, 1, 0x18, 1]].concat();
    let metric = [field(1, b"runs"), field(7, &sum)].concat();
    field(1, &[field(1, &field(1, &attribute)), field(2, &field(2, &metric))].concat())
}

/// Checks for a `google.rpc.Status` in protobuf: a code, then a message.
#[track_caller]
fn assert_protobuf_error(response: &Response, status: u16, part: &str) {
    assert_response(response, status, part);
    assert_eq!(response.header("Content-Type"), Some(PROTOBUF.1));
    assert!(matches!(response.body[..], [0x08, 1..=16, 0x12, ..]), "{:?}", response.body);
}

#[test]
fn the_route_needs_its_flag_and_follows_the_prefix() {
    let body = request(&[resource("j", &[counter("runs", 1.0)])]);
    let off = export(&Server::start(&[]), &[], &body);
    assert_response(&off, 404, "--otlp.enable");
    assert!(off.text().starts_with("404 page not found\n"));

    // With this prefix, the path without it is the default job's.
    let gate = Server::start(&["--otlp.enable", "--web.route-prefix=/v1", "--add.default-job=app"]);
    assert_stored(&post(&gate, "/v1/v1/metrics", &[JSON], &body));
    assert_response(&post(&gate, "/v1/metrics", &[JSON], &body), 400, "looks like OTLP");
    assert_eq!(gate.send("POST", "/v1/metrics", "m 1\n").status, 200);
    let scrape = gate.get("/v1/metrics");
    assert!(scrape.contains("runs_total{instance=\"\",job=\"j\"} 1\n"), "{scrape}");
    assert!(scrape.contains("m{instance=\"\",job=\"app\"} 1\n"), "{scrape}");
}

#[test]
fn both_encodings_are_accepted_plain_compressed_and_chunked() {
    let gate = Server::start(&["--otlp.enable"]);
    let json = |value| request(&[resource("j", &[counter("runs", value)])]);
    let compressed = ("Content-Encoding", "gzip");
    for (headers, body) in [
        (&[PROTOBUF][..], protobuf_request(1.0)),
        (&[PROTOBUF, compressed], gzip(&protobuf_request(2.0))),
        (&[PROTOBUF], Vec::new()),
    ] {
        let response = post(&gate, PATH, headers, &body);
        let found = (response.status, response.header("Content-Type"), &*response.text());
        assert_eq!(found, (200, Some(PROTOBUF.1), ""));
    }
    let with_parameter = ("Content-Type", "Application/JSON ; charset=utf-8");
    assert_stored(&post(&gate, PATH, &[with_parameter], &json(4.0)));
    assert_stored(&export(&gate, &[], b"{}"));
    assert_stored(&export(&gate, &[], &request(&[resource("empty", &[])])));
    // These are parsed on a blocking thread; the second only after it turns out to be large.
    let padded = |value| [json(value), vec![b' '; 100_000]].concat();
    assert_stored(&export(&gate, &[], &padded(8.0)));
    assert_stored(&export(&gate, &[compressed], &gzip(&padded(16.0))));

    let text = String::from_utf8(json(32.0)).unwrap();
    let (first, rest) = text.split_at(20);
    let chunks = [first, rest, ""].map(|it| format!("{:x}\r\n{it}\r\n", it.len())).concat();
    let chunked = format!(
        "POST {PATH} HTTP/1.1\r\nHost: x\r\nContent-Type: application/json\r\n\
         Transfer-Encoding: chunked\r\n\r\n{chunks}"
    );
    assert_stored(&http::exchange(gate.addr(), chunked.as_bytes()).unwrap());
    assert_eq!((&*samples(&gate, "j"), groups(&gate, "empty").len()), ("runs_total 63", 0));
    let counted = r#"pushgateway_http_requests_total{code="200",handler="push",method="post"}"#;
    assert_eq!(gate.metric(counted), Some(9.0));
}

#[test]
fn every_error_is_a_status_in_the_encoding_of_the_request() {
    let gate = Server::start(&[
        "--otlp.enable",
        "--limits.body-bytes=1KiB",
        "--limits.decoded-body-bytes=2KiB",
    ]);
    let compressed = ("Content-Encoding", "gzip");
    for (method, header, body, status, part) in [
        ("POST", None, b"\x0a{".to_vec(), 400, ""),
        ("POST", Some(compressed), b"not gzip at all".to_vec(), 400, "gzip"),
        ("POST", Some(("X-Pushgateway-TTL", "soon")), Vec::new(), 400, "X-Pushgateway-TTL"),
        ("GET", None, Vec::new(), 405, "Method Not Allowed"),
        ("PUT", None, Vec::new(), 405, "POST /v1/metrics"),
        ("POST", None, vec![b' '; 1025], 413, "--limits.body-bytes"),
        ("POST", Some(compressed), gzip(&[b' '; 2049]), 413, "--limits.decoded-body-bytes"),
        ("POST", Some(("Content-Encoding", "zstd")), Vec::new(), 415, "gzip"),
    ] {
        let send = |content_type| {
            let headers: Vec<_> = [content_type].into_iter().chain(header).collect();
            http::exchange(gate.addr(), &http::request(method, PATH, &headers, &body)).unwrap()
        };
        assert_error(&send(JSON), status, part);
        assert_protobuf_error(&send(PROTOBUF), status, part);
    }
    for headers in [&[][..], &[("Content-Type", "text/plain")]] {
        let response = post(&gate, PATH, headers, b"{}");
        assert_protobuf_error(&response, 415, "application/json");
        let code = response.header("X-Quorumgate-Error");
        assert_eq!(code, Some("unsupported_media_type; applied=no"));
    }
    assert_eq!(gate.send("GET", PATH, "").header("Allow"), Some("OPTIONS, POST"));
}

#[test]
fn rejected_points_are_counted_and_mark_their_group_also_on_a_retry() {
    let gate = Server::start(&["--otlp.enable"]);
    assert_eq!(points(&gate, "rejected"), 0);
    assert_eq!(gate.send("PUT", "/metrics/job/old", "# TYPE taken counter\ntaken 1\n").status, 200);
    let (good, bad) = (|| counter("runs", 1.0), || counter("negative", -1.0));
    let conflicting = |job| resource(job, &[gauge("taken", 1), gauge("taken", 2)]);
    let nameless = resource_with(&[], &[good()]);
    for (resources, rejected, part) in [
        // A later resource of the group must not hide the failure.
        (vec![resource("a", &[good(), bad()]), resource("a", &[good()])], 1, "job \"a\""),
        (vec![conflicting("b"), resource("b", &[good()])], 2, "taken"),
        (
            vec![resource("c", &[bad(), bad()]), nameless.clone(), resource("d", &[good()])],
            3,
            "\"c\"",
        ),
    ] {
        for _attempt in 0..2 {
            assert_partial(&export(&gate, &[], &request(&resources)), rejected, part);
        }
    }
    for (resource, part) in [
        (resource("e", &[bad()]), "negative"),
        (conflicting("f"), "taken"),
        (nameless, "service.name"),
    ] {
        for _attempt in 0..2 {
            assert_error(&export(&gate, &[], &request(std::slice::from_ref(&resource))), 400, part);
        }
    }
    let jobs = ["a", "b", "c", "d", "e", "f"];
    let stored = ["runs_total 2", "runs_total 1", "", "runs_total 1", "", ""];
    assert_eq!(jobs.map(|job| samples(&gate, job)), stored);
    assert_eq!(jobs.map(|job| has_failed(&gate, job)), jobs.map(|job| job != "d"));
    assert_eq!(points(&gate, "rejected"), 20);
    assert_eq!(points(&gate, "stored") + points(&gate, "repeated"), 8);
    gate.wait_for_log("OTLP points rejected");

    assert_stored(&export(&gate, &[], &request(&[resource("a", &[good()])])));
    assert!(!has_failed(&gate, "a"));
}

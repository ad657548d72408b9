//! An export keeps its order and counts once, at any replica, through an outage and an upgrade.

use std::io::Write as _;
use std::net::TcpStream;

use super::{
    JSON, PATH, assert_error, assert_partial, assert_stored, counter, export, gauge, points, post,
    request, resource,
};
use crate::adding::{groups, samples};
use crate::harness::body::gzip;
use crate::harness::cluster::{Cluster, THREE};
use crate::harness::eventually;
use crate::harness::http::Response;
use crate::harness::process::{Server, WAIT_TIMEOUT};

/// Far longer than the tests wait for a response.
const LONG_TIMEOUT: &str = "--limits.request-timeout=1h";

#[test]
#[ignore = "slow"]
fn an_export_keeps_its_order_and_counts_once_at_every_replica_and_through_an_outage() {
    let mut cluster = Cluster::start_all(THREE, &["--otlp.enable", LONG_TIMEOUT]);
    let follower = cluster.follower();
    // Equal resources count separately.
    let numbered =
        |number: usize| resource("j", &[counter("runs", 1.0), gauge("last", number / 2)]);
    let body = request(&(0..600).map(numbered).collect::<Vec<_>>());
    let index = |response: &Response| -> u64 {
        assert_stored(response);
        response.header("X-Quorumgate-Index").unwrap().parse().unwrap()
    };
    let first = index(&export(cluster.server(follower), &[("Idempotency-Key", "k")], &body));
    assert!(first < 300, "the resources were not proposed together: {first}");
    assert_eq!(samples(cluster.server(follower), "j"), "last 299; runs_total 600");
    for name in THREE {
        let (gate, headers) =
            (cluster.server(name), [("Content-Encoding", "gzip"), ("Idempotency-Key", name)]);
        let before = points(gate, "repeated");
        assert_stored(&export(gate, &headers, &gzip(&body)));
        assert_eq!(points(gate, "repeated") - before, 1200);
    }

    let others: Vec<_> = THREE.iter().copied().filter(|name| *name != follower).collect();
    for name in &others {
        cluster.kill(name);
    }
    let body = request(&["j", "k"].map(|job| resource(job, &[counter("runs", 1.0)])));
    let response = post(cluster.server(follower), PATH, &[JSON], &body);
    assert_error(&response, 503, "");
    assert_eq!(response.header("Retry-After"), Some("1"));
    cluster.start(others[0]);
    for name in [follower, others[0]] {
        assert_stored(&export(cluster.server(name), &[("Idempotency-Key", "k")], &body));
    }
    let stored = ["j", "k"].map(|job| samples(cluster.server(follower), job));
    assert_eq!(stored, ["last 299; runs_total 601", "runs_total 1"]);
}

#[test]
fn a_retry_completes_what_was_missing_and_recreates_nothing() {
    let gate = Server::start(&["--otlp.enable", "--limits.groups=1"]);
    let body = request(&["a", "b"].map(|job| resource(job, &[counter("runs", 1.0)])));
    assert_partial(&export(&gate, &[], &body), 1, "--limits.groups");
    assert_eq!(gate.send("DELETE", "/metrics/job/a", "").status, 202);
    assert_stored(&export(&gate, &[], &body));
    assert_eq!((groups(&gate, "a").len(), &*samples(&gate, "b")), (0, "runs_total 1"));
}

#[test]
#[ignore = "slow"]
fn the_wait_for_a_slot_ends_with_the_deadline_of_an_export() {
    let flags = ["--limits.concurrent-requests=1", "--limits.body-timeout=1h", LONG_TIMEOUT];
    let gate = Server::start(&[&["--otlp.enable"], &flags[..]].concat());
    let mut upload = TcpStream::connect(gate.addr()).unwrap();
    let head = "PUT /metrics/job/j HTTP/1.1\r\nHost: x\r\nContent-Length: 200000\r\n\r\n";
    upload.write_all(&[head.as_bytes(), &vec![b'\n'; 100_000]].concat()).unwrap();
    let large = [&b"{}"[..], &vec![b' '; 70_000]].concat();
    let response = eventually(WAIT_TIMEOUT, "the upload to hold the slot", || {
        Some(post(&gate, PATH, &[JSON], &large)).filter(|it| it.text().contains("concurrent"))
    });
    assert_error(&response, 503, "--limits.concurrent-requests");
}

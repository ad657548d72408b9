//! Without a quorum, the surviving replica fails requests promptly, and recovers when a peer returns.

use std::time::{Duration, Instant};

use crate::harness::cluster::{Cluster, THREE};
use crate::harness::http::{self, Response};
use crate::harness::process::WAIT_TIMEOUT;
use crate::harness::{eventually, print_uncaptured};

const FLAGS: &[&str] =
    &["--web.enable-admin-api", "--limits.request-timeout=2s", "--read.timeout=2s"];
/// The request timeout, plus slack for a busy machine.
const IN_TIME: Duration = Duration::from_secs(4);

fn timed(cluster: &Cluster, name: &str, request: &[u8]) -> Response {
    let begin = Instant::now();
    let response = http::exchange(cluster.server(name).addr(), request).unwrap();
    assert!(begin.elapsed() < IN_TIME, "{:?}: {}", begin.elapsed(), response.text());
    response
}

/// Sends a request that must fail for lack of a quorum, and returns the error text.
fn expect_no_quorum(cluster: &Cluster, name: &str, request: &[u8]) -> String {
    let response = timed(cluster, name, request);
    assert_eq!(response.status, 503, "{}", response.text());
    assert_eq!(response.header("Retry-After"), Some("1"));
    assert!(!response.text().contains("voters:["), "internal state leaked: {}", response.text());
    response.text()
}

fn put(key: &str, value: u32) -> Vec<u8> {
    let headers = [("Idempotency-Key", key)];
    http::request("PUT", "/metrics/job/j", &headers, format!("a {value}\n").as_bytes())
}

fn scrape(query: &str) -> Vec<u8> {
    http::request("GET", &format!("/metrics{query}"), &[], b"")
}

/// Kills all replicas but one, which is the leader if `was_leader`.
fn check_sole_survivor(was_leader: bool) {
    let mut cluster = Cluster::start_all(THREE, FLAGS);
    cluster.push("g1", "job/j", "a 1\n");
    cluster.assert_converged(THREE);
    let last = if was_leader { cluster.leader() } else { cluster.follower() };
    let others: Vec<&str> = THREE.iter().copied().filter(|name| *name != last).collect();
    for name in &others {
        cluster.kill(name);
    }

    // Push immediately, before the failures are detected.
    let first = expect_no_quorum(&cluster, last, &put("one", 2));
    print_uncaptured(&format!(
        "{last} without the others, was leader: {was_leader}: {}",
        first.trim_end()
    ));
    let unknown = first.contains("it is unknown whether it will take effect");
    assert!(unknown || first.contains("no quorum"), "{first}");

    // Soon after, the errors report the unreachable voters.
    for request in [put("one", 2), scrape(""), http::request("DELETE", "/metrics/job/j", &[], b"")]
    {
        eventually(WAIT_TIMEOUT, "the count of voters", || {
            expect_no_quorum(&cluster, last, &request)
                .contains("1 of 3 voters reachable")
                .then_some(())
        });
    }
    let text = expect_no_quorum(&cluster, last, &scrape("?consistency=linearizable"));
    assert!(text.contains(&format!("(missing: {})", others.join(", "))), "{text}");
    expect_no_quorum(&cluster, last, &http::request("GET", "/api/v1/metrics", &[], b""));
    expect_no_quorum(&cluster, last, &http::request("PUT", "/api/v1/admin/wipe", &[], b""));

    // Stale reads are still served, with their age in a header.
    let stale = timed(&cluster, last, &scrape("?consistency=stale&max_staleness=1h"));
    assert_eq!(stale.status, 200, "{}", stale.text());
    let age: f64 = stale.header("X-Quorumgate-Staleness").unwrap().parse().unwrap();
    assert!(age > 1.0, "{age}");
    assert!(stale.text().contains("a{instance=\"\",job=\"j\"} 1\n"), "{}", stale.text());
    let text = expect_no_quorum(&cluster, last, &scrape("?consistency=stale&max_staleness=1s"));
    assert!(text.contains("max_staleness"), "{text}");

    // The replica is healthy but not ready.
    eventually(WAIT_TIMEOUT, "the replica not to be ready", || {
        let ready = cluster.ready(last);
        (ready.status == 503 && ready.text().contains("leader: failed")).then_some(())
    });
    assert_eq!(cluster.send(last, "GET", "/-/healthy", "").status, 200);
    assert_eq!(cluster.status(last)["healthy"], false);

    cluster.start(others[0]);
    let running = [last, others[0]];
    cluster.until_ready(&running);
    // The first push may have had an unknown outcome; a retry with its key takes effect once.
    assert_eq!(timed(&cluster, others[0], &put("two", 3)).status, 200);
    assert_eq!(timed(&cluster, last, &put("one", 2)).status, 200);
    let value = |name| cluster.scrape(name).contains("a{instance=\"\",job=\"j\"} 3\n");
    let (on_survivor, on_peer) = (value(last), value(others[0]));
    assert_eq!(on_survivor, on_peer);
    // If the first attempt was never proposed, its retry is the newer of the two pushes.
    assert!(unknown || !on_survivor, "{first}");
    cluster.push(last, "job/after", "a 1\n");
    cluster.assert_converged(&running);
    cluster.start(others[1]);
    cluster.until_ready(THREE);
    cluster.assert_converged(THREE);
}

#[test]
fn stale_reads_by_default_work_without_a_quorum() {
    let flags = ["--read.consistency=stale", "--read.max-staleness=1h", "--read.timeout=2s"];
    let mut cluster = Cluster::start_all(THREE, &flags);
    cluster.push("g1", "job/j", "a 1\n");
    cluster.assert_converged(THREE);
    let last = cluster.follower();
    for name in THREE.iter().filter(|name| **name != last) {
        cluster.kill(name);
    }
    for path in ["/metrics", "/api/v1/metrics"] {
        let response = timed(&cluster, last, &http::request("GET", path, &[], b""));
        assert_eq!(response.status, 200, "{}", response.text());
        assert!(response.header("X-Quorumgate-Staleness").is_some(), "{path}");
    }
    expect_no_quorum(&cluster, last, &scrape("?consistency=linearizable"));
}

#[test]
#[ignore = "slow"]
fn a_leader_without_followers_fails_requests_promptly() {
    check_sole_survivor(true);
}

#[test]
#[ignore = "slow"]
fn a_follower_without_a_leader_fails_requests_promptly() {
    check_sole_survivor(false);
}

#[test]
#[ignore = "slow"]
fn time_spent_queued_counts_toward_the_request_timeout() {
    let flags = &["--limits.concurrent-requests=1", "--limits.request-timeout=4s"];
    let mut cluster = Cluster::start_all(THREE, flags);
    cluster.kill("g2");
    cluster.kill("g3");
    let (cluster, begin) = (&cluster, Instant::now());
    std::thread::scope(|scope| {
        let first = scope.spawn(|| cluster.send("g1", "PUT", "/metrics/job/a", "a 1\n").status);
        // The second request still has time left when the first one times out.
        std::thread::sleep(Duration::from_secs(1));
        let second = cluster.send("g1", "PUT", "/metrics/job/b", "b 1\n");
        assert_eq!((first.join().unwrap(), second.status), (503, 503), "{}", second.text());
    });
    let elapsed = begin.elapsed();
    assert!(elapsed < Duration::from_secs(7), "{elapsed:?}");
}

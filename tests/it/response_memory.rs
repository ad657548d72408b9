//! Memory held by responses that clients do not read.

use std::io::Write as _;
use std::net::TcpStream;

use crate::harness::http::{self, Response};
use crate::harness::process::{Server, WAIT_TIMEOUT};
use crate::harness::{eventually, print_uncaptured};

const MIB: u64 = 1 << 20;

/// Concurrent readers. Without a limit, they would hold ten times the budget.
const READERS: usize = 48;

/// Fills a server and returns the size of its `/api/v1/metrics` response.
fn fill(server: &Server) -> usize {
    let value = "v".repeat(300);
    for group in 0..10 {
        let series = (0..2000).map(|n| format!("a{{n=\"{n}\",x=\"{value}\"}} 1\n"));
        let body: String = series.collect();
        let response = server.send("PUT", &format!("/metrics/job/j/group/{group}"), &body);
        assert_eq!(response.status, 200);
    }
    let response = server.send("GET", "/api/v1/metrics", "");
    assert_eq!(response.status, 200);
    response.body.len()
}

/// A client that reads only the response headers.
fn slow_reader(server: &Server, target: &str, accept: &str) -> (TcpStream, Response) {
    let mut client = TcpStream::connect(server.addr()).unwrap();
    client.write_all(&http::request("GET", target, &[("Accept", accept)], b"")).unwrap();
    let head = http::read_head(&mut client).unwrap();
    (client, head)
}

fn assert_rejected(response: &Response) {
    let text = response.text();
    assert_eq!(response.status, 503, "{text}");
    assert!(text.contains("--limits.answer-bytes"), "{text}");
    assert!(response.header("Retry-After").is_some());
}

#[test]
#[ignore = "slow"]
fn slow_readers_hold_no_more_than_the_budget() {
    let server = Server::start(&["--limits.answer-bytes=16MiB", "--limits.body-timeout=2m"]);
    let response_bytes = fill(&server);
    assert!(response_bytes as u64 > 6 * MIB, "{response_bytes}");
    // From here on, the text exposition is cached and shared by all scrapes.
    for _ in 0..2 {
        assert_eq!(server.send("GET", "/metrics", "").status, 200);
    }
    let before = server.memory("VmHWM");

    let text =
        "application/vnd.google.protobuf;proto=io.prometheus.client.MetricFamily;encoding=text";
    for (target, accept) in [("/api/v1/metrics", "*/*"), ("/metrics", text)] {
        let readers: Vec<(TcpStream, Response)> = std::thread::scope(|scope| {
            let reader = || scope.spawn(|| slow_reader(&server, target, accept));
            let clients: Vec<_> = (0..READERS).map(|_| reader()).collect();
            clients.into_iter().map(|client| client.join().unwrap()).collect()
        });
        let (mut held, rejected): (Vec<_>, Vec<_>) =
            readers.into_iter().partition(|(_, head)| head.status == 200);
        assert!(rejected.iter().all(|(_, head)| head.status == 503), "{target}");
        // The rejected readers may have freed some of the budget.
        loop {
            let reader = slow_reader(&server, target, accept);
            if reader.1.status != 200 {
                break;
            }
            held.push(reader);
        }
        // Several responses fit, and one more may exceed the budget.
        assert!((2..READERS / 4).contains(&held.len()), "{target}: {} responses fit", held.len());
        assert_rejected(&server.send_with("GET", target, &[("Accept", accept)]));
        // Cached scrapes and monitoring endpoints are still served.
        for target in ["/metrics", "/-/metrics", "/-/ready"] {
            assert_eq!(server.send("GET", target, "").status, 200, "{target}");
        }
        drop(held);
        eventually(WAIT_TIMEOUT, "the budget to be freed", || {
            let response = server.send_with("GET", target, &[("Accept", accept)]);
            (response.status == 200).then_some(())
        });
    }
    let grown = server.memory("VmHWM") - before;
    print_uncaptured(&format!(
        "responses of {response_bytes} bytes for {READERS} readers: {grown} bytes more"
    ));
    // Allows for the budget, one extra response, uncounted memory and allocator caches.
    // Serving all readers would take more than twice as much.
    assert!(grown < 160 * MIB, "{grown} bytes more resident");
}

#[test]
fn a_budget_below_one_response_admits_one_at_a_time() {
    let server = Server::start(&["--limits.answer-bytes=1KiB", "--limits.body-timeout=2m"]);
    fill(&server);
    let (reader, head) = slow_reader(&server, "/api/v1/metrics", "*/*");
    assert_eq!(head.status, 200);
    assert_rejected(&server.send("GET", "/api/v1/metrics", ""));
    drop(reader);
    server.until_status("GET", "/api/v1/metrics", "", 200);
}

//! The memory that a small, highly compressed push can consume at each processing stage.

use crate::harness::body::gzip;
use crate::harness::http::{self, Response};
use crate::harness::process::{Server, WAIT_TIMEOUT};
use crate::harness::{eventually, print_uncaptured};

const PROTOBUF: &str = "application/vnd.google.protobuf; \
                        proto=io.prometheus.client.MetricFamily; encoding=delimited";

fn varint(mut value: usize, out: &mut Vec<u8>) {
    while value >= 0x80 {
        out.push(u8::try_from(value & 0x7f).unwrap() | 0x80);
        value >>= 7;
    }
    out.push(u8::try_from(value).unwrap());
}

/// Encodes a length-delimited protobuf field.
fn field(number: u8, content: &[u8]) -> Vec<u8> {
    let mut out = Vec::new();
    varint(usize::from(number) << 3 | 2, &mut out);
    varint(content.len(), &mut out);
    out.extend_from_slice(content);
    out
}

/// Encodes the native histogram `h` with `buckets` buckets of `each` observations.
fn native(buckets: usize, each: u8) -> Vec<u8> {
    let mut count = vec![0x08];
    varint(buckets * usize::from(each), &mut count);
    let mut span = vec![0x10];
    varint(buckets, &mut span);
    // Bucket counts are zigzag-encoded deltas.
    let mut deltas = vec![0; buckets];
    deltas[0] = 2 * each;
    let histogram = [count, field(12, &span), field(13, &deltas)].concat();
    let family = [field(1, b"h"), vec![0x18, 4], field(4, &field(7, &histogram))].concat();
    let mut body = Vec::new();
    varint(family.len(), &mut body);
    body.extend_from_slice(&family);
    body
}

fn push(server: &Server, path: &str, media: &str, body: &[u8]) -> Response {
    let body = gzip(body);
    assert!(body.len() < 64 << 10, "{} bytes are sent", body.len());
    let headers = [("Content-Type", media), ("Content-Encoding", "gzip")];
    http::exchange(server.addr(), &http::request("PUT", path, &headers, &body)).unwrap()
}

/// Prints and returns the peak resident memory of the process, in MiB.
fn peak(server: &Server, what: &str) -> u64 {
    let peak = server.memory("VmHWM") >> 20;
    print_uncaptured(&format!("{what}: at most {peak} MiB"));
    peak
}

/// Regression test: this push crashed every replica, and again at each start.
#[test]
#[ignore = "slow"]
fn a_type_conflict_with_a_huge_native_histogram_uses_bounded_memory() {
    let raised = ["--limits.buckets-per-series=20000000"];
    let server = Server::start(&raised);
    assert_eq!(server.send("PUT", "/metrics/job/a", "# TYPE h gauge\nh 1\n").status, 200);
    for _ in 0..2 {
        let rejected = push(&server, "/metrics/job/b", PROTOBUF, &native(2_000_000, 0));
        let text = rejected.text();
        assert_eq!(rejected.status, 400, "{}", &text[..text.len().min(300)]);
        assert!(text.contains("is not a GAUGE"), "{}", &text[..text.len().min(300)]);
    }
    let most = peak(&server, "a rejected histogram");
    assert!(most < 600, "{most} MiB");
}

#[test]
fn the_bucket_limit_is_enforced() {
    let server = Server::start(&[]);
    assert_eq!(push(&server, "/metrics/job/a", PROTOBUF, &native(10_000, 0)).status, 413);
    assert_eq!(push(&server, "/metrics/job/a", PROTOBUF, &native(9_999, 0)).status, 200);
    let rejected = push(&server, "/metrics/job/a", PROTOBUF, &native(2_000_000, 0));
    assert_eq!(rejected.status, 413);
    assert!(rejected.text().contains("--limits.buckets-per-series"), "{}", rejected.text());
}

/// Regression test: the web UI returned 626 MB, and the API 685 MB.
#[test]
fn the_rendering_of_a_huge_histogram_is_bounded() {
    let server = Server::start(&["--limits.buckets-per-series=20000000"]);
    let stored = push(&server, "/metrics/job/a", PROTOBUF, &native(1_000_000, 1));
    assert_eq!(stored.status, 200, "{}", stored.text());
    for path in ["/?view=group&l.job=a", "/api/v1/metrics"] {
        let shown = server.send("GET", path, "");
        assert_eq!(shown.status, 200);
        let length = shown.text().len();
        assert!((10_000..2_000_000).contains(&length), "{path}: {length} bytes");
    }
    let most = peak(&server, "a rendered histogram");
    assert!(most < 600, "{most} MiB");
}

/// A body of 130 KB expands to 60 MB when each series gets the grouping labels.
#[test]
#[ignore = "slow"]
fn grouping_labels_count_once_per_series() {
    let labels: String = (0..120).map(|n| format!("/l{n}/{n:040}")).collect();
    let path = format!("/metrics/job/a{labels}");
    let series: String = (0..10_000).map(|n| format!("a{{x=\"{n}\"}} 1\n")).collect();
    let server = Server::start(&["--limits.inflight-bytes=64MiB"]);
    let rejected = push(&server, &path, "text/plain", series.as_bytes());
    assert_eq!(rejected.status, 503, "{}", rejected.text());
    assert!(rejected.text().contains("--limits.inflight-bytes"), "{}", rejected.text());
    let most = peak(&server, "rejected labels");
    assert!(most < 128, "{most} MiB");
    assert_eq!(push(&server, "/metrics/job/a", "text/plain", series.as_bytes()).status, 200);
    drop(server);
    let server = Server::start(&[]);
    eventually(WAIT_TIMEOUT, "a push within the limits", || {
        (push(&server, &path, "text/plain", series.as_bytes()).status == 200).then_some(())
    });
}

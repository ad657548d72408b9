//! Slow or abusive clients must not starve the others.

use std::io::Write as _;
use std::net::{SocketAddr, TcpStream};

use socket2::{Domain, Socket, Type};

use super::{
    GZIP, PROBE, PROTOBUF, assert_closed, assert_response, connect_and_send, next_response, push,
    stored,
};
use crate::harness::body::gzip;
use crate::harness::process::{Server, WAIT_TIMEOUT};
use crate::harness::proto::delimited;
use crate::harness::{eventually, http, print_uncaptured};

type Start = fn(&[&str]) -> Server;

/// Generates two tests per case: over plain HTTP, and with TLS and a password.
macro_rules! plain_and_tls {
    ($($case:ident,)*) => {$(
        mod $case {
            #[test]
            fn plain() {
                super::$case(super::Server::start);
            }

            #[test]
            fn tls() {
                super::$case(crate::harness::tunnel::start_behind_tls_tunnel);
            }
        }
    )*};
}

plain_and_tls! {
    slow_uploads_do_not_block_other_requests,
    unread_scrapes_do_not_block_other_requests,
    memory_is_counted_while_a_body_is_parsed,
    a_gzip_body_larger_than_its_size_hint_is_stored_completely,
    too_many_tiny_chunks_are_rejected,
    connections_per_address_are_limited,
    long_errors_are_truncated_in_the_log,
}

/// Announces a 60 MB body, and sends `bytes` of it after `100 Continue`.
fn upload(server: &Server, header: &str, bytes: usize) -> TcpStream {
    let head = "PUT /metrics/job/slow HTTP/1.1\r\nHost: x\r\nContent-Length: 60000000\r\n";
    let mut client =
        connect_and_send(server, &format!("{head}{header}Expect: 100-continue\r\n\r\n"));
    assert_eq!(http::read_head(&mut client).unwrap().status, 100);
    client.write_all(&vec![b'\n'; bytes]).unwrap();
    client
}

fn has_response(client: &TcpStream) -> bool {
    client.set_nonblocking(true).unwrap();
    let peeked = client.peek(&mut [0]);
    client.set_nonblocking(false).unwrap();
    peeked.is_ok()
}

fn slow_uploads_do_not_block_other_requests(start: Start) {
    let server = start(&["--limits.concurrent-requests=1", "--limits.body-timeout=1h"]);
    let small_uploads =
        [upload(&server, "", 1000), upload(&server, "Content-Encoding: gzip\r\n", 0)];
    let mut large_upload = upload(&server, "", 70_000);
    assert_eq!(push(&server, &[], "a 1\n").status, 200);
    assert_eq!(server.send("GET", "/metrics", "").status, 200);
    assert_eq!(server.send("DELETE", "/metrics/job/j", "").status, 202);
    assert!(!has_response(&large_upload), "no other request has needed its slot");
    eventually(WAIT_TIMEOUT, "the slow upload to be evicted", || {
        assert_response(&push(&server, &[], "\n".repeat(70_000)), 200, "");
        has_response(&large_upload).then_some(())
    });
    assert_response(&next_response(&mut large_upload), 408, "--limits.concurrent-requests");
    assert!(!small_uploads.iter().any(has_response));
}

fn unread_scrapes_do_not_block_other_requests(start: Start) {
    const READERS: u64 = 150;
    let server = start(&["--limits.concurrent-requests=1", "--limits.body-timeout=1h"]);
    // Small families are cached as small chunks, which are copied into one buffer for sending.
    let body: String = (0..12_000).map(|n| format!("a{n}{{x=\"{n:080}\"}} 1\n")).collect();
    assert_eq!(push(&server, &[], body).status, 200);
    let expected = stored(&server);
    assert_eq!(stored(&server), expected);
    let before = server.memory("VmRSS");
    let reader = |_| {
        let mut client = connect_and_send(&server, "GET /metrics HTTP/1.1\r\nHost: x\r\n\r\n");
        assert_eq!(http::read_head(&mut client).unwrap().status, 200);
        client
    };
    let _readers: Vec<_> = (0..READERS).map(reader).collect();
    assert_eq!(stored(&server), expected);
    assert_eq!(push(&server, &[], "a 1\n").status, 200);
    let each = server.memory("VmRSS").saturating_sub(before) / READERS;
    print_uncaptured(&format!("an unread scrape: {each} bytes"));
    // Allows for the 256 KiB buffer, the connection and the replica's background work.
    assert!(each < 512 << 10, "{each}");
}

fn memory_is_counted_while_a_body_is_parsed(start: Start) {
    let server = start(&["--limits.inflight-bytes=32MiB"]);
    let before = server.memory("VmHWM");
    let repeated = |part: &[u8]| gzip(&part.repeat(1000)).repeat(900);
    let metrics = "metric:{label:{name:\"b\"}} ".repeat(1000);
    let family = delimited(&format!("name:\"000\" {metrics}"));
    let named = |n| [&family[..4], format!("{n:03}").as_bytes(), &family[7..]].concat();
    for (header, body) in [
        (GZIP, repeated(b"a{b=\"c\"} 1\n")),
        (GZIP, repeated(b"a{b=\"c\"} 1\r\n")),
        (PROTOBUF, (0..900).flat_map(named).collect()),
    ] {
        assert_response(&push(&server, &[header], body), 503, "--limits.inflight-bytes");
    }
    let grown = (server.memory("VmHWM") - before) >> 20;
    print_uncaptured(&format!(
        "three bodies of 900,000 series with a budget of 32 MiB: {grown} MiB"
    ));
    // Allows for per-thread allocator caches. Fully parsed, one body would take over 200 MiB.
    assert!(grown < 150, "{grown}");
}

fn a_gzip_body_larger_than_its_size_hint_is_stored_completely(start: Start) {
    let server = start(&[]);
    let comment = gzip(format!("#{}\n", "x".repeat(2_200_000)).as_bytes());
    assert_eq!(push(&server, &[GZIP], [comment, gzip(b"last 1\n")].concat()).status, 200);
    assert!(stored(&server).contains("\nlast{"));
}

fn too_many_tiny_chunks_are_rejected(start: Start) {
    let server = start(&[]);
    let chunked = |chunk: &str, times| {
        let head = "PUT /metrics/job/j HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n";
        let chunks = format!("{:x}\r\n{chunk}\r\n", chunk.len()).repeat(times);
        http::exchange(server.addr(), format!("{head}{chunks}0\r\n\r\n").as_bytes()).unwrap()
    };
    assert_eq!(chunked("\n", 1000).status, 200);
    assert_eq!(chunked("# a line\n", 20_000).status, 200);
    assert_response(&chunked("\n", 20_000), 400, "tiny chunks");
}

fn connections_per_address_are_limited(start: Start) {
    let server = start(&["--limits.connections-per-address=4"]);
    let connect = || {
        let socket = Socket::new(Domain::IPV4, Type::STREAM, None).unwrap();
        socket.bind(&SocketAddr::from(([127, 0, 0, 2], 0)).into()).unwrap();
        socket.connect(&server.addr().into()).unwrap();
        TcpStream::from(socket)
    };
    let admitted = || {
        let mut client = connect();
        client.write_all(PROBE.as_bytes()).ok()?;
        http::read_response(&mut client, false).ok().map(|_| client)
    };
    let mut held: Vec<_> = (0..4).map(|_| admitted().unwrap()).collect();
    assert_closed(&mut connect());
    assert_eq!(push(&server, &[], "a 1\n").status, 200, "from another address");
    held.pop();
    eventually(WAIT_TIMEOUT, "a free connection slot", admitted);
}

fn long_errors_are_truncated_in_the_log(start: Start) {
    let server = start(&[]);
    let long = "é".repeat(15_000);
    let rejection = push(&server, &[], format!("a{{x=\"{long}\"}} 1\n").repeat(2));
    assert_response(&rejection, 400, &long);
    server.wait_for_log("push rejected");
    let longest = server.stderr().lines().map(str::len).max().unwrap();
    assert!((1000..1500).contains(&longest), "{longest}");
}

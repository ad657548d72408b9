//! Slow readers: those above the minimum rate get the full response, the others are disconnected.

use std::io::{ErrorKind, Read, Write as _};
use std::net::{SocketAddr, TcpStream};
use std::time::{Duration, Instant};

use socket2::{Domain, Protocol, Socket, Type};

use crate::harness::print_uncaptured;
use crate::harness::process::{Server, WAIT_TIMEOUT};

/// The maximum length of a label value.
const VALUE_BYTES: usize = 1 << 20;
/// The minimum average read rate, after a grace period of `--limits.body-timeout`.
const BYTES_PER_SECOND_MIN: u64 = 32 << 10;

/// Starts a server whose scrape is slightly larger than `mebibytes`.
fn server_with(mebibytes: usize, flags: &[&str]) -> Server {
    let server = Server::start(flags);
    let value = "y".repeat(VALUE_BYTES);
    for n in 0..mebibytes {
        let push = server.send(
            "PUT",
            &format!("/metrics/job/j/n/{n}"),
            &format!("a{{x=\"{value}\"}} 1\n"),
        );
        assert_eq!(push.status, 200, "{}", push.text());
    }
    server
}

/// The client's socket buffers. Large ones hide a slow reader from the server; small segments and
/// buffers, as on a poor link, expose its rate.
#[derive(Clone, Copy)]
enum Buffers {
    Large,
    Small,
}

/// Connects and sends a scrape request.
fn start_scrape(addr: SocketAddr, buffers: Buffers) -> TcpStream {
    let socket = Socket::new(Domain::for_address(addr), Type::STREAM, Some(Protocol::TCP)).unwrap();
    if let Buffers::Small = buffers {
        socket.set_tcp_mss(536).unwrap();
        socket.set_recv_buffer_size(4096).unwrap();
    }
    socket.connect(&addr.into()).unwrap();
    let mut client = TcpStream::from(socket);
    client.set_read_timeout(Some(WAIT_TIMEOUT)).unwrap();
    client.write_all(b"GET /metrics HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n").unwrap();
    client
}

/// Reads at a steady rate for at most `limit`. Returns the byte count, and whether the server
/// closed the connection.
fn read_at(client: &mut TcpStream, bytes_per_second: u64, limit: Duration) -> (u64, bool) {
    let started = Instant::now();
    let (mut read, mut buffer) = (0, vec![0; 16 << 10]);
    loop {
        let due = Duration::from_millis(1000 * read / bytes_per_second);
        if due > limit || started.elapsed() > limit {
            return (read, false);
        }
        std::thread::sleep(due.saturating_sub(started.elapsed()));
        match client.read(&mut buffer) {
            Ok(0) => return (read, true),
            Ok(bytes) => read += bytes as u64,
            Err(e) if e.kind() == ErrorKind::Interrupted => {}
            Err(e) if e.kind() == ErrorKind::ConnectionReset => return (read, true),
            Err(e) => panic!("after {read} bytes: {e}"),
        }
    }
}

#[test]
#[ignore = "slow"]
fn a_reader_below_the_minimum_rate_is_disconnected() {
    let server = server_with(2, &["--limits.body-timeout=6s"]);
    let mut slow = start_scrape(server.addr(), Buffers::Small);
    let reading = std::thread::spawn(move || {
        let started = Instant::now();
        let (read, done) = read_at(&mut slow, BYTES_PER_SECOND_MIN / 2, Duration::from_mins(1));
        (read, done, started.elapsed())
    });
    // Other clients are served meanwhile.
    while !reading.is_finished() {
        assert_eq!(server.send("GET", "/-/healthy", "").status, 200);
        assert_eq!(server.send("PUT", "/metrics/job/other", "b 1\n").status, 200);
        assert!(server.send("GET", "/metrics", "").body.len() > 2 * VALUE_BYTES);
        std::thread::sleep(Duration::from_millis(100));
    }
    let (read, done, after) = reading.join().unwrap();
    print_uncaptured(&format!("a slow reader was cut off after {read} bytes and {after:?}"));
    assert!(done && read < 2 * VALUE_BYTES as u64, "{read} bytes in {after:?}");
}

#[test]
#[ignore = "slow"]
fn a_reader_above_the_minimum_rate_gets_the_full_response() {
    let server = server_with(2, &["--limits.body-timeout=2s"]);
    let mut slow = start_scrape(server.addr(), Buffers::Small);
    let (read, done) = read_at(&mut slow, 6 * BYTES_PER_SECOND_MIN, WAIT_TIMEOUT);
    assert!(done && read > 2 * VALUE_BYTES as u64, "{read} bytes");
}

/// Large kernel buffers must not make a steady reader look stalled.
#[test]
#[ignore = "slow"]
fn a_steady_reader_behind_large_buffers_gets_the_full_response() {
    let server = server_with(8, &["--limits.body-timeout=2s"]);
    let mut steady = start_scrape(server.addr(), Buffers::Large);
    let (read, done) = read_at(&mut steady, 16 * BYTES_PER_SECOND_MIN, Duration::from_mins(2));
    assert!(done && read > 8 * VALUE_BYTES as u64, "{read} bytes");
}
